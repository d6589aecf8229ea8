"""A round of the dispatcher: all pending outcomes and the claims of all queues, in one commit.

If that transaction fails, the outcomes and each queue's claims get rounds of their own, which
attributes the error to the right job or queue and lets the others proceed.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial
from math import ceil, inf

from ..consume.claimed_job import ClaimedJob
from ..consume.claimers import Claimer, Claimers, Reply
from ..engines.backoff import is_permanent
from ..engines.interface import Session
from .completer import Completer
from .in_flight import InFlight
from .outcomes import encode
from .shutdown import Shutdown

# Each claim and each batch of acks has a fixed cost, equal to that of about twenty jobs. While jobs
# are short enough to be prefetched, queues with a backlog therefore take turns at claims of at
# least this size, instead of all getting a few jobs in every round.
_MIN_BATCH = 55
_MAX_CHAIN_S = 0.1  # after this long, the dispatcher attends to time limits and polls
_ALONE_WAIT_S = 10.0  # how long to wait for other jobs to finish before running an `alone` job
_ALONE_CHECK_S = 0.25  # how often to check meanwhile whether another worker has taken that job


class Rounds:
    """Runs the dispatcher's rounds. It adds claimed jobs to `in_flight`, and calls `on_claimed`.

    A job that may be a poison job is flagged `alone`, and only an idle worker can claim it. While
    claims stop at one, the worker claims from no other queue, so that its other jobs can finish.
    """

    def __init__(
        self,
        claimers: Claimers,
        in_flight: InFlight,
        completer: Completer,
        shutdown: Shutdown,
        on_claimed: Callable[[list[ClaimedJob]], None],
    ) -> None:
        self._claimers = claimers
        self._in_flight = in_flight
        self._completer = completer
        self._shutdown = shutdown
        self._on_claimed = on_claimed
        self._undelivered: Reply | None = None
        self._delivery_error: Exception | None = None
        self._stragglers: set[ClaimedJob] = set()  # still in flight after _ALONE_WAIT_S
        self.paused: set[str] = set()  # queues whose jobs an executor cannot start for now

    def due(self) -> list[Claimer]:
        """Return the queues that need a claim or a poll, except for paused ones."""
        due = self._claimers.due()
        return [each for each in due if each.queue not in self.paused] if self.paused else due

    def run(self, session: Session, due: Sequence[Claimer], capacity: int) -> float:
        """Send the pending outcomes, and claim up to `capacity` jobs from the queues in `due`.

        Return the seconds until another round is worthwhile, unless a job finishes first.
        """
        if self._completer.must_flush():
            self._completer.flush(session)
        idle = False
        if blocked := next((claimer for claimer in due if claimer.alone_since < inf), None):
            due, idle = [blocked], self._is_idle(blocked.alone_since)
            if not idle and (wait_s := blocked.served_at + _ALONE_CHECK_S - time.monotonic()) > 0:
                return wait_s
        due = self._claimers.poll(session, due, will_write=self._completer.has_pending())
        if due and not due[0].is_suspect:
            self._commit(session, [each for each in due if not each.is_suspect], capacity, idle)
            self._chain(session)
        elif due:
            if self._completer.has_pending():
                self._completer.flush(session)
            self._commit(session, due[:1], ceil(capacity / len(due)), idle, with_outcomes=False)
            self._deliver(session)
        elif self._completer.due_in_s() == 0:  # the next poll may be due already
            self._completer.flush(session)
        return 0.0

    def _is_idle(self, waiting_since: float) -> bool:
        claims = self._in_flight.claims()
        if time.monotonic() >= waiting_since + _ALONE_WAIT_S:
            self._stragglers = claims  # or one long job would block the queue indefinitely
        self._stragglers &= claims
        return claims == self._stragglers

    def _commit(
        self,
        session: Session,
        due: Sequence[Claimer],
        wanted: int,
        idle: bool = False,
        with_outcomes: bool = True,
    ) -> None:
        """Run one round, and leave its jobs undelivered."""
        free = 0 if self._undelivered else self._in_flight.free_handlers()
        shares = _divide(wanted, free, due)
        batch = self._completer.take() if with_outcomes else []
        deliver = partial(self._deliver_during_round, session)
        try:
            reply = self._claimers.request(session, shares, encode(batch), idle, deliver)
        except Exception as error:
            deliver()
            self._completer.failed(batch, error)
            if is_permanent(error) and not batch and len(shares) == 1:
                raise
        else:
            deliver()  # in case the engine has not called it
            self._completer.sent(batch, reply.unsettled)
            self._undelivered = reply

    def _chain(self, session: Session) -> None:
        """Deliver the last round's jobs. If they are very short, send further rounds first.

        The server then works on the next round while this thread prepares the jobs and the handlers
        run them. Otherwise it would be idle for a quarter of the time.
        """
        ends_at = time.monotonic() + _MAX_CHAIN_S
        while (
            (reply := self._undelivered)
            and self._in_flight.finishes_during_claim(reply.jobs, reply.payload_bytes)
            and time.monotonic() < ends_at
            and not (self._shutdown.is_requested() or self._delivery_error)
        ):
            due, now = self.due(), time.monotonic()
            if not any(claimer.has_backlog for claimer in due) or any(
                each.needs_handler(now) or each.empty_claim_at or each.stopped_by or each.is_suspect
                for each in due
            ):
                break
            self._commit(session, due, reply.jobs)
        self._deliver(session)
        if self._delivery_error:
            raise self._delivery_error

    def _deliver_during_round(self, session: Session) -> None:
        """Keep an error for later, so that the round's reply is read and its jobs are released."""
        try:
            self._deliver(session)
        except Exception as error:
            self._delivery_error = error

    def _deliver(self, session: Session) -> None:
        reply, self._undelivered = self._undelivered, None
        if reply is not None:
            # SQLite runs in this process, so handlers gain nothing by working during a claim.
            waited_s = 0.0 if session.calls.SINGLE_WRITER else reply.took_s
            claims = self._claimers.jobs(reply)
            self._in_flight.add(claims, waited_s)
            self._on_claimed(claims)


def _divide(wanted: int, free: int, due: Sequence[Claimer]) -> dict[Claimer, tuple[int, int]]:
    """Divide the wanted jobs and the free handlers among the first queues, as `n` and `capacity`.

    The other queues come first in the next round.
    """
    is_prefetching = wanted > free
    shares: dict[Claimer, int] = {}
    for claimer in due:
        if wanted <= 0:
            break
        shares[claimer] = min(_MIN_BATCH if is_prefetching and claimer.has_backlog else 1, wanted)
        wanted -= shares[claimer]
    takers = [claimer for claimer in shares if is_prefetching and claimer.has_backlog] or [*shares]
    for position, claimer in enumerate(takers):
        extra = ceil(wanted / (len(takers) - position))
        shares[claimer] += extra
        wanted -= extra
    divided = {}
    for position, (claimer, n) in enumerate(shares.items()):
        capacity = min(n, ceil(free / (len(shares) - position))) if is_prefetching else n
        divided[claimer] = (n, capacity)
        free -= capacity
    return divided
