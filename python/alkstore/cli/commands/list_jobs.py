"""The `jobs` and `dead` commands, which list or search the jobs of a queue."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Generator, Iterator
from contextlib import closing
from dataclasses import dataclass
from itertools import islice
from tempfile import SpooledTemporaryFile
from time import monotonic

from ...ops.durations import duration
from ...ops.formatting import json_line, printable
from ...ops.job_filter import CONDITIONS
from ...ops.job_search import find_jobs
from ...ops.views import Row, Views
from .. import job_tables
from ..database import open_views
from ..errors import UsageError
from ..job_filters import add_queue_and_filters, describe_scope, given_filters, job_filter
from ..listing import without_now
from ..queue_names import queue_name
from ..shared_arguments import Subparsers, add_command, add_json, add_url
from ..typos import warn_if_unknown_queue

# The default limit fits a 24-line terminal, together with the header and the closing note.
_DEFAULT_LIMIT = 20
_DEFAULT_TIME_LIMIT_S = 10
_PAGE_SIZE = 200  # with --json, this many whole payloads are in memory


@dataclass
class _End:
    """Why a list is incomplete, which is known once its rows have been read."""

    note: str | None = None
    timed_out: bool = False


def register(commands: Subparsers) -> None:
    command = add_command(
        commands,
        "jobs",
        _list,
        "list the pending and running jobs in a queue",
        [
            "alkstore jobs emails",
            "alkstore jobs emails --condition processing",
            "alkstore jobs --all-queues --condition any --payload ann@example.com",
            "alkstore jobs emails --all --json | jq 'select(.attempts > 1)'",
        ],
        grant="viewer",
        details="Without filters, jobs that can be claimed now come first, in claim order. The "
        "others follow in the order in which they become due.",
    )
    command.set_defaults(listed="live")
    add_queue_and_filters(command, (*CONDITIONS, "any"))
    _add_list_arguments(command)

    command = add_command(
        commands,
        "dead",
        _list,
        "list the dead jobs in a queue with their errors, newest first",
        [
            "alkstore dead emails",
            "alkstore dead --all-queues --error TimeoutError",
            "alkstore dead emails --limit 5 --json | jq -r .last_error",
        ],
        grant="viewer",
    )
    command.set_defaults(listed="dead")
    add_queue_and_filters(command, ["dead"])
    _add_list_arguments(command)


def _add_list_arguments(command: argparse.ArgumentParser) -> None:
    count = command.add_mutually_exclusive_group()
    count.add_argument(
        "--limit",
        type=_parse_limit,
        default=_DEFAULT_LIMIT,
        metavar="N",
        help=f"list at most N jobs (default: {_DEFAULT_LIMIT})",
    )
    count.add_argument("--all", action="store_true", help="list all jobs")
    command.add_argument(
        "--after", metavar="CURSOR", help="continue a search from the cursor that it printed"
    )
    command.add_argument(
        "--time-limit-s",
        type=duration,
        metavar="DURATION",
        help=f"stop a search after this long (default: {_DEFAULT_TIME_LIMIT_S}s; never with --all)",
    )
    add_json(command, "one line per job")
    add_url(command)


def _parse_limit(text: str) -> int:
    if text.isdecimal() and 0 < int(text) < 2**31:
        return int(text)
    raise argparse.ArgumentTypeError(
        f"invalid limit {text!r}: expected a whole number from 1 to {2**31 - 1}"
    )


def _list(options: argparse.Namespace) -> Iterator[str]:
    is_search = bool(given_filters(options)) or options.all_queues
    if options.after is not None and not is_search:
        raise UsageError("--after continues a search: repeat the filters of that search")
    if options.time_limit_s is not None and options.time_limit_s <= 0:
        raise UsageError(f"--time-limit-s must be greater than 0, not {options.time_limit_s}")
    read, end = _search if is_search else _read_queue, _End()
    layout = job_tables.DEAD if options.listed == "dead" else job_tables.LIVE
    with SpooledTemporaryFile(1 << 20, "w+", encoding="utf-8") as spool:
        # Read all rows before printing any. A pager can stay open for hours, and a statement that
        # stayed open with it would block vacuum on PostgreSQL and let the WAL grow on SQLite.
        with open_views(options) as views, closing(read(views, options, end)) as rows:
            for text in (
                (json_line(without_now(row)) for row in rows)
                if options.json
                else job_tables.tables(rows, layout, with_queue=options.all_queues)
            ):
                spool.write(f"{text}\n")
        empty = spool.tell() == 0
        spool.seek(0)
        yield from (line.removesuffix("\n") for line in spool)
    if empty and not options.all_queues:
        warn_if_unknown_queue(options)
    if end.note and (options.json or end.timed_out):
        print(f"alkstore: {end.note}", file=sys.stderr)
    elif end.note:
        yield f"\n{end.note}"
    elif empty and not options.json:
        kind = "dead" if options.listed == "dead" else "pending or running"
        if is_search:
            kind = "matching" if options.condition else f"matching {kind}"
        yield f"no {kind} jobs in {printable(describe_scope(options))}"


def _read_queue(views: Views, options: argparse.Namespace, end: _End) -> Generator[Row, None, None]:
    read = views.dead if options.listed == "dead" else views.live
    limit = None if options.all else options.limit
    count = None if limit is None else limit + 1  # an extra row shows whether there are more
    with closing(read(queue_name(options), count, whole=options.json)) as rows:
        yield from islice(rows, limit)
        if next(rows, None) is not None:
            end.note = "more jobs are not shown; use --limit N or --all"


def _search(views: Views, options: argparse.Namespace, end: _End) -> Generator[Row, None, None]:
    condition = options.condition or options.listed
    filter = job_filter(options, None if condition == "any" else condition, options.error)
    time_limit_s = options.time_limit_s or (None if options.all else _DEFAULT_TIME_LIMIT_S)
    wanted = sys.maxsize if options.all else options.limit
    started_at, after, left_s = monotonic(), options.after, time_limit_s
    while True:
        limit = min(wanted, _PAGE_SIZE)
        page = find_jobs(
            views, filter, after=after, limit=limit, whole=options.json, time_limit_s=left_s
        )
        yield from page.jobs
        if (after := page.next) is None:
            return
        # With an equals sign, because a cursor may start with a dash.
        if not (wanted := wanted - len(page.jobs)):
            end.note = f"more jobs may match; use --after={after}, --limit N or --all"
            return
        if time_limit_s and (left_s := started_at + time_limit_s - monotonic()) <= 0:
            end.timed_out = True
            end.note = (
                f"the search stopped early, after {time_limit_s:g}s, so more jobs "
                f"may match; continue with --after={after}, or raise --time-limit-s"
            )
            return
