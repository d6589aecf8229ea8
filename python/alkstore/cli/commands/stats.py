"""The `stats` command, which shows each queue's job counts, once or continuously."""

from __future__ import annotations

import argparse
import json
import os
import sys
import time
from collections.abc import Iterable, Iterator
from shutil import get_terminal_size
from textwrap import wrap

from ...errors import Busy, Unavailable
from ...ops.durations import duration
from ...ops.formatting import (
    Column,
    format_iso,
    format_utc,
    printable,
    relative_time,
    table,
    truncate,
    truncate_middle,
)
from ...ops.limits import describe_limit
from ...ops.views import COUNTS, Row
from ..database import open_views
from ..queue_names import queue_as_arguments
from ..shared_arguments import Subparsers, add_command, add_json, add_url

# These counts get a column only if at least one queue has such jobs.
_OPTIONAL_COUNTS = ("waiting", "lapsed", "expired", "dead")

# ANSI escape sequences.
_CURSOR_HOME, _ERASE_LINE_END, _ERASE_BELOW = "\x1b[H", "\x1b[K", "\x1b[J"


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "stats",
        _stats,
        "show job counts, workers and throughput for each queue",
        [
            "alkstore stats",
            "alkstore stats --watch 10",
            "alkstore stats --json | jq '.queues[] | select(.lapsed > 0)'",
        ],
        grant="viewer",
        details=f"Jobs are counted as {', '.join(COUNTS)}. A lapsed job is one whose lease has "
        "expired, and a waiting job is blocked by an earlier job with the same serial key. "
        'LIMIT starts with "held" if the limit holds back jobs, so more workers would not help.',
    )
    command.add_argument(
        "--watch",
        type=_parse_interval,
        nargs="?",
        const=2.0,
        metavar="DURATION",
        help="refresh at this interval (default: 2s) until Ctrl-C",
    )
    add_json(command, "one object, or one line per refresh with --watch")
    add_url(command)


def _parse_interval(text: str) -> float:
    if 0 < (seconds := duration(text)) <= 86400:
        return seconds
    raise argparse.ArgumentTypeError(
        f"invalid interval {text!r}: must be more than 0 and at most one day"
    )


def _stats(options: argparse.Namespace) -> Iterable[str]:
    if options.watch is not None:
        return _watch(options)
    with open_views(options) as views:
        now, queues = views.stats()
    return [_as_json(now, queues) if options.json else "\n".join(_table_lines(now, queues))]


def _watch(options: argparse.Namespace) -> Iterator[str]:
    """Refresh until Ctrl-C. After the first successful refresh, transient errors are retried."""
    redraws = sys.stdout.isatty() and os.environ.get("TERM", "dumb") != "dumb" and not options.json
    lines: list[str] | None = None
    while True:
        try:
            with open_views(options) as views:
                while True:
                    now, queues = views.stats()
                    title = f"{format_utc(now)}, every {options.watch:g} s"
                    lines = [title, "", *_table_lines(now, queues, truncate_names=redraws)]
                    if options.json:
                        yield _as_json(now, queues)
                    else:
                        yield _redraw(lines) if redraws else "\n".join([*lines, ""])
                    _flush_and_sleep(options.watch)
        except (Busy, Unavailable) as error:
            if lines is None:
                raise
            warning = printable(f"alkstore: retrying after an error: {error}")
            if redraws:
                yield _redraw([lines[0], *wrap(warning, get_terminal_size().columns), *lines[2:]])
            else:
                print(warning, file=sys.stderr)
            _flush_and_sleep(options.watch)


def _flush_and_sleep(seconds: float) -> None:
    sys.stdout.flush()
    time.sleep(seconds)


def _redraw(lines: list[str]) -> str:
    """Return output that overwrites the screen, truncated to the size of the terminal.

    The screen is not cleared first, because that would flicker.
    """
    columns, rows = get_terminal_size()
    if len(lines) >= rows:
        lines = [*lines[: rows - 2], f"… and {len(lines) - rows + 2} more lines"]
    return (
        _CURSOR_HOME
        + "".join(f"{truncate(line, columns)}{_ERASE_LINE_END}\n" for line in lines)
        + _ERASE_BELOW
    )


def _as_json(now: int, queues: list[Row]) -> str:
    rows = [{**row, "oldest_ready_at": format_iso(row["oldest_ready_at"])} for row in queues]
    return json.dumps({"at": format_iso(now), "queues": rows})


def _table_lines(now: int, queues: list[Row], *, truncate_names: bool = False) -> Iterator[str]:
    """Yield the lines of the table. Zeros are shown as dashes, so that other counts stand out.

    truncate_names: shorten long queue names to keep the counts on the screen.
    """
    if not queues:
        yield "no jobs in any queue"
        return
    optional = [count for count in _OPTIONAL_COUNTS if any(row[count] for row in queues)]
    counts = ("ready", "delayed", "processing", "workers", "done_per_minute", *optional)
    titles = ("READY", "OLDEST", "DELAYED", "PROCESSING", "WORKERS", "DONE/MIN")
    cells = []
    for row in queues:
        since = row["oldest_ready_at"]
        oldest = "-" if since is None else relative_time(since, now).removesuffix(" ago")
        if row["paused"]:
            oldest = "paused"
        ready, *others = (str(row[count] or "-") for count in counts)
        cells.append([queue_as_arguments(row["queue"]), ready, oldest, *others])
    name = Column("QUEUE", truncate=truncate_middle if truncate_names else None)
    columns = (name, *(Column(title, right=True) for title in (*titles, *map(str.upper, optional))))
    if any(map(describe_limit, queues)):
        columns = (*columns, Column("LIMIT"))
        for line, row in zip(cells, queues, strict=True):
            line.append(("held: " if row["held"] else "") + (describe_limit(row) or "-"))
    yield from table(columns, cells, get_terminal_size().columns).split("\n")
