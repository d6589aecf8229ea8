"""Claims jobs from a consumer's queues, and keeps track of which queues are worth a claim."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from math import inf
from operator import attrgetter
from typing import Any, NamedTuple

from ..calls import FETCH_BYTES, Rows, run_script
from ..calls.rounds import NO_OUTCOMES, Outcomes, Round, RoundRolledBack, WorkerLoad
from ..calls.rows import JOB_ID, LIMITED, PAYLOAD, QUEUE
from ..engines.backoff import is_permanent
from ..engines.base_store import BaseStore
from ..engines.interface import Session
from ..engines.wakeup import Wakeup
from ..errors import Unavailable
from .claimed_job import ClaimedJob
from .claimer import Claimer, EmptyClaim
from .handles import to_handles
from .large_payloads import fetch_medium_payloads

# Up to this many queues that may be empty are claimed from at once. More are polled first, so that
# they do not take shares of the round from the queues that have jobs.
_MAX_UNPOLLED = 4


class Reply(NamedTuple):
    """The jobs that a round has claimed, as rows that `Claimers.jobs` converts."""

    rows: Mapping[str, Rows]  # by queue
    jobs: int
    payload_bytes: int
    requested_at: float
    took_s: float


class _Relay(Wakeup):
    """Passes a queue's wake-ups to a function, which tells the consumer which queue it was."""

    def __init__(self, function: Callable[[], None]) -> None:
        self._function = function

    def notify(self) -> None:
        self._function()


