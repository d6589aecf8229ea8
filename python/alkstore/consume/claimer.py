"""What a consumer knows about one queue, and when its next claim there is worth making."""

from __future__ import annotations

import logging
from typing import NamedTuple

from ..calls import FETCH_BYTES
from ..engines.backoff import Backoff
from ..engines.notifier import Subscription
from .activity import QueueActivity

log = logging.getLogger("alkstore")

_UNLIMITED = 2**31
_LIMIT_WAIT_S = 0.25  # how long PostgreSQL lets a claim on a limited queue wait for its turn


class EmptyClaim(NamedTuple):
    """When a claim that found no job was sent, and how long it took."""

    requested_at: float
    took_s: float


class Claimer:
    """The claim state of one queue, for one worker or consume() loop. `Claimers` drives it."""

    subscription: Subscription

    def __init__(self, queue: str) -> None:
        self.queue = queue
        self.activity = QueueActivity()
        self.served_at = 0.0  # when it last had a claim
        self.expects_jobs = False  # the last claim found jobs, or a poll says that one is due
        self.has_backlog = True  # until a claim gets fewer jobs than it asked for
        self.is_limited = False  # the last jobs that were claimed counted toward a limit
        self.empty_claim: EmptyClaim | None = None  # set until a poll has said how long to wait
        self.found_empty = False  # no job is ready, not even a locked one
        self.has_later_jobs = False  # the last poll reported a `next_due` time
        self.max_batch = _UNLIMITED  # reduced after large payloads and after errors
        self.backoff_until = 0.0
        self._backoff = Backoff()
        self._turn_backoff = Backoff()

    def record_jobs(self, wanted: int, sizes: list[int], is_limited: bool) -> None:
        """Record a claim that found jobs with payloads of these sizes."""
        self.expects_jobs, self.has_backlog = True, len(sizes) == wanted
        self.is_limited = is_limited
        self._turn_backoff.reset()
        # Limit the next claim so that payloads of these sizes need no separate fetch.
        self._record_success(fitting=len(sizes) * FETCH_BYTES // (2 * sum(sizes)))

    def record_no_jobs(self, empty_claim: EmptyClaim) -> None:
        self.expects_jobs = self.has_backlog = False
        self.empty_claim = empty_claim
        self._record_success()

    def record_poll(self, due_s: float | None, now: float) -> float | None:
        """Record the seconds until the queue's `next_due`, and return those until the next claim.

        None means that only a notification or the next poll should cause one.
        """
        empty_claim, self.empty_claim = self.empty_claim, None
        self.has_later_jobs = due_s is not None
        self.found_empty = due_s is None or due_s > 0
        self.expects_jobs = not self.found_empty
        if self.found_empty:
            self.has_backlog = False
            self._record_success()
        if due_s is None or empty_claim is None or due_s > empty_claim.requested_at - now:
            return due_s
        # A job that was already due when the claim began is locked by another transaction, and
        # claiming again at once would spin until that ends. But a slow claim may have timed out
        # behind another claim of a limited queue, whose commit sends no wake-up.
        self.expects_jobs = False
        return self._turn_backoff.next_s() if empty_claim.took_s >= _LIMIT_WAIT_S else None

    def record_failure(self, now: float) -> float:
        """Start a backoff, and return its length in seconds."""
        delay_s = self._backoff.next_s()
        self.max_batch = 1  # the result may have been too large
        self.backoff_until = now + delay_s
        self.empty_claim, self.found_empty = None, False
        return delay_s

    def _record_success(self, fitting: int = _UNLIMITED) -> None:
        self.max_batch = max(1, min(fitting, 2 * self.max_batch, _UNLIMITED))
        if self._backoff.reset():
            log.info("queue %r: claims are succeeding again", self.queue)
