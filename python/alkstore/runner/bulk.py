"""The statements that enqueue many jobs with their own options, and link them to their parents."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeAlias, TypeVar

from ..calls import Call, Calls, Rows, Script, postgres, sqlite
from ..calls.payloads import _with_checks, byte_size, check_batch_size
from ..calls.postgres import _TEXT_ARGUMENTS, _first_column, _function
from ..calls.sqlite import _ids
from ..errors import InvalidPayload

T = TypeVar("T")
Jobs: TypeAlias = Sequence[Mapping[str, Any]]
MAX_CALLS = 2_000_000  # these many prepared calls take about a gigabyte


def enqueue_each(calls: Calls, jobs: Jobs) -> Call[list[int]]:
    return (_sqlite_each if calls.SINGLE_WRITER else _postgres_each)(jobs)


def enqueue_tree(calls: Calls, jobs: Jobs, parents: Sequence[int | None]) -> Call[list[int]]:
    return (_sqlite_tree if calls.SINGLE_WRITER else _postgres_tree)(jobs, parents)


def check_calls(count: int, size: int) -> None:
    check_batch_size(size)
    if count > MAX_CALLS:
        raise InvalidPayload(f"invalid_payload: more than {MAX_CALLS} jobs: send smaller batches")


def call_with_jobs(
    sql: str, jobs: Jobs, read: Callable[[Rows], T], limit: Callable[[], Call[int]]
) -> Call[T]:
    """Describe a statement whose only parameter is `jobs` as a JSON array."""
    array = json.dumps(jobs, ensure_ascii=False)
    check_batch_size(byte_size(array))
    return _with_checks(Call(sql, (array,), read), [job["payload"] for job in jobs], limit)


def _enqueue_rows(jobs: Jobs, *other_columns: str) -> tuple[str, str]:
    """Return a call of `enqueue` for the row `j`, and a FROM list that yields the jobs in order."""
    names = sorted({name for job in jobs for name in job})
    columns = [f"{name} {'text' if name in _TEXT_ARGUMENTS else 'bigint'}" for name in names]
    single = re.sub(r"\$(\d+)", lambda n: f"j.{names[int(n[1]) - 1]}", _function("enqueue", *names))
    rows = f"""
        ROWS FROM (json_to_recordset($1::text::json) AS ({", ".join([*columns, *other_columns])}))
            WITH ORDINALITY j
        ORDER BY j.ordinality"""
    return single, rows


def _postgres_each(jobs: Jobs) -> Call[list[int]]:
    single, rows = _enqueue_rows(jobs)
    return call_with_jobs(
        f"SELECT {single} FROM {rows}", jobs, _first_column, postgres.payload_limit
    )


def _sqlite_each(jobs: Jobs) -> Call[list[int]]:
    names = sorted({name for job in jobs for name in job})
    values = ", ".join(f"json_extract(value, '$.{name}')" for name in names)
    sql = f"""
        INSERT INTO alkstore_enqueue({", ".join(names)})
        SELECT {values} FROM json_each(?) ORDER BY key RETURNING job_id"""
    return call_with_jobs(sql, jobs, _ids, sqlite.payload_limit)


def _postgres_tree(jobs: Jobs, parents: Sequence[int | None]) -> Call[list[int]]:
    single, rows = _enqueue_rows(jobs, "parent integer", "parent_queue text")
    linked = [
        job if at is None else {**job, "parent": at + 1, "parent_queue": jobs[at]["queue"]}
        for job, at in zip(jobs, parents, strict=True)
    ]
    # An array supplies the parents' IDs, because the planner might choose a quadratic join. The
    # WHERE clause is always true, and only makes the calls of add_children run.
    sql = f"""
        WITH added AS MATERIALIZED (
            SELECT {single} AS id, j.ordinality, j.queue, j.parent, j.parent_queue FROM {rows})
        SELECT id FROM added
        WHERE (
            SELECT count(alkstore.add_children(
                b.parent_queue, (ARRAY(SELECT id FROM added ORDER BY ordinality))[b.parent],
                b.queue, b.ids))
            FROM (
                SELECT parent, parent_queue, queue, array_agg(id) AS ids FROM added
                WHERE parent IS NOT NULL GROUP BY parent, parent_queue, queue) b) >= 0
        ORDER BY ordinality"""
    return call_with_jobs(sql, linked, _first_column, postgres.payload_limit)


def _sqlite_tree(jobs: Jobs, parents: Sequence[int | None]) -> Call[list[int]]:
    enqueue_jobs = _sqlite_each(jobs)
    sql = """
        INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
        SELECT value ->> 0, value ->> 1, value ->> 2, value ->> 3 FROM json_each(?)"""

    def script() -> Script[list[int]]:
        ids = yield from enqueue_jobs.as_script()
        links = [
            (jobs[at]["queue"], ids[at], job["queue"], job_id)
            for job, job_id, at in zip(jobs, ids, parents, strict=True)
            if at is not None
        ]
        yield Call(sql, (json.dumps(links),), list)
        return ids

    return enqueue_jobs._replace(script=script)
