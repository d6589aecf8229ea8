"""The commands install and run-schedules."""

from __future__ import annotations

import argparse
import logging
from collections.abc import Iterable

from ..engines.inspection import lost_tables, missing_objects
from ..engines.installers import SCHEMA_VERSION
from ..errors import InvalidOption, LeadershipLost
from ..ops.text import printable
from ..stop import StopToken
from ..store import run_installer
from ..target import is_postgres, path
from .common import Commands, add_command, add_target, opened, target
from .durations import duration


def add(commands: Commands) -> None:
    command = add_command(
        commands,
        "install",
        _install,
        "install alkstore into a database, upgrade it, or recreate missing objects",
        ["alkstore install app.db", "alkstore install postgresql://localhost/app --schema jobs"],
        details="It is safe to run this command again, and while workers are running.",
    )
    add_target(command)
    command.add_argument(
        "--accept-data-loss",
        action="store_true",
        help="recreate dropped tables that held jobs or other data, as empty tables",
    )

    command = add_command(
        commands,
        "run-schedules",
        _run_schedules,
        "run the scheduler, which enqueues periodic jobs",
        ["alkstore run-schedules app.db", "alkstore run-schedules --ttl-s 10"],
        grant="scheduler",
        details="It runs until SIGTERM or SIGINT. If you run several schedulers, one is the "
        "leader and the others stand by.",
    )
    add_target(command)
    command.add_argument(
        "--ttl-s",
        type=duration,
        default=30,
        metavar="DURATION",
        help="time until another scheduler takes over from a crashed leader (default: 30s)",
    )


def _install(options: argparse.Namespace) -> Iterable[str]:
    into = target(options)
    where = f"schema {options.schema}" if is_postgres(into) else path(into)
    if where == ":memory:":
        raise InvalidOption(
            "an in-memory database would be lost when this command exits; pass a file path"
        )
    found = run_installer(into, options.schema, options.accept_data_loss)
    where = printable(where)
    if found.missing:
        recreated = missing_objects(found.missing)
        done = f"repaired alkstore {SCHEMA_VERSION} in {where}: recreated {recreated}"
    elif found.version is None:
        done = f"installed alkstore {SCHEMA_VERSION} into {where}"
    elif found.needs_install:
        earlier = printable(found.version)
        done = f"upgraded alkstore from {earlier} to {SCHEMA_VERSION} in {where}"
    else:
        done = f"alkstore {printable(found.version)} is already installed in {where}"
    if not found.lost:
        return [done]
    return [done, f"WARNING: the rows of these tables are lost: {lost_tables(found.lost)}"]


def _run_schedules(options: argparse.Namespace) -> Iterable[str]:
    with opened(options) as store:
        logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
        stop = StopToken.on_signals()
        while not stop.is_set():
            try:
                store.run_schedules(stop, ttl_s=options.ttl_s)
            except LeadershipLost as error:
                logging.warning("%s", error)
    return []
