"""The `sweep` command, which dead-letters expired jobs and deletes old dead jobs."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ...ops import bulk
from ...ops.formatting import json_line
from ..database import open_store
from ..progress import Progress
from ..queue_names import queue_name
from ..shared_arguments import Subparsers, add_command, add_json, add_queue, add_url
from ..typos import is_interactive, warn_if_unknown_queue


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "sweep",
        _sweep,
        "clean up a queue's expired jobs and old dead jobs",
        ["alkstore sweep emails"],
        grant="worker",
        details="Expired jobs move to the dead-letter queue, and dead jobs are deleted once their "
        "retention period has passed.",
    )
    add_queue(command)
    add_json(command, "one object")
    add_url(command)


def _sweep(options: argparse.Namespace) -> Iterable[str]:
    expired = pruned = 0
    with open_store(options) as store, Progress("jobs swept") as progress:
        for batch_expired, batch_pruned in bulk.sweep(store, queue_name(options)):
            expired += batch_expired
            pruned += batch_pruned
            progress.add(batch_expired + batch_pruned)
    if not expired + pruned and is_interactive():
        warn_if_unknown_queue(options)
    if options.json:
        swept = {"queue": queue_name(options), "expired": expired, "pruned": pruned}
        return [json_line(swept)]
    return [
        f"expired jobs moved to the dead-letter queue: {expired}; old dead jobs deleted: {pruned}"
    ]
