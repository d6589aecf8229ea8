"""A round of the dispatcher: all pending outcomes and the claims of all queues, in one commit.

If that transaction fails, the round is repeated in parts, which attributes the error to the right
job or queue and lets the others proceed.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from math import ceil

from ..calls.rounds import ClaimRefused
from ..consume.claimed_job import ClaimedJob
from ..consume.claimer import Claimer
from ..consume.claimers import Claimers
from ..engines.interface import Session
from .completer import Completer
from .in_flight import InFlight
from .outcomes import encode

# Each claim and each batch of acks has a fixed cost, equal to that of about ten jobs. While jobs
# are short enough to be prefetched, queues with a backlog therefore take turns at claims of at
# least this size, instead of all getting a few jobs in every round.
_MIN_BATCH = 32


class Rounds:
    """Runs the dispatcher's rounds. It adds the claimed jobs to `in_flight`."""

    def __init__(
        self, claimers: Claimers, in_flight: InFlight, completer: Completer, is_router: bool
    ) -> None:
        self._claimers = claimers
        self._in_flight = in_flight
        self._completer = completer
        self._is_router = is_router

    def run(
        self, session: Session, due: Sequence[Claimer], capacity: int
    ) -> Iterator[list[ClaimedJob]]:
        """Claim up to `capacity` jobs from the queues in `due`. Yield the jobs of each commit."""
        due = self._claimers.poll(session, due, will_write=self._completer.has_pending())
        if not due:
            return
        shares = _divide(capacity, due, is_prefetching=capacity > self._in_flight.free_handlers())
        if self._is_router:
            # A router cannot roll back. If one shard failed, the jobs claimed from another would be
            # lost until their claims expire, so each statement concerns only one queue.
            shares = {due[0]: shares[due[0]]}
        batch = self._completer.pending_batch(due[0].queue)
        if not batch:
            self._completer.flush(session)
        if batch or len(shares) > 1:
            load = self._in_flight.load(excluding=(outcome.claimed for outcome in batch))
            started_at = time.monotonic()
            try:
                claims = self._claimers.claim(session, shares, load, encode(batch))
            except Exception as error:
                self._completer.mark_failed(batch, error)
                self._completer.flush(session, separately=True)
            else:
                self._completer.mark_sent(batch)
                self._add(session, claims, started_at)
                yield claims
                return
        yield from self._claim_separately(session, list(shares), sum(shares.values()))

    def _claim_separately(
        self, session: Session, due: Sequence[Claimer], capacity: int
    ) -> Iterator[list[ClaimedJob]]:
        for position, claimer in enumerate(due):
            if capacity <= 0:
                return
            share = ceil(capacity / (len(due) - position))
            started_at = time.monotonic()
            try:
                claims = self._claimers.claim(session, {claimer: share}, self._in_flight.load())
            except ClaimRefused:
                self._in_flight.claim_refused(share)
                return
            self._add(session, claims, started_at)
            must_run_alone = bool(claims) and claims[0].job.alone
            capacity = 0 if must_run_alone or self._in_flight.is_full() else capacity - len(claims)
            yield claims

    def _add(self, session: Session, claims: list[ClaimedJob], started_at: float) -> None:
        # SQLite runs in this process, so handlers gain nothing by working during a claim.
        waited_s = 0.0 if session.calls.SINGLE_WRITER else time.monotonic() - started_at
        self._in_flight.add(claims, waited_s)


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
