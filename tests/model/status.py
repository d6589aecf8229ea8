"""A job's status in the reference model."""

from typing import NamedTuple

from tests.model.history import Record
from tests.model.job import Job

ENDED_STATES = {"done": "succeeded", "cancelled": "cancelled"}  # By the outcome of an attempt.
LOST = "the result is missing: its history was deleted or turned off"


def first_line(error: str | None) -> str | None:
    return error and error.partition("\n")[0]


class Status(NamedTuple):
    """A row of get_status, without the columns of a batch."""

    job_id: int
    queue: str
    state: str
    attempts: int
    created_at: int | None
    run_at: int
    started_at: int | None
    ended_at: int | None
    error: str | None = None
    progress: str | None = None
    result: str | None = None
    result_error: str | None = None

    @classmethod
    def of_job(cls, job: Job, now: int) -> Status:
        is_running = job.state == "processing" and not job.lapsed(now)
        state = "dead" if job.state == "dead" else "running" if is_running else "waiting"
        return cls(
            job.id, job.queue, state, job.attempts, job.created_at, job.run_at, job.claimed_at,
            job.died_at, job.last_error if state == "dead" else job.retry_error, job.progress,
        )  # fmt: skip

    @classmethod
    def of_ending(cls, job: Job, outcome: str, now: int) -> Status:
        """Return the status record of a job that is being acked or cancelled."""
        status = cls.of_job(job, now)._replace(state=ENDED_STATES[outcome], ended_at=now)
        attempt, result, error = job.staged
        if outcome == "done" and attempt == job.attempts:
            return status._replace(result=result, result_error=error)
        return status

    @classmethod
    def of_record(cls, record: Record) -> Status:
        return cls(
            record.job_id, record.queue, ENDED_STATES[record.outcome], record.attempt, None,
            record.run_at, record.claimed_at, record.ended_at,
        )  # fmt: skip
