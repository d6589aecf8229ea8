"""Scans the dead jobs, and groups them by their error.

Dead jobs are indexed by ID, not by queue or error. A filter with a LIMIT could therefore read the
whole table to find one match. Instead, each statement filters one range of IDs.
"""

from __future__ import annotations

import re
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
_IS_ROUTER = "SELECT to_regnamespace('alkstore_front') IS NOT NULL"

# A group's text has at most this many characters. Addresses are replaced in a longer part of the
# line, so that their lengths do not decide where the text is cut.
_GROUP_CHARS = 200
_SEARCHED_CHARS = 4000

# Latin, Greek and Cyrillic. Scripts without spaces are left out, because an address would then
# include the sentence around it.
_LETTER = r"A-Za-z\u00c0-\u052f"
_MAILBOX = rf"[{_LETTER}0-9._+-]"
_LABEL = rf"[{_LETTER}0-9-]"
# Punctuation at the end of a URL belongs to the sentence. \u0025 is the percent sign, which the
# PostgreSQL driver would take for a placeholder.
_URL_END = rf"{_LETTER}0-9/#$&*+=@_~\u0025-"
_URL_REST = rf"[][().,:;!?{_URL_END}]*[{_URL_END}]"

# Each pattern with its replacement, in the order in which they are applied.
_ADDRESSES = (
    (rf"(?<![A-Za-z0-9])[A-Za-z0-9]+://{_URL_REST}", "..."),
    (rf"url: /(?:{_URL_REST})?", "url: ..."),  # requests and urllib3 report only the path
    (rf"(?<!{_MAILBOX}){_MAILBOX}+(?:'{_MAILBOX}+)?@(?:{_LABEL}+[.])+[{_LETTER}]{_LABEL}+", "..."),
)
# Times of day and IDs. An ID contains a digit and has at least four characters, so an HTTP status
# is not matched.
_NUMBERS = "[0-9]+(?::[0-9]+)+|(?<![a-fA-F-])(?=[a-fA-F-]*[0-9])[0-9a-fA-F-]{4,}"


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


def is_router(query: Query, connection: object) -> bool:
    """Return whether the database is a router, whose views read all shards for every statement."""
    return not isinstance(connection, sqlite3.Connection) and [*query(_IS_ROUTER, ())] == [(True,)]


def id_ranges(query: Query, *, is_postgres: bool) -> Iterator[tuple[int, int]]:
    """Yield ascending ranges `after < job_id <= last` that each contain one batch of dead jobs."""
    # A router's views fetch all rows of all shards for every statement, so it gets a single range.
    if is_postgres and [*query(_IS_ROUTER, ())] == [(True,)]:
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


# The text by which dead jobs are grouped: their error without the parts that vary between jobs.
#
# The patterns run in Python for SQLite, and in the server for PostgreSQL. They name their
# characters explicitly, because classes such as `\w` depend on the engine and its locale. Each
# starts with a lookbehind or a fixed text. Otherwise a long word would be scanned again from each
# of its characters, in quadratic time.


def error_group(error: bytes | None) -> str | None:
    """Return the text by which an error is grouped."""
    if error is None:
        return None
    text = error.partition(b"\n")[0].decode("utf-8", "backslashreplace")[:_SEARCHED_CHARS]
    if "@" in text or "/" in text:
        for pattern, replacement in _ADDRESSES:
            text = re.sub(pattern, replacement, text)
    return re.sub(_NUMBERS, "...", text[:_GROUP_CHARS])


def postgres_error_group(column: str) -> str:
    """Return a PostgreSQL expression that computes `error_group` of a column."""
    line = text = f"left(split_part({column}, chr(10), 1), {_SEARCHED_CHARS})"
    for pattern, replacement in _ADDRESSES:
        text = f"regexp_replace({text}, $re${pattern}$re$, '{replacement}', 'g')"
    text = f"CASE WHEN strpos({line}, '@') + strpos({line}, '/') > 0 THEN {text} ELSE {line} END"
    return f"regexp_replace(left({text}, {_GROUP_CHARS}), '{_NUMBERS}', '...', 'g')"
