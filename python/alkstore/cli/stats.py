"""The commands stats and workers."""

from __future__ import annotations

import argparse
import json
import os
import sys
import time
from collections.abc import Iterable, Iterator
from shutil import get_terminal_size
from textwrap import wrap

from ..errors import Busy, Unavailable
from ..ops.text import Column, cut, cut_inside, distance, iso, printable, table, utc
from ..ops.views import COUNTS, Row
from .common import Commands, add_command, add_json, add_url, as_given, listed, views
from .durations import duration

# Who has none of these needs no columns for them.
_RARE = ("waiting", "lapsed", "expired", "dead")

_WORKERS = (
    *(Column(title, cut=cut_inside) for title in ("WORKER", "QUEUE")),
    Column("SEEN"),
    *(Column(title, right=True) for title in ("HANDLERS", "BUSY")),
)

_HOME, _END_OF_LINE, _BELOW = "\x1b[H", "\x1b[K", "\x1b[J"


def add(commands: Commands) -> None:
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
        "expired, and a waiting job is blocked by an earlier job with the same serial key.",
    )
    command.add_argument(
        "--watch",
        type=_seconds,
        nargs="?",
        const=2.0,
        metavar="DURATION",
        help="refresh at this interval (default: 2s) until Ctrl-C",
    )
    add_json(command, "one object, or one line per refresh with --watch")
    add_url(command)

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


def _seconds(text: str) -> float:
    if 0 < (seconds := duration(text)) <= 86400:
        return seconds
    raise argparse.ArgumentTypeError(
        f"invalid interval {text!r}: must be more than 0 and at most one day"
    )


def _stats(options: argparse.Namespace) -> Iterable[str]:
    if options.watch is not None:
        return _watch(options)
    with views(options) as view:
        now, queues = view.stats()
    return [_as_json(now, queues) if options.json else "\n".join(_picture(now, queues))]


def _watch(options: argparse.Namespace) -> Iterator[str]:
    """Rounds until ctrl-C. Once one has been shown, the database may be away for a while."""
    redraws = sys.stdout.isatty() and os.environ.get("TERM", "dumb") != "dumb" and not options.json
    picture: list[str] | None = None
    while True:
        try:
            with views(options) as view:
                while True:
                    now, queues = view.stats()
                    title = f"{utc(now)}, every {options.watch:g} s"
                    picture = [title, "", *_picture(now, queues, fitted=redraws)]
                    if options.json:
                        yield _as_json(now, queues)
                    else:
                        yield _screen(picture) if redraws else "\n".join([*picture, ""])
                    _pause(options.watch)
        except (Busy, Unavailable) as error:
            if picture is None:
                raise
            trouble = printable(f"alkstore: retrying after an error: {error}")
            if redraws:
                yield _screen(
                    [picture[0], *wrap(trouble, get_terminal_size().columns), *picture[2:]]
                )
            else:
                print(trouble, file=sys.stderr)
            _pause(options.watch)


def _pause(seconds: float) -> None:
    sys.stdout.flush()
    time.sleep(seconds)


def _screen(lines: list[str]) -> str:
    """Drawn over what is there, as far as the terminal reaches, without a flicker."""
    columns, rows = get_terminal_size()
    if len(lines) >= rows:
        lines = [*lines[: rows - 2], f"… and {len(lines) - rows + 2} more lines"]
    return _HOME + "".join(f"{cut(line, columns)}{_END_OF_LINE}\n" for line in lines) + _BELOW


def _as_json(now: int, queues: list[Row]) -> str:
    rows = [{**row, "oldest_ready_at": iso(row["oldest_ready_at"])} for row in queues]
    return json.dumps({"at": iso(now), "queues": rows})


def _picture(now: int, queues: list[Row], *, fitted: bool = False) -> Iterator[str]:
    """The table, with a dash for nothing so that the rest stands out.

    fitted: names are cut, so that a long one leaves the counts their place.
    """
    if not queues:
        yield "no jobs in any queue"
        return
    rare = [count for count in _RARE if any(row[count] for row in queues)]
    counts = ("ready", "delayed", "processing", "workers", "done_per_minute", *rare)
    titles = ("READY", "OLDEST", "DELAYED", "PROCESSING", "WORKERS", "DONE/MIN")
    cells = []
    for row in queues:
        since = row["oldest_ready_at"]
        oldest = "-" if since is None else distance(since, now).removesuffix(" ago")
        if row["paused"]:
            oldest = "paused"
        ready, *others = (str(row[count] or "-") for count in counts)
        cells.append([as_given(row["queue"]), ready, oldest, *others])
    name = Column("QUEUE", cut=cut_inside if fitted else None)
    columns = (name, *(Column(title, right=True) for title in (*titles, *map(str.upper, rare))))
    yield from table(columns, cells, get_terminal_size().columns).split("\n")


def _workers(options: argparse.Namespace) -> Iterable[str]:
    with views(options) as view:
        now, rows = view.workers()
    return listed(
        options,
        rows,
        "no workers have checked in during the last 30 seconds",
        _WORKERS,
        lambda worker: [
            *(worker["worker_id"], as_given(worker["queue"])),
            distance(worker["seen_at"], now),
            *(str(worker["handlers"]), str(worker["busy"])),
        ],
    )
