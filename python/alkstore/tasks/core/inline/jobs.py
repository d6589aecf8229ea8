"""Claims the jobs of one enqueue call, and leaves all others in their queues."""

import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from functools import partial
from heapq import heappop, heappush
from typing import Any

from ....job import JobHandle, JobRecord
from ....store import Store
from .direct import claim_ignoring_limits

# The jobs that have yet to run: by queue and ID, the length of the chain of tasks that led to each.
type Pending = dict[str, dict[int, int]]

_WORKER_ID = "inline"
_LEASE_S = 86_400  # there are no heartbeats
_WAIT_S, _POLL_S = 30.0, 0.01  # for a job that another caller holds up


class Family:
    """The state that an outermost enqueue call shares with the calls inside its tasks."""

    def __init__(self) -> None:
        self.unfinished: set[int] = set()
        self.errors: list[Exception] = []


class OwnJobs:
    """Iterates over claimed jobs. Those that cannot run remain in `pending`."""

    def __init__(
        self,
        store: Store,
        family: Family,
        may_wait: Callable[[JobRecord], bool],
        on_dead: Callable[[str, int], None],
    ) -> None:
        self.pending: Pending = {}
        self._store, self._family, self._may_wait, self._on_dead = store, family, may_wait, on_dead
        # A pending job moves from `_unread` to `_next`, and to `_blocked` if its claim fails. It is
        # tried again only for a reason, or a large batch would need a quadratic number of calls.
        self._unread: dict[str, list[int]] = defaultdict(list)
        self._next: dict[str, list[Any]] = defaultdict(list)  # heaps in claim order
        self._blocked: dict[tuple[str, str | None], set[int]] = {}  # by queue and serial_key

    def add(self, queue: str, job_id: int, generation: int) -> None:
        """Add a job. A negative ID stands for the notice of that job, if it has died."""
        if job_id < 0:
            notice_id = self._store._execute(partial(self._store._calls.notice_id, queue, -job_id))
            if notice_id is None:
                return
            job_id = notice_id
        self.pending.setdefault(queue, {})[job_id] = generation
        self._family.unfinished.add(job_id)
        self._unread[queue].append(job_id)

    def __iter__(self) -> Iterator[tuple[JobHandle[Any], int]]:
        delayed: list[JobRecord] = []
        progressed_at = time.monotonic()
        while any(self.pending.values()):
            has_run = False
            for queue, wanted in list(self.pending.items()):
                while job := self._claim(queue):
                    yield job, wanted.pop(job.id)
                    has_run, progressed_at = True, time.monotonic()
            if has_run:
                continue
            if not delayed:
                records = self._remaining()
                for record in records:
                    if record.condition in ("ready", "lapsed"):
                        self._unblock(record.queue, record.serial_key, record.id)
                delayed = [each for each in records if each.condition == "delayed"]
                delayed.sort(key=lambda each: (each.run_at, -each.priority, each.id), reverse=True)
            if delayed:
                first = delayed.pop()
                self._store.queue(first.queue).reschedule(first.id, delay_s=0)
                self._unblock(first.queue, first.serial_key, first.id)
            elif time.monotonic() < progressed_at + _WAIT_S and any(map(self._is_held_up, records)):
                time.sleep(_POLL_S)
            else:
                return

    def _claim(self, queue: str) -> JobHandle[Any] | None:
        """Claim the pending job that a worker would take first."""
        heap, unread = self._next[queue], self._unread[queue]
        while unread:
            if record := self._store.queue(queue).get_job(unread.pop()):
                heappush(heap, (-record.priority, record.run_at, record.id, record.serial_key))
        while heap:
            *_, job_id, serial_key = heappop(heap)
            if job_id not in self.pending[queue]:
                continue
            for job in claim_ignoring_limits(self._store, queue, _WORKER_ID, job_id):
                job.heartbeat(_LEASE_S)
                self._unblock_successors(job)
                return job
            self._blocked.setdefault((queue, serial_key), set()).add(job_id)
        return None

    def _unblock_successors(self, job: JobHandle[Any]) -> None:
        """After this job, try its parent and the next job of its serial key again."""
        if job.serial_key is not None and (ids := self._blocked.get((job.queue, job.serial_key))):
            self._unblock(job.queue, job.serial_key, min(ids))
        get_parent = partial(self._store._calls.get_parent, job.queue, job.id)
        if self._blocked and (parent := self._store._execute(get_parent)):
            self._unblock(parent[0], None, parent[1])

    def _unblock(self, queue: str, serial_key: str | None, job_id: int) -> None:
        if job_id in self._blocked.get((queue, serial_key), ()):
            self._blocked[queue, serial_key].remove(job_id)
            self._unread[queue].append(job_id)

    def _remaining(self) -> list[JobRecord]:
        """Read the pending jobs, and forget those that have ended."""
        records = []
        for queue, wanted in list(self.pending.items()):
            for job_id in list(wanted):
                record = self._store.queue(queue).get_job(job_id)
                if record and record.state != "dead":
                    records.append(record)
                else:
                    del wanted[job_id]
                    self._family.unfinished.discard(job_id)
                    if record:  # such as the parent of a dead child
                        self._on_dead(queue, job_id)
        return self._remaining() if sum(map(len, self.pending.values())) > len(records) else records

    def _is_held_up(self, job: JobRecord) -> bool:
        """True if the job is worth another claim, or another call may have its serial key."""
        if job.condition == "ready":
            return self._store.queue(job.queue).next_due() is not None  # None if paused
        if job.condition == "waiting" and job.serial_key is not None:
            # The other call may have ended since the job was read.
            return self._may_wait(job) or self._store.queue(job.queue).get_job(job.id) != job
        return False
