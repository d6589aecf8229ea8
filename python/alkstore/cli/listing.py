"""Formats the rows of a view as a table or as JSON Lines."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Iterable, Sequence
from shutil import get_terminal_size

from ..ops.formatting import Column, json_line, table
from ..ops.views import Row


def format_listing(
    options: argparse.Namespace,
    rows: Sequence[Row],
    empty_message: str,
    columns: Sequence[Column],
    cells: Callable[[Row], list[str]],
) -> Iterable[str]:
    """Format rows as a table, or as JSON Lines with --json. `empty_message` replaces an empty
    table.
    """
    if options.json:
        return map(json_line, rows)
    return [
        table(columns, [*map(cells, rows)], get_terminal_size().columns) if rows else empty_message
    ]


def without_now(job: Row) -> Row:
    """Drop the database's current time, which the job queries add to each row."""
    return {name: value for name, value in job.items() if name != "now"}
