"""The history of attempts and the notices of dead jobs in the reference model."""

import json
import re
from typing import NamedTuple

from tests.model.job import Job

# Matches the start of a notice's payload, up to the ID of the dead job.
NOTICE = re.compile(r'\{"queue":"[^"]*","job_id":(\d+)')
# Matches each child in the error of a parent, which quotes the error of a nested parent.
FAILED_CHILD = re.compile(r"(?<=job )\d+(?= is (?:dead|cancelled))")


class Record(NamedTuple):
    """A row of the view job_history."""

    job_id: int
    queue: str
    attempt: int
    outcome: str
    error: str | None
    worker_id: str | None
    run_at: int
    claimed_at: int | None
    ended_at: int
    payload: str | None

    @classmethod
    def of(cls, job: Job, outcome: str, error: str | None, now: int) -> Record:
        """Describe the job's current claim, which a call with this outcome ends."""
        assert job.claim_expires_at is not None
        assert job.claimed_at is not None
        ended_at = min(now, max(job.claim_expires_at, job.claimed_at))
        return cls(
            job.id, job.queue, job.attempts, "lapsed" if job.lapsed(now) else outcome, error,
            job.worker_id, job.run_at, job.claimed_at, ended_at,
            job.payload if outcome in ("done", "cancelled") else None,
        )  # fmt: skip


def notice_payload(job: Job) -> str:
    notice = {
        "queue": job.queue, "job_id": job.id, "last_error": job.last_error, "died_at": job.died_at,
    }  # fmt: skip
    return json.dumps(notice, separators=(",", ":"), ensure_ascii=False)
