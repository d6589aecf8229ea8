"""The `locks` command, which lists the locks that are held."""

from __future__ import annotations

import argparse
from collections.abc import Iterable

from ...ops.formatting import Column, relative_time
from ..database import open_views
from ..listing import format_listing
from ..shared_arguments import Subparsers, add_command, add_json, add_url

_LOCK_COLUMNS = tuple(map(Column, ("NAME", "OWNER", "ACQUIRED", "EXPIRES")))


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "locks",
        _locks,
        "list the locks that are currently held",
        ["alkstore locks"],
        grant="viewer",
    )
    add_json(command, "one line per lock")
    add_url(command)


def _locks(options: argparse.Namespace) -> Iterable[str]:
    with open_views(options) as views:
        now, rows = views.locks()
    return format_listing(
        options,
        rows,
        "no locks are held",
        _LOCK_COLUMNS,
        lambda lock: [
            *(lock["name"], lock["owner"]),
            *(relative_time(lock[column], now) for column in ("acquired_at", "expires_at")),
        ],
    )
