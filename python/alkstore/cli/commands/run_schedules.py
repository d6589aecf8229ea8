"""The `run-schedules` command, which runs the scheduler."""

from __future__ import annotations

import argparse
import logging
from collections.abc import Iterable

from ...errors import LeadershipLost
from ...ops.durations import duration
from ...stop import StopToken
from ..database import open_store
from ..shared_arguments import Subparsers, add_command, add_target


def register(commands: Subparsers) -> None:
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


def _run_schedules(options: argparse.Namespace) -> Iterable[str]:
    with open_store(options) as store:
        logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
        stop = StopToken.on_signals()
        while not stop.is_set():
            try:
                store.run_schedules(stop, ttl_s=options.ttl_s)
            except LeadershipLost as error:
                logging.warning("%s", error)
    return []
