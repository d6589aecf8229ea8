"""Finds the cancelled jobs whose handlers still hold a serial key. SQL: _jobs_by_stand_in."""

from collections.abc import Iterable

from ..views import Row, Views

_COLUMNS = ("queue", "job_id", "serial_key", "worker_id", "claim_expires_at")


def read_stand_ins(views: Views, where: str = "TRUE") -> list[Row]:
    """Return the removed jobs whose workers have yet to report that the handler has stopped."""
    return views._select(_COLUMNS, f"alkstore._jobs_by_stand_in WHERE {where}")[1]


def add_stand_ins(views: Views, jobs: Iterable[Row]) -> None:
    """Add `stand_in` to each row of `Views.jobs` that waits for a removed job of its key."""
    waiting = [job for job in jobs if job["condition"] == "waiting" and job["serial_key"]]
    if waiting:
        by_key = {(row["queue"], row["serial_key"]): row for row in read_stand_ins(views)}
        for job in waiting:
            job["stand_in"] = by_key.get((job["queue"], job["serial_key"]))
