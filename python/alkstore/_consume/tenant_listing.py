"""Lists the tenants that have jobs for a worker, and decides when to do that."""

import time
from math import inf

from .._calls.postgres import has_work
from .._engines.interface import Engine, Session
from .._engines.notifier import TenantWakeups
from .._engines.retries import Backoff, is_permanent
from .polls import Poller
from .queue_state import QueueState, State
from .rotation import DueQueues

# Tenants' jobs can become ready without a notification, so they are listed at this interval. A slow
# listing is repeated less often.
_FIND_TENANTS_S = 1.0
_MIN_LISTING_GAP_S = 0.1  # before a listing that a notification has requested
# Until it has seen a tenant, an idle worker on PostgreSQL replaces its listings and polls with one
# check, at twice that interval. It stops doing so for this long if the check fails or finds work.
_IDLE_AFTER_S = 10.0
_MAX_LISTING_SHARE = 0.05  # of the time


class TenantFinder:
    """Makes the queues in `bases` due when a listing shows that their tenants have jobs."""

    def __init__(self, engine: Engine, bases: list[str], queues: DueQueues, poller: Poller) -> None:
        self.bases = bases
        self.schedule = ListingSchedule(queues.notified, queues.poll_s, time.monotonic())
        self._engine = engine
        self._queues = queues
        self._poller = poller
        self.recheck()
        if engine.calls.IS_SQLITE:
            self.schedule.disable_idle_checks()

    def recheck(self) -> None:
        """Discard the result of the last listing."""
        self._found_none = not self.bases
        if self.bases:
            self.schedule.request()

    def found_all_empty(self) -> bool:
        """True if no queue or tenant had a ready job when it was last checked."""
        is_checked = self._found_none and not self._queues.rotation.due
        return is_checked and all(
            queue_state.state is State.EMPTY for queue_state in self._queues.named
        )

    def active_tenants(self, session: Session) -> list[str]:
        """Return the queues of the tenants that have jobs for this consumer."""
        queues = session.execute(session.calls.active_tenants(self.bases)) if self.bases else []
        return [queue for queue in queues if queue not in self._queues.skipped]

    def find_tenants(self, session: Session) -> None:
        """If it is time, make the queues due whose tenants have jobs."""
        started_at = time.monotonic()
        if not self.schedule.begin_if_due(started_at):
            return
        try:
            is_idle = self._check_idle(session, started_at)
            queues = [] if is_idle else self.active_tenants(session)
        except Exception as error:
            if is_permanent(error):
                raise
            wait_s = self.schedule.record_failure(time.monotonic())
            self._engine.log_throttled(
                "looking for tenants failed: %s; trying again in %.1f s", error, wait_s
            )
            return
        self._found_none = not queues
        self._record_listing(queues, time.monotonic())
        self.schedule.record_success(started_at, time.monotonic(), is_idle)
        if session.calls.IS_SQLITE:  # its notifier does not see tenants' delayed jobs
            self.schedule.align(self._poller.next_second(session, started_at))
        if is_idle:
            self._queues.postpone_poll(started_at)
        elif any(self._queues.by_queue[base].tenants for base in self.bases):
            self.schedule.disable_idle_checks()

    def _check_idle(self, session: Session, now: float) -> bool:
        """Return True if one statement shows that neither a listing nor a poll is needed."""
        if not (self.schedule.allows_idle_check(now) and self.found_all_empty()):
            return False
        self.schedule.postpone_idle_checks(now)  # in case this one fails or finds work
        queues = self._queues
        return not session.execute(has_work([*queues.by_queue], self.bases, queues.poll_s))

    def _record_listing(self, tenants: list[str], now: float) -> None:
        queues = self._queues
        listed: dict[QueueState, list[str]] = {queues.by_queue[base]: [] for base in self.bases}
        for name in tenants:
            if (queue_state := queues.state_of(name)) in listed:
                listed[queue_state].append(name)
            elif queue_state not in queues.rotation.due:
                queue_state.on_tenant_jobs()
                queues.make_due(queue_state, now)
        for queue_state, names in listed.items():
            queue_state.tenants.record_listing(names, queue_state.is_busy(), now)
            if names:
                queue_state.on_tenant_jobs()
                queues.make_due(queue_state, now)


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
        self._notified.record_listing()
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
