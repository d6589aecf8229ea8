"""Claims the jobs of one enqueue call, and leaves all others in their queues."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from threading import Lock
from typing import Any, TypeAlias

from ...job import JobHandle, JobRecord
from ...store import Store
from ..execution.dead_jobs import is_notice
from .direct import claim_ignoring_limits

# The jobs that have yet to run: by queue and ID, the length of the chain of tasks that led to each.
# A notice, whose ID is unknown, has the negated ID of its dead job.
Pending: TypeAlias = dict[str, dict[int, int]]

_WORKER_ID = "inline"
_LEASE_S = 86_400  # there are no heartbeats
_PASS_S = 300  # the claim on an older job that is being passed over
_WAIT_S, _POLL_S = 30.0, 0.01  # for a job that another caller holds up

# Keeps threads from passing over each other's jobs at the same time. The wait is limited, because
# the waiting thread may have a database lock that the other one needs.
_turn, _TURN_S = Lock(), 0.2


class Family:
    """The state that an outermost enqueue call shares with the calls inside its tasks."""

    def __init__(self) -> None:
        self.unfinished: set[int] = set()
        # Claims that inner calls have passed over. To release them would take quadratic time.
        self.held: dict[int, JobHandle[Any]] = {}
        self.errors: list[Exception] = []


class OwnJobs:
    """Iterates over claimed jobs. Those that cannot run remain in `pending`."""

    def __init__(self, store: Store, family: Family, may_wait: Callable[[int], bool]) -> None:
        self.pending: Pending = {}
        self._store, self._family, self._may_wait = store, family, may_wait

    def add(self, queue: str, job_id: int, generation: int) -> None:
        self.pending.setdefault(queue, {})[job_id] = generation
        if job_id > 0:
            self._family.unfinished.add(job_id)

    def __iter__(self) -> Iterator[tuple[JobHandle[Any], int]]:
        delayed: list[JobRecord] = []
        progressed_at = time.monotonic()
        while any(self.pending.values()):
            has_run = False
            for queue, wanted in list(self.pending.items()):
                while wanted and (job := self._take_held(wanted) or self._claim(queue, wanted)):
                    yield job, wanted.pop(_key(job, wanted))
                    has_run, progressed_at = True, time.monotonic()
            if has_run:
                continue
            if not delayed:
                records = self._remaining()
                delayed = [each for each in records if each.condition == "delayed"]
                delayed.sort(key=lambda each: (each.run_at, -each.priority, each.id), reverse=True)
            if delayed:
                first = delayed.pop()
                self._store.queue(first.queue).reschedule(first.id, delay_s=0)
            elif time.monotonic() < progressed_at + _WAIT_S and any(map(self._is_held_up, records)):
                time.sleep(_POLL_S)
            else:
                return

    def _take_held(self, wanted: dict[int, int]) -> JobHandle[Any] | None:
        for job_id in list(self._family.held):
            if job_id in wanted:
                job = self._family.held.pop(job_id)
                job._bind(self._store)
                if job.heartbeat(_LEASE_S):  # it may have been cancelled, or rolled back
                    return job
        return None

    def _claim(self, queue: str, wanted: dict[int, int]) -> JobHandle[Any] | None:
        """A claim cannot name its job, so hold the jobs ahead of it for a moment."""
        with ExitStack() as undo:
            if _turn.acquire(timeout=_TURN_S):
                undo.callback(_turn.release)
            while jobs := claim_ignoring_limits(self._store, queue, _WORKER_ID):
                job = jobs[0]
                if _key(job, wanted) in wanted:
                    job.heartbeat(_LEASE_S)
                    return job
                if job.id in self._family.unfinished:
                    job.heartbeat(_LEASE_S)
                    self._family.held[job.id] = job
                else:
                    undo.callback(job.release)
                    job.heartbeat(_PASS_S)  # an expired claim would use an attempt
        return None

    def _remaining(self) -> list[JobRecord]:
        """Read the pending jobs, and forget those that have ended."""
        records = []
        for queue, wanted in list(self.pending.items()):
            for job_id in list(wanted):
                record = self._store.queue(queue).get_job(job_id) if job_id > 0 else None
                if record and record.state != "dead":
                    records.append(record)
                else:
                    del wanted[job_id]
                    self._family.unfinished.discard(job_id)
        return records

    def _is_held_up(self, job: JobRecord) -> bool:
        """True if another inline call is passing over the job, or may have its serial key."""
        if job.condition == "ready":
            return self._store.queue(job.queue).next_due() is not None  # None if paused
        if job.condition == "waiting" and job.serial_key is not None:
            # The other call may have ended since the job was read.
            return self._may_wait(job.id) or self._store.queue(job.queue).get_job(job.id) != job
        return job.condition == "processing" and job.worker_id == _WORKER_ID


def _key(job: JobHandle[Any], wanted: dict[int, int]) -> int:
    return -job.payload["job_id"] if job.id not in wanted and is_notice(job) else job.id
