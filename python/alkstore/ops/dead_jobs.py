"""Scans the dead jobs, and adds up their error groups.

Dead jobs are indexed by ID, not by queue or error. A filter with a LIMIT could therefore read the
whole table to find one match. Instead, each statement filters one range of IDs.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing
from typing import Any, NamedTuple, TypeAlias

from ..calls import batches
from ..errors import Busy

Query: TypeAlias = Callable[[str, Sequence[Any]], Iterable[tuple[Any, ...]]]

_LAST_ID = 2**63 - 1
_RETRIES = 3
_NEXT_RANGE = """
    SELECT count(*), max(job_id)
    FROM (SELECT job_id FROM alkstore.dead_jobs WHERE job_id > %s ORDER BY job_id LIMIT %s) page"""


class ErrorGroup(NamedTuple):
    """The dead jobs of a queue that have a similar error."""

    queue: str
    error: str
    jobs: int
    first_at: int
    last_at: int
    job_id: int  # the highest ID in the group


def retrying(query: Query) -> Query:
    """Repeat a statement that times out. Not for use inside a transaction.

    After a large deletion, PostgreSQL must skip the index entries of the deleted rows. It marks
    them as it goes, so the next attempt gets further.
    """

    def retried(sql: str, values: Sequence[Any]) -> Iterable[tuple[Any, ...]]:
        for _ in range(_RETRIES):
            try:
                return [*query(sql, values)]
            except Busy as error:
                if not batches.timed_out(error):
                    raise
        return query(sql, values)

    return retried


def id_ranges(query: Query, *, is_router: bool) -> Iterator[tuple[int, int]]:
    """Yield ascending ranges `after < job_id <= last` that each contain one batch of dead jobs."""
    # A router's views fetch all rows of all shards for every statement, so it gets a single range.
    if is_router:
        yield 0, _LAST_ID
        return
    after, count = 0, batches.BATCH_SIZE
    while count == batches.BATCH_SIZE:
        [(count, last)] = query(_NEXT_RANGE, (after, batches.BATCH_SIZE))
        if count:
            yield after, last
        after = last


def largest_groups(parts: Iterable[Sequence[Any]], limit: int) -> list[ErrorGroup]:
    """Add up the error groups of several ranges, and return the `limit` largest."""
    # Every job can have a different error, so the parts go into a temporary database on disk.
    with closing(sqlite3.connect("")) as scratch:
        scratch.execute(f"CREATE TABLE part ({', '.join(ErrorGroup._fields)})")
        scratch.executemany(
            "INSERT INTO part VALUES (?, ?, ?, ?, ?, ?)",
            ((_encoded(queue), error, *rest) for queue, error, *rest in parts),
        )
        sql = """
            SELECT queue, error, sum(jobs), min(first_at), max(last_at), max(job_id)
            FROM part GROUP BY queue, error ORDER BY 3 DESC, 6 DESC LIMIT ?"""
        return [
            ErrorGroup(queue.decode("utf-8", "surrogatepass"), *rest)
            for queue, *rest in scratch.execute(sql, (limit,))
        ]


def _encoded(queue: str) -> bytes:
    """Encode a queue name. On SQLite it may be invalid UTF-8, which cannot be bound as text."""
    return queue.encode("utf-8", "surrogatepass")
