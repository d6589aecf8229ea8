"""Claims jobs from one queue, and decides when the next claim is worth making."""

from __future__ import annotations

import logging
import time
from collections.abc import Sequence
from typing import Any

from ..calls import FETCH_BYTES, Claim, ClaimRolledBack, Execute, WorkerLoad, run_script
from ..engines.backoff import Backoff, is_permanent
from ..engines.base_store import BaseStore
from ..engines.interface import Session
from ..engines.notifier import Subscription
from ..job import JobHandle
from .activity import QueueActivity
from .claimed_job import ClaimedJob
from .large_payloads import fetch_medium_payloads

log = logging.getLogger("alkstore")

_UNLIMITED = 2**31
_LIMIT_WAIT_S = 0.25  # how long PostgreSQL lets a claim on a limited queue wait for its turn


class Claimer:
    """The claim state of one queue, for one worker or consume() loop.

    A claim is due immediately after one that found jobs. After an empty one, the next is due when
    a wake-up notification arrives, when the queue's `next_due` time comes, or after `poll_s`.
    """

    def __init__(
        self, store: BaseStore[Any], subscription: Subscription, worker_id: str, poll_s: float
    ) -> None:
        self.queue = subscription.queue
        self.activity = QueueActivity()
        self._store = store
        self._log_throttled = store._engine.log_throttled
        self._subscription = subscription
        self._worker_id = worker_id
        self._poll_s = poll_s
        self._poll_at = 0.0
        self.found_empty = False  # the last claim found no job that is ready, not even a locked one
        self.has_later_jobs = False  # the last empty claim reported a `next_due` time
        self.is_limited = False  # the last jobs that were claimed counted toward a limit
        self._turn_backoff = Backoff()
        self._backoff = Backoff()
        self._backoff_until = 0.0
        self._max_batch = _UNLIMITED  # reduced after large payloads and after errors

    def due_in_s(self) -> float:
        """Return the seconds until the next claim is due, unless a notification arrives first."""
        poll_at = 0.0 if self._subscription.woken else self._poll_at
        return max(0.0, max(poll_at, self._backoff_until) - time.monotonic())

    def claim(
        self,
        session: Session,
        n: int,
        load: WorkerLoad | None = None,
        acks: Sequence[Claim] = (),
    ) -> list[ClaimedJob]:
        """Claim up to `n` jobs. Large payloads are left out, for `fetch_payload`.

        A transient error is logged, starts a backoff and returns no jobs. If `acks` are given,
        they are sent in the same transaction, and every error is raised instead.

        Raises:
            ClaimRolledBack: An ack was rejected, or a claimed job does not fit `load`.
        """
        self._subscription.arm()
        self._poll_at = 0.0  # the next claim stays due unless this one finds the queue empty
        self.found_empty = False
        requested_at = time.monotonic()
        n = min(n, self._max_batch)

        def operation(execute: Execute) -> tuple[list[JobHandle[Any]], float | None]:
            calls = session.calls
            rows, due_s = calls.ack_and_claim(execute, self.queue, self._worker_id, n, load, acks)
            return [JobHandle._from_row(row, self._store) for row in rows], due_s

        try:
            jobs, due_s = session.atomically(operation) if acks else operation(session.execute)
        except ClaimRolledBack:
            self._subscription.hand_off()
            raise
        except Exception as error:
            if acks or is_permanent(error):
                raise
            self._back_off(error)
            return []
        sizes = [len(job.payload_text) for job in jobs]
        if 0 in sizes:
            run_script(fetch_medium_payloads(session.calls, jobs), session.execute)
            # A payload that is still missing exceeds its share, so assume twice the share.
            sizes = [len(job.payload_text) or 2 * FETCH_BYTES // n for job in jobs]
        self._adapt_batch_size(sizes)
        if self._backoff.reset():
            log.info("queue %r: claims are succeeding again", self.queue)
        self._subscription.report_claim(found_jobs=bool(jobs))
        if jobs:
            self.is_limited = jobs[0].limited
            self._turn_backoff.reset()
        else:
            self._schedule_poll(requested_at, due_s)
        return [ClaimedJob(job, requested_at, self.activity) for job in jobs]

    def recheck(self) -> None:
        """Make a claim due now, without waiting for a notification."""
        self._poll_at = 0.0
        self.found_empty = False

    def defer(self) -> None:
        """Pass a pending notification to another consumer, because this one has no capacity.

        The claim stays due, and is made as soon as there is capacity.
        """
        if self._subscription.woken:
            self._poll_at = 0.0
            self._subscription.hand_off()

    def _adapt_batch_size(self, sizes: list[int]) -> None:
        """Limit the next claim so that payloads of these sizes need no separate fetch."""
        fitting = len(sizes) * FETCH_BYTES // (2 * sum(sizes)) if sizes else _UNLIMITED
        self._max_batch = max(1, min(fitting, 2 * self._max_batch, _UNLIMITED))

    def _schedule_poll(self, requested_at: float, due_s: float | None) -> None:
        """After an empty claim, wait for the next poll or for `next_due`, whichever is first."""
        now = time.monotonic()
        self._poll_at = now + self._poll_s
        self.found_empty = due_s is None or due_s > 0
        self.has_later_jobs = due_s is not None
        if due_s is None:
            return
        # A job that was already due when the claim began is locked by another transaction.
        # Claiming again at once would spin until that transaction ends.
        if due_s > requested_at - now:
            self._poll_at = min(now + due_s, self._poll_at)
        elif now - requested_at >= _LIMIT_WAIT_S:
            # The claim may have timed out behind another claim, whose commit sends no wake-up.
            self._poll_at = min(now + self._turn_backoff.next_s(), self._poll_at)

    def _back_off(self, error: Exception) -> None:
        delay_s = self._backoff.next_s()
        self._log_throttled(
            "queue %r: claim failed: %s; trying again in %.1f s", self.queue, error, delay_s
        )
        self._max_batch = 1  # the result may have been too large
        self._backoff_until = time.monotonic() + delay_s
