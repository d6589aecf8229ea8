"""Sends the outcomes of jobs to the database in batches, and sends them again after an error."""

from __future__ import annotations

import logging
import threading
import time
from collections import defaultdict
from math import inf
from operator import attrgetter

from ..calls.rounds import Claim, ClaimRefused, Round
from ..consume.claimed_job import ClaimedJob
from ..engines.interface import Session
from ..engines.log_throttle import LogThrottle
from ..errors import Busy, StoreClosed, Unavailable
from .outcomes import Outcome, encode

log = logging.getLogger("alkstore")

_BATCH_WINDOW_S = 0.003  # how long an outcome waits for others, or for a claim to share a commit
_RESEND_INTERVAL_S = 0.5
_FINAL_FLUSH_TIMEOUT_S = 5.0  # how long the last flush keeps trying other batches after an error
_DEADLINE_MARGIN_S = 2.0  # a claim may stay valid in the database this long after our deadline

_resend_at = attrgetter("resend_at")


class Completer:
    """A buffer of outcomes. Any thread may add to it, and the dispatcher sends them.

    The completer has no thread or connection of its own, so that the dispatcher can put outcomes
    and claims in one transaction.
    """

    def __init__(self, log_throttled: LogThrottle, is_router: bool = False) -> None:
        self.is_router = is_router
        self._log_throttled = log_throttled
        self._lock = threading.Lock()  # guards the attributes below
        self._pending: list[Outcome] = []
        self._sending: list[Outcome] = []
        self._due_at = inf

    def add(self, outcome: Outcome) -> bool:
        """Buffer an outcome. Return True if it starts a new batch, so a flush is due earlier."""
        outcome.claimed.record_outcome(outcome.call)
        with self._lock:
            self._pending.append(outcome)
            due_at = time.monotonic() + _BATCH_WINDOW_S
            starts_batch = due_at < self._due_at
            if starts_batch:
                self._due_at = due_at
            return starts_batch

    def due_in_s(self) -> float:
        """Return the seconds until the next flush is due, or infinity if nothing is pending."""
        return max(0.0, self._due_at - time.monotonic())

    def claims(self) -> list[ClaimedJob]:
        """Return the jobs whose outcome has not reached the database yet."""
        with self._lock:
            return [outcome.claimed for outcome in self._pending + self._sending]

    def has_pending(self) -> bool:
        return bool(self._pending)

    def pending_batch(self, queue: str | None = None) -> list[Outcome]:
        """Return the pending outcomes if they can all go in one round, else none.

        An outcome that is being sent again could make the round fail. A router cannot roll a failed
        round back, so it only takes ordinary acks for the `queue` that the round claims from.
        Follow with mark_sent(), or with mark_failed() and flush().
        """
        with self._lock:
            batch = list(self._pending)
        if any(map(_resend_at, batch)):
            return []
        if self.is_router and not all(
            each.call == "ack" and each.claimed.job.queue == queue and not each.may_be_rejected()
            for each in batch
        ):
            return []
        return batch

    def mark_sent(self, batch: list[Outcome]) -> None:
        """Remove the result of pending_batch(), which has committed."""
        if not batch:
            return
        with self._lock:
            self._pending = self._pending[len(batch) :]
            self._due_at = time.monotonic() + _BATCH_WINDOW_S if self._pending else inf

    def mark_failed(self, batch: list[Outcome], error: Exception) -> None:
        """Record that the round with the result of pending_batch() has raised `error`."""
        # It may have committed anyway: the reply may have been lost, or a router has refused it.
        if isinstance(error, Unavailable) or (self.is_router and isinstance(error, ClaimRefused)):
            for outcome in batch:
                outcome.maybe_sent = True

    def flush(self, session: Session, *, final: bool = False, separately: bool = False) -> None:
        """Send the outcomes that are due, in one commit if possible, and otherwise call by call.

        A `final` flush sends all, and keeps none for later. `separately` skips the single commit.
        """
        if not (separately or final) and self._send_in_one_round(session):
            return
        started_at = time.monotonic()
        with self._lock:
            self._pending.sort(key=_resend_at)
            self._sending = [o for o in self._pending if final or o.resend_at <= started_at]
            self._pending = self._pending[len(self._sending) :]
            self._due_at = min([o.resend_at for o in self._pending], default=inf)
        # After an error, each further batch may wait for a timeout. Limit the total time.
        give_up_at = started_at + (_FINAL_FLUSH_TIMEOUT_S if final else _RESEND_INTERVAL_S)
        has_failed = False
        for batch in _batches(self._sending):
            is_out_of_time = has_failed and time.monotonic() > give_up_at
            if is_out_of_time and not final:
                self._requeue(batch)  # the next flush sends these before the ones that failed
                continue
            results, maybe_sent = ({}, False) if is_out_of_time else self._send(session, batch)
            has_failed = has_failed or len(results) < len(batch)
            for outcome in batch:
                outcome.maybe_sent |= maybe_sent
                self._handle_result(outcome, results.get(outcome.claimed.key), final)
        with self._lock:
            self._sending = []

    def _send_in_one_round(self, session: Session) -> bool:
        batch = self.pending_batch()
        if len(_batches(batch)) < 2:  # a single call needs no round, and reports on each job
            return False
        try:
            session.run_round(Round(encode(batch), {}))
        except StoreClosed:
            raise
        except Exception as error:
            self.mark_failed(batch, error)
            return False
        self.mark_sent(batch)
        return True

    def _send(self, session: Session, batch: list[Outcome]) -> tuple[dict[Claim, bool], bool]:
        """Return the result for each claim, and whether calls without one may have committed."""
        outcome, queue = batch[0], batch[0].claimed.job.queue
        try:
            if not outcome.has_arguments:
                keys = [each.claimed.key for each in batch]
                results = session.calls.update_claims(session.execute, outcome.call, queue, keys)
                return results, False
            return {outcome.claimed.key: session.execute(outcome.own_call())}, False
        except StoreClosed:
            raise
        except Exception as error:
            if not isinstance(error, Busy | Unavailable):
                if len(batch) > 1:
                    return self._send_separately(session, batch)
                outcome.claimed.lost = True  # the error may be permanent, so let the claim expire
            self._log_throttled(
                "queue %r: %s failed: %s; sending it again", queue, outcome.call, error
            )
            return {}, isinstance(error, Unavailable)

    def _send_separately(
        self, session: Session, batch: list[Outcome]
    ) -> tuple[dict[Claim, bool], bool]:
        """Send each outcome on its own, in case only one of them causes the error."""
        sent = [self._send(session, [outcome]) for outcome in batch]
        results = {claim: result for some, _ in sent for claim, result in some.items()}
        return results, any(maybe_sent for _, maybe_sent in sent)

    def _requeue(self, outcomes: list[Outcome]) -> None:
        with self._lock:
            self._pending += outcomes
            self._due_at = min([self._due_at, *(o.resend_at for o in outcomes)])

    def _handle_result(self, outcome: Outcome, accepted: bool | None, final: bool) -> None:
        """`accepted` is the result of the outcome's call, or None if the call did not succeed."""
        claimed, now = outcome.claimed, time.monotonic()
        if accepted is None and not final and now < claimed.deadline + _DEADLINE_MARGIN_S:
            outcome.resend_at = now + _RESEND_INTERVAL_S
            self._requeue([outcome])
        elif accepted is None:
            log.warning(
                "%s: the %s could not be sent; the job may run again", claimed, outcome.call
            )
        elif not accepted and not outcome.may_be_rejected():
            log.warning(
                "%s: the %s was rejected because the claim expired or the job was cancelled",
                claimed,
                outcome.call,
            )


def _batches(outcomes: list[Outcome]) -> list[list[Outcome]]:
    """Group outcomes into calls: acks by queue, each retry or fail alone, then the releases.

    Finished work goes first, because it would be repeated if the flush ran out of time.
    """
    batched_order = {"ack": 0, "release": 2}
    batches: dict[object, list[Outcome]] = defaultdict(list)
    for outcome in sorted(outcomes, key=lambda o: batched_order.get(o.call, 1)):
        key = (outcome.call, outcome.claimed.job.queue)
        batches[id(outcome) if outcome.has_arguments else key].append(outcome)
    return list(batches.values())
