"""Finds the jobs that match a filter, one page at a time."""

from __future__ import annotations

import json
from collections.abc import Generator
from contextlib import closing
from typing import NamedTuple

from ..calls.arguments import at_least, short_repr
from ..errors import InvalidOption
from .job_filter import JobFilter
from .views import Row, Views


class JobPage(NamedTuple):
    now: int
    jobs: list[Row]
    next: str | None  # the cursor of the next page, or None after the last page
    stopped_early: bool  # the time limit ended the search before the page was full


def find_jobs(
    views: Views,
    filter: JobFilter,
    *,
    after: str | None = None,
    limit: int,
    whole: bool = False,
    time_limit_s: float | None,
) -> JobPage:
    """Return up to `limit` matching jobs that follow the cursor `after`."""
    at_least(1, "limit", limit)
    if after is not None and not (after.isascii() and after.isdigit() and len(after) < 19):
        raise InvalidOption(f"invalid_option: {short_repr(after)} is not a cursor of this search")
    jobs: list[Row] = []
    with views.snapshot():
        sql = f"SELECT queue, job_id FROM alkstore.jobs WHERE job_id > {after or 0} ORDER BY job_id"
        with closing(_read(views, [*views.rows(sql, ())])) as found:
            for job in found:
                if _matches(filter, job):
                    if len(jobs) == limit:
                        return JobPage(views.now(), jobs, str(jobs[-1]["job_id"]), False)
                    where = f"job_id = {job['job_id']:d}"
                    [row] = views._jobs(where, "job_id", whole, [job["queue"]], 1)
                    jobs.append(row | {"task": job["task"]})
        return JobPage(views.now(), jobs, None, False)


def _read(views: Views, keys: list[tuple[str, int]]) -> Generator[Row, None, None]:
    for queue, job_id in keys:
        job = views.job(queue, job_id) or {}
        payload = json.loads(job["payload"])
        task = payload.get("task") if isinstance(payload, dict) else None
        yield job | {"task": task if isinstance(task, str) else None}


def _matches(filter: JobFilter, job: Row) -> bool:
    errors = (job["last_error"] or "", job["retry_error"] or "")
    return (
        filter.queue in (None, job["queue"])
        and filter.condition in (None, job["condition"], job["state"] != "dead" and "live")
        and filter.task in (None, job["task"])
        and (filter.key is None or filter.key in (job["unique_key"], job["serial_key"]))
        and filter.job_id in (None, job["job_id"])
        and (filter.payload or "") in job["payload"]
        and any((filter.error or "") in error for error in errors)
    )
