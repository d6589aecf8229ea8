"""The statements and result formats that SQLite's calls share."""

from __future__ import annotations

import json
from functools import cache
from typing import Any

from . import Call, Rows, value
from .rows import EVENT_COLUMNS, JOB_COLUMNS, values


@cache
def insert_sql(name: str, *arguments: str) -> str:
    placeholders = ", ".join("?" * len(arguments))
    return f"INSERT INTO alkstore_{name}({', '.join(arguments)}) VALUES ({placeholders})"


def boolean(name: str, /, **arguments: str | int | None) -> Call[bool]:
    """The INSERT returns a row for true, and no row for false."""
    return Call(f"{insert_sql(name, *arguments)} RETURNING 1", tuple(arguments.values()), bool)


@cache
def row_columns(columns: tuple[str, ...]) -> str:
    """Return a select list of two values: the other columns as a JSON array, and the payload.

    The caller's connection may have converters for text and for declared column types, which this
    form avoids. The payload is a separate blob, because escaping it as JSON could make it too large
    to read.
    """
    others = ", ".join("NULL" if column == "payload" else column for column in columns)
    return f"json_array({others}), CAST(payload AS BLOB)"


def from_json(rows: Rows) -> Any:
    return json.loads(value(rows))


def job_records(rows: Rows) -> list[list[Any]]:
    return [_values(JOB_COLUMNS, *row) for row in rows]


def event_rows(rows: Rows) -> list[list[Any]]:
    return [_values(EVENT_COLUMNS, *row) for row in rows]


def _values(columns: tuple[str, ...], others: str, blob: bytes) -> list[Any]:
    """Convert a row that was selected with `row_columns` to a list of values."""
    row = values(columns, json.loads(others))
    row[columns.index("payload")] = blob_text(blob)
    return row


def blob_text(blob: bytes) -> str:
    return blob.decode("utf-8", "surrogateescape")  # any client can store text that is not UTF-8
