"""The tables of the `jobs` and `dead` commands."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import islice
from shutil import get_terminal_size
from typing import TypeAlias

from ..ops.formatting import Column, decode_escapes, relative_time, table, truncate, truncate_middle
from ..ops.views import Row
from .queue_names import queue_as_arguments

# The columns of a table, each with the function that formats a job's cell.
Layout: TypeAlias = dict[Column, Callable[[Row], str]]

# Long lists are printed as tables of this many rows, because column widths are computed in memory.
_ROWS_PER_TABLE = 1000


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
    """Format jobs as tables, which have a TASK column if a search has found tasks."""
    width = get_terminal_size().columns
    gap = ""
    while block := [*islice(jobs, _ROWS_PER_TABLE)]:
        layout: Layout = {Column("ID", right=True): lambda job: str(job["job_id"])}
        if with_queue:
            layout[Column("QUEUE")] = lambda job: queue_as_arguments(job["queue"])
        if any(job.get("task") for job in block):
            layout[Column("TASK", truncate=truncate_middle)] = lambda job: job["task"] or ""
        layout |= details
        layout[Column("PAYLOAD", truncate=truncate)] = lambda job: decode_escapes(job["payload"])
        yield gap + table([*layout], [[cell(j) for cell in layout.values()] for j in block], width)
        gap = "\n"
