"""Suggests searches that tell some dead jobs apart, and counts their matches.

Only the phrases come from a sample. Counts and actions search every job's whole error, so a poor
phrase can neither hide a job nor select a wrong one.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from heapq import nsmallest
from itertools import batched, compress
from typing import NamedTuple

from ..batches.job_batches import sql_ids
from ..text.formatting import truncate_middle
from ..views import Views
from .dead_jobs import IDS_PER_QUERY, retrying
from .error_phrases import telling_phrases, without_frames
from .job_filter import has_phrase

_SAMPLED = 200  # jobs
_EXAMPLE_CHARS = 110


class Search(NamedTuple):
    """A phrase with its number of jobs, or with None the jobs that have none of the phrases."""

    phrase: str | None
    jobs: int
    example: str = ""  # of the errors that have no phrase


def suggest_searches(
    views: Views, job_ids: Iterable[int], queue: str | None, *, lenient: bool
) -> list[Search]:
    """Return the searches for those of the jobs that are dead. `job_ids` is iterated twice."""
    # The choice is scattered, so that it misses no error that recurs at regular intervals.
    sample = sorted(nsmallest(_SAMPLED, job_ids, key=lambda job_id: hash((job_id,))))
    errors = [error for _, error in read_errors(views, sample, queue)] if sample[1:] else []
    if not errors:
        return []
    phrases = telling_phrases(errors)
    counts, others, newest = Counter[str](), 0, 0
    for source in _sources(views, job_ids, queue):
        sql = _count_sql(views, source, phrases, lenient)
        for jobs, job_id, *matches in retrying(views.rows)(sql, ()):
            counts.update(dict.fromkeys(compress(phrases, matches), jobs))
            if jobs and not any(matches):
                others, newest = others + jobs, max(newest, job_id)
    searches = [Search(*item) for item in sorted(counts.items(), key=lambda i: (-i[1], i[0]))]
    if others:
        error = dict(read_errors(views, [newest], queue)).get(newest, "")
        example = " ".join(without_frames(error).split())
        searches.append(Search(None, others, truncate_middle(example, _EXAMPLE_CHARS)))
    return searches


def _count_sql(views: Views, source: str, phrases: Sequence[str], lenient: bool) -> str:
    """Return a query for numbers of jobs, their highest ID, and whether they have each phrase."""
    # Without CASE, SQLite would evaluate every part of a condition.
    tests = [f"CASE WHEN {has_phrase(views, 'error', p, lenient)} THEN 1 END" for p in phrases]
    grouping = f"GROUP BY {', '.join(str(n + 3) for n in range(len(tests)))}" if tests else ""
    # Joining the lines changes no result, but lets a plain search find most phrases.
    error = "lower(last_error)" if lenient else "last_error"
    error = f"replace(replace({error}, '\n  ', ' '), '\n', ' ')"
    # The LIMIT keeps the subquery apart, so that each error is decompressed and converted once.
    return f"""SELECT {", ".join(["count(*), max(job_id)", *tests])}
        FROM (SELECT job_id, {error} AS error FROM {source} LIMIT {2**31}) errors {grouping}"""


def with_phrase(
    views: Views, job_ids: Iterable[int], queue: str | None, phrase: str, *, lenient: bool
) -> Iterator[int]:
    """Yield the dead jobs that have the phrase in their error."""
    test = has_phrase(views, "lower(last_error)" if lenient else "last_error", phrase, lenient)
    for source in _sources(views, job_ids, queue):
        rows = retrying(views.rows)(f"SELECT job_id FROM {source} AND {test}", ())
        yield from (job_id for (job_id,) in rows)


def read_errors(
    views: Views, job_ids: Iterable[int], queue: str | None
) -> Iterator[tuple[int, str]]:
    """Yield the ID and the whole error of each dead job."""
    for source in _sources(views, job_ids, queue):
        sql = f"SELECT job_id, last_error FROM {source} ORDER BY job_id"
        yield from retrying(views.rows)(sql, ())


def _sources(views: Views, job_ids: Iterable[int], queue: str | None) -> Iterator[str]:
    # PostgreSQL would take longer to plan a query with a plain list than to run it.
    listed = "SELECT unnest(CAST('{{{}}}' AS bigint[]))" if views.is_postgres else "{}"
    for ids in map(listed.format, map(sql_ids, batched(job_ids, IDS_PER_QUERY, strict=False))):
        yield f"alkstore.dead_jobs WHERE job_id IN ({ids}) AND {views.in_queue(queue)}"
