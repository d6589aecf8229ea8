"""Looks up an idempotency key, which can outlast its job. SQL: idempotency_keys."""

from typing import NamedTuple

from ..views import Row, Views
from .job_filter import JobFilter
from .job_status import find_status

_MAX_DESCRIBED = 20


class KeyUses(NamedTuple):
    """The jobs of one key. Each queue and each tenant can have one."""

    jobs: list[Row]
    has_more: bool


def find_keys(views: Views, filter: JobFilter, *, after: int = 0, limit: int = 2**62) -> list[Row]:
    """Return the `job_id` and `queue` of the filter's key in its queues and tenant, by job ID."""
    sql = f"""
        SELECT job_id, queue FROM (
          SELECT job_id, full_queue AS queue FROM alkstore.idempotency_keys
          WHERE idempotency_key = {views.literal(filter.idempotency_key or "")}) uses
        WHERE {views.in_queue(filter.queue)} AND {views.of_tenant(filter.tenant)}
          AND job_id > {after:d}
        ORDER BY job_id LIMIT {limit:d}"""
    return [{"job_id": job_id, "queue": queue} for job_id, queue in views.rows(sql, ())]


def describe_key(views: Views, filter: JobFilter) -> KeyUses:
    """Add `has_ended` and `state` to the first rows of `find_keys`.

    A dead job has not ended. `state` is None for a job that has ended without a record.
    """
    with views.snapshot():
        found = find_keys(views, filter, limit=_MAX_DESCRIBED + 1)
        jobs = found[:_MAX_DESCRIBED]
        stored = views.jobs([job["job_id"] for job in jobs], "TRUE", whole=False)
        conditions = {job["job_id"]: job["condition"] for job in stored}
        for job in jobs:
            job["state"] = conditions.get(job["job_id"])
            job["has_ended"] = job["state"] is None
            if job["has_ended"] and (status := find_status(views, job["queue"], job["job_id"])):
                job["state"] = status["state"]
    return KeyUses(jobs, len(found) > len(jobs))
