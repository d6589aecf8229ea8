"""Decides when a worker lists the tenants that have jobs."""

from __future__ import annotations

from math import inf

from ..engines.notifier import TenantWakeups
from ..engines.retries import Backoff

# Tenants' jobs can become ready without a notification, so they are listed at this interval. A slow
# listing is repeated less often.
_FIND_TENANTS_S = 1.0
_MIN_LISTING_GAP_S = 0.1  # before a listing that a notification has requested
# Until it has seen a tenant, an idle worker on PostgreSQL replaces its listings and polls with one
# check, at twice that interval. It stops doing so for this long if the check fails or finds work.
_IDLE_AFTER_S = 10.0
_MAX_LISTING_SHARE = 0.05  # of the time


class ListingSchedule:
    """When the next listing is due, and whether an idle check may replace it."""

    def __init__(self, notified: TenantWakeups, poll_s: float, now: float) -> None:
        self.due_at = inf  # until the first `request`
        self._notified = notified
        self._poll_s = poll_s
        self._may_list_at = 0.0  # at the request of a notification
        self._idle_at = now + _IDLE_AFTER_S if poll_s > _FIND_TENANTS_S else inf
        self._searched_s = 0.0  # since the last listing
        self._backoff = Backoff()

    def request(self) -> None:
        """Make a listing due at once."""
        self.due_at = 0.0

    def begin_if_due(self, now: float) -> bool:
        """Return True if the caller must list the tenants now, and record the result."""
        if self._notified.needs_listing:
            self.due_at = min(self.due_at, self._may_list_at)
        if now < self.due_at:
            return False
        self._notified.needs_listing = False
        return True

    def allows_idle_check(self, now: float) -> bool:
        return now >= self._idle_at

    def postpone_idle_checks(self, now: float) -> None:
        self._idle_at = now + _IDLE_AFTER_S

    def disable_idle_checks(self) -> None:
        self._idle_at = inf

    def record_search(self, took_s: float) -> None:
        """Count the time of an empty claim that passed many tenants as time spent on listings."""
        self._searched_s += took_s

    def record_success(self, started_at: float, now: float, is_idle: bool) -> None:
        """Schedule the next listing. `is_idle` says that an idle check has found no work."""
        self._backoff.reset()
        wait_s = (now - started_at) / _MAX_LISTING_SHARE
        self._may_list_at = started_at + max(_MIN_LISTING_GAP_S, wait_s)
        wait_s += self._searched_s / _MAX_LISTING_SHARE
        self._searched_s = 0.0
        if is_idle:
            self._idle_at = 0.0
            wait_s = max(wait_s, 2 * _FIND_TENANTS_S)
        self.due_at = started_at + max(_FIND_TENANTS_S, min(wait_s, self._poll_s))

    def align(self, second_at: float) -> None:
        """Move a listing within the next second to its start, when delayed jobs become due."""
        if self.due_at < second_at + 1:
            self.due_at = min(self.due_at, max(second_at, self._may_list_at))

    def record_failure(self, now: float) -> float:
        """Start a backoff, and return its length."""
        wait_s = max(_FIND_TENANTS_S, self._backoff.next_s())
        self.due_at = self._may_list_at = now + wait_s
        return wait_s
