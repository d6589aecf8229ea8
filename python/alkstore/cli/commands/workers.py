"""The `worker` command, which runs an application's tasks, and `workers`, which lists workers."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ...errors import InvalidOption
from ...ops.formatting import Column, relative_time, truncate_middle
from ...runner.options import add_options, read_options
from ...runner.run import run
from ..app_loader import AppLoader
from ..database import open_views
from ..errors import WORKER_COMMANDS, UsageError
from ..listing import format_listing
from ..queue_names import queue_as_arguments
from ..shared_arguments import DEFAULT_SCHEMA, Subparsers, add_command, add_json, add_url

_WORKER_COLUMNS = (
    *(Column(title, truncate=truncate_middle) for title in ("WORKER", "QUEUE")),
    Column("SEEN"),
    *(Column(title, right=True) for title in ("HANDLERS", "BUSY")),
)


def register(commands: Subparsers) -> None:
    _register_worker(commands)
    _register_workers(commands)


def _register_worker(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "worker",
        _worker,
        "run the tasks and schedules of a Python application",
        [
            "alkstore worker shop:app",
            "alkstore worker shop.tasks:app --queues emails,reports --concurrency 8",
            "alkstore worker shop:app --queues thumbnails --processes 4 --timeout-s 2m",
            "alkstore worker shop:app --reload",
        ],
        grant="worker",
        details="SIGTERM, SIGHUP or Ctrl-C starts a graceful shutdown, and a later SIGTERM or "
        "Ctrl-C ends it at once. "
        "Running schedules also requires the privileges of a scheduler; see run-schedules. "
        f"{WORKER_COMMANDS}",
    )
    command.set_defaults(usage_hint=WORKER_COMMANDS)
    command.add_argument(
        "app",
        metavar="APP",
        help="the alkstore.tasks.App as MODULE:NAME, imported from the current directory; MODULE "
        "is enough if it has exactly one App, and MODULE:FUNCTION() calls a factory",
    )
    add_options(command)
    command.add_argument(
        "--url",
        default=argparse.SUPPRESS,
        metavar="TARGET",
        help="the database for an App that does not name its own (default: $ALKSTORE_URL)",
    )
    command.add_argument(
        "--schema",
        default=argparse.SUPPRESS,
        help="the App sets the PostgreSQL schema; if you pass this option, it must be the same",
    )


def _worker(options: argparse.Namespace) -> Iterable[str]:
    try:
        runner_options = read_options(vars(options))
    except InvalidOption as error:
        raise UsageError(str(error)) from None
    # Compared by identity, because an explicit `--schema alkstore` must be checked too.
    schema = None if options.schema is DEFAULT_SCHEMA else options.schema
    run(AppLoader(options.app, options.url, schema), runner_options)
    return []


def _register_workers(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "workers",
        _workers,
        "list the active workers and their queues",
        ["alkstore workers"],
        grant="viewer",
        details="A worker is active if it has checked in during the last 30 seconds. "
        f"{WORKER_COMMANDS}",
    )
    command.set_defaults(usage_hint=WORKER_COMMANDS)
    add_json(command, "one line per worker and queue")
    add_url(command)


def _workers(options: argparse.Namespace) -> Iterable[str]:
    with open_views(options) as views:
        now, rows = views.workers()
    return format_listing(
        options,
        rows,
        "no workers have checked in during the last 30 seconds",
        _WORKER_COLUMNS,
        lambda worker: [
            *(worker["worker_id"], queue_as_arguments(worker["queue"])),
            relative_time(worker["seen_at"], now),
            *(str(worker["handlers"]), str(worker["busy"])),
        ],
    )
