"""The `workers` command, which lists the active workers."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ...ops.formatting import Column, relative_time, truncate_middle
from ..database import open_views
from ..listing import format_listing
from ..queue_names import queue_as_arguments
from ..shared_arguments import Subparsers, add_command, add_json, add_url

_WORKER_COLUMNS = (
    *(Column(title, truncate=truncate_middle) for title in ("WORKER", "QUEUE")),
    Column("SEEN"),
    *(Column(title, right=True) for title in ("HANDLERS", "BUSY")),
)


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "workers",
        _workers,
        "list the active workers and their queues",
        ["alkstore workers"],
        grant="viewer",
        details="A worker is active if it has checked in during the last 30 seconds.",
    )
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
