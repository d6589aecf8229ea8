"""Text formatting for the command line and the dashboard: tables, times, JSON and escaping."""

import json
import re
import unicodedata
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from itertools import pairwise
from typing import Any, NamedTuple

from ..._calls.rows import EPOCH

_GAP = "  "
_ESCAPES = re.compile(r"(?P<unicode>(?:\\u[0-9a-fA-F]{4})+)|\\.", re.DOTALL)
# A truncated column keeps this width even if the table then overflows the terminal.
_MIN_COLUMN_WIDTH = 12

# The views, JSON and URLs have older names for the states of get_status().
_STATUS_WORDS = {
    "pending": "waiting",
    "processing": "running",
    "started": "running",
    "done": "succeeded",
    "completed": "succeeded",
}


class Column(NamedTuple):
    title: str
    right: bool = False
    truncate: Callable[[str, int], str] | None = None  # shortens a cell; None means never
    is_minor: bool = False  # it is truncated as far as possible before any other column


def status_word(name: str) -> str:
    """Return the word that people see for a state, a condition or an outcome."""
    return _STATUS_WORDS.get(name, name)


def condition_named(word: str) -> str:
    """Return the condition that a filter selects, which may be given as a `status_word`."""
    return {"running": "processing", "succeeded": "completed", "done": "completed"}.get(word, word)


def printable(text: str) -> str:
    """Escape control and format characters, lone surrogates and unusual spaces."""
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else c.encode("unicode_escape").decode() for c in text)


def decode_escapes(payload: str) -> str:
    r"""Decode escapes such as \u00fc in JSON text, unless the character needs escaping."""
    return _ESCAPES.sub(_decode_match, payload)


def _decode_match(escapes: re.Match[str]) -> str:
    if escapes["unicode"] is None:
        return escapes[0]
    decoded = str(json.loads(f'"{escapes[0]}"'))
    return escapes[0] if not decoded.isprintable() or set(decoded) & {'"', "\\"} else decoded


def table(columns: Sequence[Column], rows: Sequence[Sequence[str]], width: int) -> str:
    """Format rows as a table, truncating the columns that allow it to fit `width` cells.

    Unprintable characters are escaped.
    """
    cells = [[column.title for column in columns], *([printable(t) for t in row] for row in rows)]
    widths = [max(map(_width, column)) for column in zip(*cells, strict=True)]
    available = width - len(_GAP) * (len(columns) - 1)
    for i, column in enumerate(columns):
        if column.is_minor:
            others = sum(widths) - widths[i]
            widths[i] = min(widths[i], max(available - others, _MIN_COLUMN_WIDTH))
    available -= sum(w for w, column in zip(widths, columns, strict=True) if not column.truncate)
    # Narrow columns go first, so that the space they do not need is shared among the wider ones.
    truncatable = sorted(
        (i for i, column in enumerate(columns) if column.truncate), key=widths.__getitem__
    )
    for remaining, i in zip(range(len(truncatable), 0, -1), truncatable, strict=True):
        widths[i] = min(widths[i], max(available // remaining, _MIN_COLUMN_WIDTH))
        available -= widths[i]
    return "\n".join(
        _GAP.join(map(_fit_cell, line, widths, columns, strict=False)).rstrip() for line in cells
    )


def truncate(text: str, width: int) -> str:
    """Truncate text to `width` terminal cells, ending with an ellipsis."""
    if _width(text) <= width:
        return text
    kept = 0
    for end, char in enumerate(text):
        kept += _width(char)
        if kept >= width:
            return text[:end] + "…"
    return text


def truncate_middle(text: str, width: int) -> str:
    """Truncate a name in the middle, because its end matters as much as its beginning."""
    if _width(text) <= width:
        return text
    end = truncate(text[::-1], width - width // 2)[::-1]
    return truncate(text, width // 2 + 1) + end.removeprefix("…")


def _fit_cell(text: str, width: int, column: Column) -> str:
    if column.truncate is not None:
        text = column.truncate(text, width)
    padding = " " * (width - _width(text))
    return padding + text if column.right else text + padding


def _width(text: str) -> int:
    """Return the number of terminal cells that the text occupies."""
    if text.isascii():
        return len(text)
    return sum(
        0
        if unicodedata.category(c) in ("Mn", "Me")
        else 1 + (unicodedata.east_asian_width(c) in "WF")
        for c in text
    )


def format_duration(seconds: int) -> str:
    """Format a duration in its two largest units, such as "1h 30m"."""
    units = (("d", 86400), ("h", 3600), ("m", 60), ("s", 1))
    for (unit, size), (next_unit, next_size) in pairwise(units):
        if seconds >= size:
            rest = seconds % size // next_size
            return f"{seconds // size}{unit}" + (f" {rest}{next_unit}" if rest else "")
    return f"{seconds}s"


def relative_time(timestamp: int, now: int) -> str:
    """Format a timestamp relative to now, such as "5m ago" or "in 30s"."""
    if timestamp == now:
        return "now"
    return (
        f"{format_duration(now - timestamp)} ago"
        if timestamp < now
        else f"in {format_duration(timestamp - now)}"
    )


def format_utc(unix_seconds: int) -> str:
    return f"{(EPOCH + timedelta(seconds=unix_seconds)).replace(tzinfo=None)} UTC"


def json_line(row: Mapping[str, Any]) -> str:
    """Format a row as one line of ASCII JSON, with the `*_at` columns in ISO 8601."""
    return json.dumps(with_iso_times(row))


def with_iso_times(row: Mapping[str, Any]) -> dict[str, Any]:
    return {name: format_iso(v) if name.endswith("_at") else v for name, v in row.items()}


def format_iso(unix_seconds: int | None) -> str | None:
    if unix_seconds is None:
        return None
    return (EPOCH + timedelta(seconds=unix_seconds)).isoformat().replace("+00:00", "Z")
