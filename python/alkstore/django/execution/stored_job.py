"""Reads all that the database knows about a job. SQL: get_status, get_job and get_history."""

from datetime import datetime
from typing import Any, NamedTuple

from ..._calls.status import Status
from ...job import JobRecord
from ...results import Attempt
from .. import store

_MAX_READS = 5  # a job that keeps snoozing may never stand still


class StoredJob(NamedTuple):
    status: Status[Any]
    record: JobRecord | None  # None once the job has been acked or cancelled
    history: list[Attempt]

    @property
    def payload(self) -> Any:
        """None if the job was cancelled while it was waiting."""
        if self.record:
            return self.record.payload
        return self.history[-1].payload if self.history else None

    @property
    def enqueued_at(self) -> datetime | None:
        # ReturnValue makes the status keep created_at unless it equals run_at.
        times = (each.run_at for each in self.history)
        return self.status.created_at or min(times, default=self.status.run_at)

    @property
    def claims(self) -> list[tuple[str, datetime]]:
        """The worker and start of each known attempt, including one that is running."""
        claims = {each.attempt: (each.worker_id, each.claimed_at) for each in self.history}
        if (job := self.record) and job.worker_id and job.claimed_at:
            claims[job.attempts] = job.worker_id, job.claimed_at
        return list(claims.values())

    @property
    def worker_ids(self) -> list[str]:
        """One item for each attempt. It is empty if the attempt is missing from the history."""
        known = [worker_id for worker_id, _ in self.claims]
        counted = self.record.attempts - self.record.released if self.record else 0
        return [""] * (counted - len(known)) + known


def read_status(queue: str | None, job_id: int) -> Status[Any]:
    status: Status[Any] = store._execute(lambda: store._calls.get_statuses([(queue, job_id)]))[0]
    return status


def read_job(status: Status[Any]) -> StoredJob | None:
    """Complete a status. Each statement has its own snapshot, so read again after a change."""
    for _ in range(_MAX_READS):
        if status.queue is None:
            return None
        queue, job_id = store.queue(status.queue), status.job_id
        history = queue.get_history(job_id)
        if status.state in ("succeeded", "cancelled"):
            return StoredJob(status, None, history)
        job = queue.get_job(job_id)
        found = StoredJob(status, job, history)
        seen = status.attempts, status.started_at, status.ended_at
        if job and (job.attempts, job.claimed_at, job.died_at) == seen:
            break
        status = read_status(status.queue, job_id)
    return found
