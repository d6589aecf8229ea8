"""What a worker sends to the database in one round: the outcomes of jobs, and new claims."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple, TypeAlias

Claim: TypeAlias = tuple[int, int]  # (job_id, attempt)


class RoundRolledBack(Exception):
    """`run_round` was rolled back, with all of its outcomes, because one of them was rejected."""


class ClaimRefused(RoundRolledBack):
    """`run_round` was rolled back because a claimed job did not fit the `WorkerLoad`."""


class WorkerLoad(NamedTuple):
    """How busy a worker is when it claims, which limits the jobs that it can accept.

    If a round returns more jobs than there are idle handlers, some of them have to wait. Such a
    round must not include a job that has only one attempt, one with a `serial_key`, which would
    delay the other jobs of its key, or one that counts toward its queue's limit. A job that must
    run alone is refused while the worker has other jobs, or if the round returns any.
    """

    free: int  # the number of idle handlers
    others: bool  # True if the worker has jobs in flight


class Settlement(NamedTuple):
    """One call that ends a claim."""

    call: str  # "ack", "retry", "fail" or "release"
    queue: str
    job_id: int
    attempt: int
    error: str | None
    delay_s: int | None
    is_required: bool  # whether its rejection rolls the round back


class Outcomes(NamedTuple):
    """The outcomes of a round. Ordinary acks are kept apart, because they have a faster call."""

    acks: Mapping[str, Sequence[Claim]]  # by queue; a rejection rolls the round back
    others: Sequence[Settlement]

    def __bool__(self) -> bool:
        return bool(self.acks or self.others)


NO_OUTCOMES = Outcomes({}, ())


class Round(NamedTuple):
    """The work of one transaction. The outcomes go first, because they can unblock jobs."""

    outcomes: Outcomes
    wanted: Mapping[str, int]  # how many jobs to claim from each queue
    worker_id: str = ""
    load: WorkerLoad | None = None
    meanwhile: Callable[[], None] | None = None  # see `Call`; only PostgreSQL calls it
