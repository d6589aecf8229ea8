"""The `jobs` and `dead` commands, which list and search jobs."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import islice
from shutil import get_terminal_size
from tempfile import SpooledTemporaryFile
from typing import TypeAlias

from ...calls.arguments import split_tenant
from ...ops.durations import duration
from ...ops.formatting import (
    Column,
    decode_escapes,
    json_line,
    printable,
    relative_time,
    table,
    truncate,
    truncate_middle,
)
from ...ops.job_search import CONDITIONS, find_pages
from ...ops.views import Row, Views
from ..arguments import (
    Subparsers,
    add_command,
    add_json,
    add_url,
    open_views,
    parse_limit,
    queue_as_arguments,
)
from ..errors import UsageError
from ..job_filters import add_queue_and_filters, describe_scope, given_filters, job_filter
from ..output import without_now
from ..typos import warn_if_unknown_queue

# The default limit fits a 24-line terminal, together with the header and the closing note.
_DEFAULT_LIMIT = 20
_DEFAULT_TIME_LIMIT_S = 10
_PAGE_SIZE = 200  # with --json, this many whole payloads are in memory

# The columns of a table, each with the function that formats a job's cell.
Layout: TypeAlias = dict[Column, Callable[[Row], str]]

# Long lists are printed as tables of this many rows, because column widths are computed in memory.
_ROWS_PER_TABLE = 1000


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
        details="Jobs that can be claimed now come first, in claim order. Delayed and running jobs "
        "follow in the order in which they become due, then waiting jobs by serial key, "
        "expired jobs, and parents that wait for their children. The jobs of the queue's tenants "
        "are included, one tenant after another.",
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
        type=parse_limit,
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


def _list(options: argparse.Namespace) -> Iterator[str]:
    is_search = bool(given_filters(options)) or options.all_queues
    if options.after is not None and not is_search:
        raise UsageError("--after continues a search: repeat the filters of that search")
    if options.time_limit_s is not None and options.time_limit_s <= 0:
        raise UsageError(f"--time-limit-s must be greater than 0, not {options.time_limit_s}")
    end = _End()
    layout = DEAD if options.listed == "dead" else LIVE
    with SpooledTemporaryFile(1 << 20, "w+", encoding="utf-8") as spool:
        # Read all rows before printing any. A pager can stay open for hours, which would use up
        # the time limit, hold a connection and leave the last rows far newer than the first.
        with open_views(options) as views:
            rows = _read(views, options, is_search, end)
            for text in (
                (json_line(without_now(row)) for row in rows)
                if options.json
                else tables(rows, layout, with_queue=options.all_queues)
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


def _read(views: Views, options: argparse.Namespace, is_search: bool, end: _End) -> Iterator[Row]:
    condition = options.condition or options.listed
    filter = job_filter(options, None if condition == "any" else condition, options.error)
    time_limit_s = options.time_limit_s or (None if options.all else _DEFAULT_TIME_LIMIT_S)
    wanted = sys.maxsize if options.all else options.limit
    for page in find_pages(
        views,
        filter,
        page_size=_PAGE_SIZE,
        after=options.after,
        limit=wanted,
        whole=options.json,
        time_limit_s=time_limit_s if is_search else None,
    ):
        yield from page.jobs
        wanted -= len(page.jobs)
    if page.next is None:
        return
    # --after has an equals sign, because a cursor may start with a dash.
    if wanted:
        end.timed_out = True
        end.note = (
            f"the search stopped early, after {time_limit_s:g}s, so more jobs "
            f"may match; continue with --after={page.next}, or raise --time-limit-s"
        )
    elif is_search:
        end.note = f"more jobs may match; use --after={page.next}, --limit N or --all"
    else:
        end.note = "more jobs are not shown; use --limit N or --all"


def _tenant(job: Row) -> str:
    return split_tenant(job["queue"])[1] or ""


def _when(job: Row) -> str:
    column = "claim_expires_at" if job["state"] == "processing" else "run_at"
    column = {"expired": "expires_at", "dead": "died_at"}.get(job["condition"], column)
    return relative_time(job[column], job["now"])


def _attempts(job: Row) -> str:
    """Format the attempts that count toward max_attempts, which excludes released claims."""
    return f"{job['attempts'] - job['released']}/{job['max_attempts']}"


def _worker_or_error(job: Row) -> str:
    column = {"processing": "worker_id", "dead": "last_error"}.get(job["state"], "retry_error")
    return job[column] or ""


LIVE: Layout = {
    Column("STATE"): lambda job: job["condition"],
    Column("WHEN"): _when,
    Column("ATTEMPTS", right=True): _attempts,
    Column("PRIORITY", right=True): lambda job: str(job["priority"]),
    Column("WORKER/ERROR", truncate=truncate): _worker_or_error,
}
DEAD: Layout = {
    Column("DIED"): _when,
    Column("ATTEMPTS", right=True): _attempts,
    Column("ERROR", truncate=truncate): _worker_or_error,
}


def tables(jobs: Iterator[Row], details: Layout, *, with_queue: bool) -> Iterator[str]:
    """Format jobs as tables, which have a TASK column if any of their jobs is a task."""
    width = get_terminal_size().columns
    gap = ""
    while block := [*islice(jobs, _ROWS_PER_TABLE)]:
        layout: Layout = {Column("ID", right=True): lambda job: str(job["job_id"])}
        if with_queue:
            layout[Column("QUEUE")] = lambda job: queue_as_arguments(job["queue"])
        elif any(map(_tenant, block)):
            layout[Column("TENANT", truncate=truncate_middle)] = _tenant
        if any(job["task"] for job in block):
            layout[Column("TASK", truncate=truncate_middle)] = lambda job: job["task"] or ""
        layout |= details
        layout[Column("PAYLOAD", truncate=truncate)] = lambda job: decode_escapes(job["payload"])
        yield gap + table([*layout], [[cell(j) for cell in layout.values()] for j in block], width)
        gap = "\n"
