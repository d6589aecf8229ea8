"""The `jobs` and `dead` commands, which list the jobs of a queue."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import closing
from itertools import islice
from shutil import get_terminal_size
from tempfile import SpooledTemporaryFile

from ...ops.formatting import (
    Column,
    decode_escapes,
    json_line,
    printable,
    relative_time,
    table,
    truncate,
)
from ...ops.views import Row, Views
from ..database import open_views
from ..listing import without_now
from ..queue_names import describe_queue, queue_name
from ..shared_arguments import Subparsers, add_command, add_json, add_queue, add_url
from ..typos import warn_if_unknown_queue

# The default limit fits a 24-line terminal, together with the header and the closing note.
_DEFAULT_LIMIT = 20
# Long lists are printed as tables of this many rows, because column widths are computed in memory.
_ROWS_PER_TABLE = 1000
_TRUNCATED_NOTE = "more jobs are not shown; use --limit N or --all"

_ID, _ATTEMPTS, _PRIORITY = (Column(title, right=True) for title in ("ID", "ATTEMPTS", "PRIORITY"))
_WORKER_OR_ERROR, _ERROR, _PAYLOAD = (
    Column(t, truncate=truncate) for t in ("WORKER/ERROR", "ERROR", "PAYLOAD")
)
_LIVE_COLUMNS = (
    _ID,
    Column("STATE"),
    Column("WHEN"),
    _ATTEMPTS,
    _PRIORITY,
    _WORKER_OR_ERROR,
    _PAYLOAD,
)
_DEAD_COLUMNS = (_ID, Column("DIED"), _ATTEMPTS, _ERROR, _PAYLOAD)


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "jobs",
        _jobs,
        "list the pending and running jobs in a queue",
        ["alkstore jobs emails", "alkstore jobs emails --all --json | jq 'select(.attempts > 1)'"],
        grant="viewer",
        details="Jobs that can be claimed now come first, in claim order. The others follow in "
        "the order in which they become due.",
    )
    _add_list_arguments(command)

    command = add_command(
        commands,
        "dead",
        _dead,
        "list the dead jobs in a queue with their errors, newest first",
        ["alkstore dead emails", "alkstore dead emails --limit 5 --json | jq -r .last_error"],
        grant="viewer",
    )
    _add_list_arguments(command)


def _add_list_arguments(command: argparse.ArgumentParser) -> None:
    add_queue(command)
    count = command.add_mutually_exclusive_group()
    count.add_argument(
        "--limit",
        type=_parse_limit,
        default=_DEFAULT_LIMIT,
        metavar="N",
        help=f"list at most N jobs (default: {_DEFAULT_LIMIT})",
    )
    count.add_argument("--all", action="store_true", help="list all jobs")
    add_json(command, "one line per job")
    add_url(command)


def _parse_limit(text: str) -> int:
    if text.isdecimal() and 0 < int(text) < 2**31:
        return int(text)
    raise argparse.ArgumentTypeError(
        f"invalid limit {text!r}: expected a whole number from 1 to {2**31 - 1}"
    )


def _jobs(options: argparse.Namespace) -> Iterable[str]:
    return _list(options, Views.live, _LIVE_COLUMNS, _live_cells, "pending or running")


def _dead(options: argparse.Namespace) -> Iterable[str]:
    return _list(options, Views.dead, _DEAD_COLUMNS, _dead_cells, "dead")


def _list(
    options: argparse.Namespace,
    read: Callable[..., Generator[Row, None, None]],
    columns: Sequence[Column],
    cells: Callable[[Row], list[str]],
    kind: str,
) -> Iterator[str]:
    queue = queue_name(options)
    limit = None if options.all else options.limit
    with SpooledTemporaryFile(1 << 20, "w+", encoding="utf-8") as spool:
        # Read all rows before printing any. A pager can stay open for hours, and a statement that
        # stayed open with it would block vacuum on PostgreSQL and let the WAL grow on SQLite.
        count = None if limit is None else limit + 1  # an extra row shows whether there are more
        with (
            open_views(options) as views,
            closing(read(views, queue, count, whole=options.json)) as rows,
        ):
            shown = islice(rows, limit)
            for text in (
                (json_line(without_now(row)) for row in shown)
                if options.json
                else _tables(shown, columns, cells)
            ):
                spool.write(f"{text}\n")
            has_more = next(rows, None) is not None
        empty = spool.tell() == 0
        spool.seek(0)
        yield from (line.removesuffix("\n") for line in spool)
    if empty:
        warn_if_unknown_queue(options)
    if options.json:
        if has_more:
            print(f"alkstore: {_TRUNCATED_NOTE}", file=sys.stderr)
    elif empty:
        yield f"no {kind} jobs in {printable(describe_queue(options))}"
    elif has_more:
        yield f"\n{_TRUNCATED_NOTE}"


def _tables(
    rows: Iterator[Row], columns: Sequence[Column], cells: Callable[[Row], list[str]]
) -> Iterator[str]:
    width = get_terminal_size().columns
    gap = ""
    while block := [cells(row) for row in islice(rows, _ROWS_PER_TABLE)]:
        yield gap + table(columns, block, width)
        gap = "\n"


def _live_cells(job: Row) -> list[str]:
    is_claimed = job["state"] == "processing"
    time_column = "claim_expires_at" if is_claimed else "run_at"
    return [
        str(job["job_id"]),
        job["condition"],
        relative_time(
            job["expires_at" if job["condition"] == "expired" else time_column], job["now"]
        ),
        _attempts(job),
        str(job["priority"]),
        (job["worker_id"] if is_claimed else job["retry_error"]) or "",
        decode_escapes(job["payload"]),
    ]


def _dead_cells(job: Row) -> list[str]:
    died = relative_time(job["died_at"], job["now"])
    payload = decode_escapes(job["payload"])
    return [str(job["job_id"]), died, _attempts(job), job["last_error"], payload]


def _attempts(job: Row) -> str:
    """Format the attempts that count toward max_attempts, which excludes released claims."""
    return f"{job['attempts'] - job['released']}/{job['max_attempts']}"
