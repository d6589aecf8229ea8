"""Reads a job's progress and result as JSON text. SQL: get_status."""

from __future__ import annotations

from .views import Row, Views, is_in_queue

REPORTED = ("progress", "result", "result_error")
_COLUMNS = ("job_id", "queue", "state", "attempts", "created_at", "run_at", "ended_at", *REPORTED)


def find_status(views: Views, queue: str | None, job_id: int) -> Row | None:
    """Return the status of a job of a queue or its tenants, or of any queue.

    None if the job is unknown or the role lacks the call. A router needs the job's exact queue.
    """
    if job_id >= 2**63 or not views.can_call("get_status"):
        return None
    source = f"alkstore.status WHERE job_id = {job_id:d}"
    if views.is_postgres:
        route = views.literal(queue) if views.is_router and queue else "NULL"
        if views.is_router and route == "NULL":
            return None
        source = f"alkstore.get_status({route}, {job_id:d}) WHERE state <> 'unknown'"
    _, rows = views._select(_COLUMNS, source)
    return rows[0] if rows and is_in_queue(rows[0]["queue"], queue) else None
