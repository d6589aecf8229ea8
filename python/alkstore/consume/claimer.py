"""What a consumer knows about one queue, and when its next claim there is worth making."""

from __future__ import annotations

import logging
import time
from math import inf

from ..calls import FETCH_BYTES
from ..engines.backoff import Backoff
from ..engines.notifier import Subscription
from .activity import QueueActivity

log = logging.getLogger("alkstore")

_UNLIMITED = 2**31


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
        self.empty_claim_at: float | None = None  # set until a poll has said how long to wait
        self.stopped_by: str | None = None  # of the last claim
        self.alone_since = inf  # since when claims have stopped at a job that must run alone
        self.is_suspect = False  # a failed round claimed from it, and none has succeeded since
        self.found_empty = False  # no job is ready, not even a locked one
        self.has_later_jobs = False  # the last poll reported a `next_due` time
        self.max_batch = _UNLIMITED  # reduced after large payloads and after errors
        self.backoff_until = 0.0
        self._backoff = Backoff()
        self._turn_backoff = Backoff(max_s=1.0, first_s=0.002)
        self._prefetch_backoff = Backoff(max_s=1.0)
        self._prefetch_at = 0.0

    def needs_handler(self, now: float) -> bool:
        """True if the next job probably must not wait, so that a prefetch would not get it."""
        return self.is_limited or self.stopped_by == "capacity" or now < self._prefetch_at

    def record_claim(
        self, wanted: tuple[int, int], sizes: list[int], stopped_by: str | None, requested_at: float
    ) -> None:
        """Record a claim's `n` and `capacity`, and the payload sizes of the jobs that it found."""
        (n, capacity), now = wanted, time.monotonic()
        self.served_at, self.stopped_by, self.is_suspect = now, stopped_by, False
        self.alone_since = min(self.alone_since, now) if stopped_by == "alone" else inf
        self.expects_jobs = bool(sizes) or stopped_by in ("capacity", "alone", "locked")
        self.has_backlog = len(sizes) == n
        self.empty_claim_at = None if self.expects_jobs else requested_at
        if stopped_by == "locked":  # the other transaction's commit sends no wake-up
            self.backoff_until = now + self._turn_backoff.next_s()
        else:
            self._turn_backoff.reset()
        if stopped_by == "capacity":  # the more often this happens, the less a prefetch is worth
            self._prefetch_at = now + self._prefetch_backoff.next_s()
        elif len(sizes) > capacity:
            self._prefetch_backoff.reset()
        # Limit the next claim so that payloads of these sizes need no separate fetch.
        self._record_success(len(sizes) * FETCH_BYTES // (2 * sum(sizes)) if sizes else _UNLIMITED)

    def record_poll(self, due_s: float | None, now: float) -> float | None:
        """Record the seconds until the queue's `next_due`, and return those until the next claim.

        None means that only a notification or the next poll should cause one.
        """
        empty_claim_at, self.empty_claim_at = self.empty_claim_at, None
        self.has_later_jobs = due_s is not None
        self.found_empty = due_s is None or due_s > 0
        self.expects_jobs = not self.found_empty
        if self.found_empty:
            self.has_backlog, self.stopped_by, self.alone_since = False, None, inf
            self._record_success()
        if due_s is None or empty_claim_at is None or due_s > empty_claim_at - now:
            return due_s
        # A job that was already due when the claim began is locked by another transaction, and
        # claiming again at once would spin until that ends.
        self.expects_jobs = False
        return None

    def record_failure(self, now: float) -> float:
        """Start a backoff, and return when it ends."""
        self.max_batch = 1  # the result may have been too large
        self.backoff_until = now + self._backoff.next_s()
        self.empty_claim_at, self.found_empty = None, False
        return self.backoff_until

    def _record_success(self, fitting: int = _UNLIMITED) -> None:
        self.max_batch = max(1, min(fitting, 2 * self.max_batch, _UNLIMITED))
        if self._backoff.reset():
            log.info("queue %r: claims are succeeding again", self.queue)
