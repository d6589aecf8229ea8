"""A round of the dispatcher: all pending outcomes and the claims of all queues, in one commit.

If that transaction fails, the round is repeated in parts, which attributes the error to the right
job or queue and lets the others proceed.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial
from math import ceil

from ..calls.rounds import ClaimRefused, WorkerLoad
from ..consume.claimed_job import ClaimedJob
from ..consume.claimer import Claimer
from ..consume.claimers import Claimers, Reply
from ..engines.interface import Session
from .completer import Completer
from .in_flight import InFlight
from .outcomes import Outcome, encode
from .shutdown import Shutdown

# Each claim and each batch of acks has a fixed cost, equal to that of about ten jobs. While jobs
# are short enough to be prefetched, queues with a backlog therefore take turns at claims of at
# least this size, instead of all getting a few jobs in every round.
_MIN_BATCH = 32
_MAX_CHAIN_S = 0.1  # after this long, the dispatcher attends to time limits and polls


class Rounds:
    """Runs the dispatcher's rounds. It adds claimed jobs to `in_flight`, and calls `on_claimed`."""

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

    def run(self, session: Session, due: Sequence[Claimer], capacity: int) -> None:
        """Send the pending outcomes, and claim up to `capacity` jobs from the queues in `due`."""
        due = self._claimers.poll(session, due, will_write=self._completer.has_pending())
        if not due:
            if self._completer.due_in_s() == 0:  # the next poll may be due already
                self._completer.flush(session)
            return
        shares = _divide(capacity, due, is_prefetching=capacity > self._in_flight.free_handlers())
        if self._completer.is_router:
            # A router cannot roll back. If one shard failed, the jobs claimed from another would be
            # lost until their claims expire, so each statement concerns only one queue.
            shares = {due[0]: shares[due[0]]}
        batch = self._completer.pending_batch(due[0].queue)
        if not batch:
            self._completer.flush(session)
        if batch or len(shares) > 1:
            load = self._in_flight.load(excluding=(outcome.claimed for outcome in batch))
            if self._commit(session, shares, load, batch):
                self._chain(session)
                return
        self._claim_separately(session, list(shares), sum(shares.values()))

    def _commit(
        self, session: Session, shares: dict[Claimer, int], load: WorkerLoad, batch: list[Outcome]
    ) -> bool:
        """Run one round, and leave its jobs undelivered. If it fails, send only the outcomes."""
        deliver = partial(self._deliver_during_round, session)
        try:
            reply = self._claimers.request(session, shares, load, encode(batch), meanwhile=deliver)
        except Exception as error:
            deliver()
            self._completer.mark_failed(batch, error)
            self._completer.flush(session, separately=True)
            return False
        deliver()  # in case the engine has not called it
        self._completer.mark_sent(batch)
        self._undelivered = reply
        return True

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
            due, batch = self._claimers.due(), self._completer.pending_batch()
            has_backlog = any(claimer.has_backlog for claimer in due)
            if not has_backlog or any(claimer.is_limited or claimer.empty_claim for claimer in due):
                break
            if self._completer.is_router or (not batch and self._completer.has_pending()):
                break  # the outcomes need calls of their own
            shares = _divide(reply.jobs, due, is_prefetching=True)
            self._commit(session, shares, WorkerLoad(free=0, others=True), batch)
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
            self._add(self._claimers.jobs(reply), waited_s)

    def _add(self, claims: list[ClaimedJob], waited_s: float | None = None) -> None:
        self._in_flight.add(claims, waited_s)
        self._on_claimed(claims)

    def _claim_separately(self, session: Session, due: Sequence[Claimer], capacity: int) -> None:
        for position, claimer in enumerate(due):
            if capacity <= 0:
                return
            share = ceil(capacity / (len(due) - position))
            try:
                claims = self._claimers.claim(session, claimer, share, self._in_flight.load())
            except ClaimRefused:
                self._in_flight.claim_refused(share)
                return
            self._add(claims)
            must_run_alone = bool(claims) and claims[0].job.alone
            capacity = 0 if must_run_alone or self._in_flight.is_full() else capacity - len(claims)


def _divide(capacity: int, due: Sequence[Claimer], is_prefetching: bool) -> dict[Claimer, int]:
    """Divide the capacity among the first queues. The others come first in the next round."""
    shares: dict[Claimer, int] = {}
    for claimer in due:
        if capacity <= 0:
            break
        shares[claimer] = min(_MIN_BATCH if is_prefetching and claimer.has_backlog else 1, capacity)
        capacity -= shares[claimer]
    takers = [claimer for claimer in shares if is_prefetching and claimer.has_backlog] or [*shares]
    for position, claimer in enumerate(takers):
        extra = ceil(capacity / (len(takers) - position))
        shares[claimer] += extra
        capacity -= extra
    return shares