class Claimers:
    """The queues of one worker or consume() loop.

    A queue stays due while its claims find jobs. After an empty one, it is due again when a wake-up
    notification arrives, when its `next_due` time comes, or at the next poll of all queues. The
    work of a round does not grow with the number of queues that are not due.
    """

    def __init__(
        self,
        store: BaseStore[Any],
        queues: Iterable[str],
        wakeup: Wakeup,
        worker_id: str,
        poll_s: float,
    ) -> None:
        self.by_queue = {queue: Claimer(queue) for queue in queues}
        self._store = store
        self._engine = store._engine
        self._wakeup = wakeup
        self._worker_id = worker_id
        self._poll_s = poll_s
        self._poll_at = 0.0
        self._due: dict[Claimer, None] = {}  # an ordered set
        self._timers: dict[Claimer, float] = {}  # when a job will be due, or a backoff ends
        self._woken: deque[Claimer] = deque()  # the notifier's thread appends to these two,
        self._rechecks: deque[Claimer] = deque()  # and so do the handlers' threads

    @contextmanager
    def subscribed(self) -> Iterator[Claimers]:
        """Receive the queues' wake-up notifications during the block."""
        with ExitStack() as stack:
            for claimer in self.by_queue.values():
                relay = _Relay(partial(self._on_wake, claimer))
                subscription = self._engine.notifier.subscribe(claimer.queue, relay)
                claimer.subscription = stack.enter_context(subscription)
            yield self

    def recheck(self, queue: str) -> None:
        """Make a claim due without waiting for a notification. Safe in any thread."""
        self._rechecks.append(self.by_queue[queue])

    def due(self) -> list[Claimer]:
        """Return the queues that need a claim or a poll, least recently served first."""
        now = time.monotonic()
        candidates = [self._rechecks.popleft() for _ in range(len(self._rechecks))]
        while self._woken:
            claimer = self._woken.popleft()
            if claimer.subscription.woken:  # otherwise a later claim has covered the wake-up
                candidates.append(claimer)
        if now >= self._poll_at:
            self._poll_at = now + self._poll_s
            candidates += self.by_queue.values()
        if self._timers and min(self._timers.values()) <= now:
            candidates += [claimer for claimer, at in self._timers.items() if at <= now]
        for claimer in candidates:
            if claimer.backoff_until <= now:
                self._due[claimer] = None
                self._timers.pop(claimer, None)
                claimer.empty_claim, claimer.found_empty = None, False
        return sorted(self._due, key=attrgetter("served_at"))

    def due_in_s(self) -> float:
        """Return the seconds until a queue is due, unless a notification arrives first."""
        if self._due or self._woken or self._rechecks:
            return 0.0
        due_at = min(self._poll_at, min(self._timers.values(), default=inf))
        return max(0.0, due_at - time.monotonic())

    def defer(self) -> None:
        """Pass pending notifications to other consumers, because this one has no capacity.

        The claims stay due, and are made as soon as there is capacity.
        """
        for claimer in self._due:
            if claimer.subscription.woken:
                claimer.subscription.hand_off()
                claimer.empty_claim = None  # so that the next poll arms the subscription again

    def poll(self, session: Session, due: Sequence[Claimer], will_write: bool) -> list[Claimer]:
        """Read `next_due` where that is better than a claim. Return the queues that are still due.

        `will_write` says that the round has outcomes to send. Otherwise SQLite polls every queue
        first, because even an empty claim takes the write lock.
        """
        if session.calls.SINGLE_WRITER and not will_write:
            polled = list(due)
        else:
            polled = [claimer for claimer in due if not claimer.expects_jobs]
            if len(polled) <= _MAX_UNPOLLED:
                polled = [claimer for claimer in polled if claimer.empty_claim]
        if polled:
            self._poll(session, polled)
        return [claimer for claimer in due if claimer in self._due]

    def claim(
        self, session: Session, claimer: Claimer, n: int, load: WorkerLoad | None = None
    ) -> list[ClaimedJob]:
        """Claim up to `n` jobs from one queue. Large payloads are left out, for `fetch_payload`.

        A transient error is logged, starts a backoff and returns no jobs.

        Raises:
            ClaimRefused: A claimed job does not fit `load`.
        """
        try:
            return self.jobs(self.request(session, {claimer: n}, load))
        except Exception as error:
            if isinstance(error, RoundRolledBack) or is_permanent(error):
                raise
            self._back_off([claimer], error)
            return []

    def request(
        self,
        session: Session,
        shares: Mapping[Claimer, int],
        load: WorkerLoad | None = None,
        outcomes: Outcomes = NO_OUTCOMES,
        meanwhile: Callable[[], None] | None = None,
    ) -> Reply:
        """Send `outcomes` and claim up to each queue's share, in one transaction.

        Every error is raised, so that the caller can find its cause with smaller rounds.
        """
        wanted = {claimer.queue: min(n, claimer.max_batch) for claimer, n in shares.items()}
        for claimer in shares:
            claimer.subscription.arm()
        requested_at = time.monotonic()
        try:
            rows = session.run_round(Round(outcomes, wanted, self._worker_id, load, meanwhile))
        except Exception as error:
            # The worker may be full before it gets to these queues again.
            if isinstance(error, RoundRolledBack) or outcomes or len(shares) > 1:
                for claimer in shares:
                    claimer.subscription.hand_off()
            raise
        took_s = time.monotonic() - requested_at
        by_queue: dict[str, list[Sequence[Any]]] = {claimer.queue: [] for claimer in shares}
        for row in _with_medium_payloads(session, rows):
            by_queue[row[QUEUE]].append(row)
        # A payload that is still missing exceeds its share, so assume twice the share.
        missing_bytes, payload_bytes = 2 * FETCH_BYTES // sum(wanted.values()), 0
        for claimer in shares:
            claimer.served_at = time.monotonic()
            if found := by_queue[claimer.queue]:
                sizes = [len(row[PAYLOAD]) or missing_bytes for row in found]
                claimer.record_jobs(wanted[claimer.queue], sizes, bool(found[0][LIMITED]))
                payload_bytes += sum(sizes)
            else:
                claimer.record_no_jobs(EmptyClaim(requested_at, took_s))
            claimer.subscription.report_claim(found_jobs=bool(found))
        return Reply(by_queue, len(rows), payload_bytes, requested_at, took_s)

    def jobs(self, reply: Reply) -> list[ClaimedJob]:
        """Convert the rows of a reply. This does not use the database."""
        claims: list[ClaimedJob] = []
        for queue, rows in reply.rows.items():
            claimer = self.by_queue[queue]
            try:
                jobs = to_handles(rows, self._store)
            except Exception as error:  # a damaged row; the claims of this queue will expire
                self._back_off([claimer], error)
            else:
                claims += [ClaimedJob(job, reply.requested_at, claimer.activity) for job in jobs]
        return claims

    def _on_wake(self, claimer: Claimer) -> None:
        self._woken.append(claimer)
        self._wakeup.notify()

    def _poll(self, session: Session, claimers: list[Claimer]) -> None:
        for claimer in claimers:
            if not claimer.empty_claim:  # that claim armed it, and a wake-up since then must count
                claimer.subscription.arm()
        try:
            due_s = session.execute(session.calls.due_in_s([each.queue for each in claimers]))
        except Exception as error:
            if is_permanent(error):
                raise
            is_outage = isinstance(error, Unavailable) and not self._engine.is_router
            if is_outage or len(claimers) == 1:
                self._back_off(claimers, error)
            else:  # some of the queues may not be affected
                self._poll(session, claimers[: len(claimers) // 2])
                self._poll(session, claimers[len(claimers) // 2 :])
            return
        now = time.monotonic()
        for claimer in claimers:
            is_reported = claimer.empty_claim is not None
            wait_s = claimer.record_poll(due_s.get(claimer.queue), now)
            if wait_s is None or wait_s > 0:
                del self._due[claimer]
                if wait_s is not None:
                    self._timers[claimer] = now + wait_s
                if not is_reported:
                    claimer.subscription.report_claim(found_jobs=False)
            else:  # defer() must wake another consumer if this one has no capacity for the job
                claimer.subscription.woken = True

    def _back_off(self, claimers: Iterable[Claimer], error: Exception) -> None:
        now = time.monotonic()
        for claimer in claimers:
            delay_s = claimer.record_failure(now)
            self._due.pop(claimer, None)
            self._timers[claimer] = claimer.backoff_until
            self._engine.log_throttled(
                "queue %r: claim failed: %s; trying again in %.1f s", claimer.queue, error, delay_s
            )


def _with_medium_payloads(session: Session, rows: Rows) -> Rows:
    missing = [row[JOB_ID] for row in rows if not row[PAYLOAD]]
    if not missing:
        return rows
    texts = run_script(fetch_medium_payloads(session.calls, missing, len(rows)), session.execute)
    return [
        [*row[:PAYLOAD], texts.get(row[JOB_ID], row[PAYLOAD]), *row[PAYLOAD + 1 :]] for row in rows
    ]
