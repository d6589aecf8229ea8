"""Claims jobs from a consumer's queues, and keeps track of which queues are worth a claim."""

from __future__ import annotations

import secrets
import time
from bisect import bisect_left, insort
from collections import deque
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from math import inf
from operator import attrgetter
from typing import Any, NamedTuple

from ..calls import FETCH_BYTES, Claim, Round, Rows, run_script
from ..calls.arguments import may_have_tenants, split_tenant, tenant_prefix
from ..calls.postgres import has_work
from ..calls.reserved import NOTICE_TENANT
from ..calls.rows import JOB_ID, LIMITED, PAYLOAD, QUEUE
from ..engines.interface import BaseStore, Session
from ..engines.notifier import Subscription, TenantWakeups
from ..engines.retries import Backoff, is_permanent
from ..errors import Unavailable
from ..wakeup import Wakeup
from .claimed_job import ClaimedJob, fetch_medium_payloads, to_handles
from .maintenance import QueueActivity
from .rotation import Claimer, Rotation

# Up to this many queues that may be empty are claimed from at once. More are polled first, so that
# they do not take shares of the round from the queues that have jobs.
_MAX_UNPOLLED = 4
_LATE_REPLY_S = 0.5  # after this long, the jobs of an unanswered claim get heartbeats
_MAX_PROBE_WAIT_S = 60.0  # after a shard has timed out

# Tenants' jobs can become ready without a notification, so they are listed at this interval. A slow
# listing is repeated less often.
_FIND_TENANTS_S = 1.0
_MIN_LISTING_GAP_S = 0.1  # before a listing that a notification has requested
# Until it has seen a tenant, an idle worker on PostgreSQL replaces its listings and polls with one
# check, at twice that interval. It stops doing so for this long if the check fails or finds work.
_IDLE_AFTER_S = 10.0
_MAX_LISTING_SHARE = 0.05  # of the time
_FORGET_TENANT_S = 60.0  # after its last claim
# A tenant that its limit holds is polled every `poll_s`, in case the limit was raised or a slot was
# freed elsewhere. Each listing polls this many early, so that a few tenants need not wait so long.
_EARLY_POLLS = 10


class Reply(NamedTuple):
    """The jobs that a round has claimed, as rows that `Claimers.jobs` converts."""

    rows: Mapping[str, Rows]  # by queue
    wanted: Mapping[str, tuple[int, int]]
    unsettled: Mapping[Claim, str]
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


class _Unsubscribed(Subscription):
    """Takes the place of a subscription for a tenant's queue."""

    def arm(self) -> None:
        self.woken = False

    def hand_off(self) -> None:
        self.woken = False

    def report_claim(self, found_jobs: bool) -> None:
        pass


class Claimers:
    """The queues of one worker or consume() loop.

    A queue stays due while its claims find jobs. After an empty one, it is due again when a wake-up
    notification arrives, when its `next_due` time comes, or at the next poll of all queues. The
    work of a round does not grow with the number of tenants, or of queues that are not due.

    With `with_tenants`, `find_tenants` adds and removes the queues of tenants. Their jobs count
    toward the activity of their base queue. Those in `skipped` are left to other consumers.

    If a round fails, it may have claimed jobs, or may still do so. These are the *unseen* jobs.
    Their queues get no further claim until `release_unseen` has succeeded.
    """

    def __init__(
        self,
        store: BaseStore[Any],
        queues: Iterable[str],
        wakeup: Wakeup,
        worker_id: str,
        poll_s: float,
        with_tenants: bool = False,
        claim_call: str = "claim_with_capacity",
        skipped: Container[str] = (),
    ) -> None:
        self.rotation = Rotation()
        self.by_queue = {q: Claimer(q, QueueActivity(), self.rotation.group(q)) for q in queues}
        self._named = list(self.by_queue.values())
        self.unproven = set(self._named)  # no claim has been tried yet, or the last one failed
        self._bases = [q for q in self.by_queue if with_tenants and may_have_tenants(q)]
        self._skipped = skipped
        self._tenants: set[Claimer] = set()
        self._find_tenants_at = 0.0 if self._bases else inf
        self._notified, self._may_list_at = TenantWakeups(wakeup), 0.0
        self._found_no_tenants = not self._bases
        may_idle = poll_s > _FIND_TENANTS_S and not store._calls.SINGLE_WRITER
        self._idle_at = time.monotonic() + _IDLE_AFTER_S if may_idle else inf
        self._listing_backoff = Backoff()
        self._store = store
        self._engine = store._engine
        self._wakeup = wakeup
        self._worker_id = worker_id
        self._round = partial(Round, claim_call=claim_call)
        self._poll_s = poll_s
        self._poll_at = self._probe_at = 0.0
        self._timers: list[tuple[float, str]] = []  # `timer_at` and the queue, sorted
        self._woken: deque[Claimer] = deque()  # the notifier's thread appends to these two,
        self._rechecks: deque[str] = deque()  # and so do the handlers' threads
        self._instance = secrets.token_hex(12)
        self._request, self._requested_at = 0, 0.0  # of the latest round
        self._unanswered: dict[str, int] = {}  # the request that may have unseen jobs, by queue

    @contextmanager
    def subscribed(self) -> Iterator[Claimers]:
        """Receive the queues' wake-up notifications during the block."""
        with ExitStack() as stack:
            for claimer in self._named:
                relay = _Relay(partial(self._on_wake, claimer))
                subscription = self._engine.notifier.subscribe(claimer.queue, relay)
                claimer.subscription = stack.enter_context(subscription)
            bases = [] if self._store._calls.SINGLE_WRITER else self._bases
            for prefix in map(tenant_prefix, bases):
                stack.enter_context(self._engine.notifier.subscribe_tenants(prefix, self._notified))
            yield self

    def recheck(self, queue: str) -> None:
        """Make a claim due without waiting for a notification. Safe in any thread."""
        self._rechecks.append(queue)

    def recheck_all(self) -> None:
        """Discard what is known about empty queues."""
        self._rechecks.extend(claimer.queue for claimer in self._named)
        if self._bases:
            self._find_tenants_at, self._found_no_tenants = 0.0, False

    def found_all_empty(self) -> bool:
        """True if no queue had a ready job when it was last checked."""
        is_checked = self._found_no_tenants and not self.rotation.groups
        return is_checked and all(claimer.found_empty for claimer in self._named)

    def active_tenants(self, session: Session) -> list[str]:
        """Return the queues of the tenants that have jobs for this consumer."""
        queues = session.execute(session.calls.active_tenants(self._bases)) if self._bases else []
        return [queue for queue in queues if queue not in self._skipped]

    def find_tenants(self, session: Session) -> None:
        """If it is time, make the tenants that have jobs due, and forget those that are idle."""
        started_at = time.monotonic()
        if self._notified.needs_listing:
            self._find_tenants_at = min(self._find_tenants_at, self._may_list_at)
        if started_at < self._find_tenants_at:
            return
        self._notified.needs_listing = False
        try:
            if is_idle := started_at >= self._idle_at and self.found_all_empty():
                self._idle_at = started_at + _IDLE_AFTER_S
                is_idle = not session.execute(has_work([*self.by_queue], self._bases, self._poll_s))
            queues = [] if is_idle else self.active_tenants(session)
        except Exception as error:
            if is_permanent(error):
                raise
            wait_s = max(_FIND_TENANTS_S, self._listing_backoff.next_s())
            self._find_tenants_at = self._may_list_at = time.monotonic() + wait_s
            self._engine.log_throttled(
                "looking for tenants failed: %s; trying again in %.1f s", error, wait_s
            )
            return
        self._listing_backoff.reset()
        self._found_no_tenants = not queues
        self._record_listing([self._claimer(queue) for queue in queues], time.monotonic())
        wait_s = (time.monotonic() - started_at) / _MAX_LISTING_SHARE
        self._may_list_at = started_at + max(_MIN_LISTING_GAP_S, wait_s)
        if is_idle:
            self._idle_at, self._poll_at = 0.0, started_at + self._poll_s
            wait_s = max(wait_s, 2 * _FIND_TENANTS_S)
        elif any(split_tenant(queue)[1] != NOTICE_TENANT for queue in queues):
            self._idle_at = inf
        self._find_tenants_at = started_at + max(_FIND_TENANTS_S, min(wait_s, self._poll_s))

    def _record_listing(self, active: list[Claimer], now: float) -> None:
        held = []
        for claimer in reversed(active):  # the last new tenant to be added gets the first turn
            if not claimer.is_due and claimer.was_listed and claimer.is_at_limit:
                held.append(claimer)
            elif not claimer.is_due:
                claimer.expects_jobs = True
                self._make_due(claimer, now)
            claimer.was_listed = True
        for position, claimer in enumerate(sorted(held, key=attrgetter("polled_at"))):
            if position < _EARLY_POLLS or claimer.polled_at <= now - self._poll_s:
                self._make_due(claimer, now)
        for claimer in self._tenants.difference(active):
            claimer.was_listed = False
            # After a recent claim, an outcome that is not yet sent may unblock the tenant's key.
            # Refused claims do not count, because they repeat for as long as the tenant is due.
            is_recent = claimer.admitted_at >= now - _FIND_TENANTS_S
            if not is_recent and claimer.queue not in self._unanswered:
                self.rotation.discard(claimer)
                self.unproven.discard(claimer)
                if claimer.served_at < now - _FORGET_TENANT_S:
                    self._tenants.remove(claimer)
                    self._set_timer(claimer, inf)
                    del self.by_queue[claimer.queue]
        for claimer in self._named:  # SQLite wakes no queue while tenants fill its shared limit
            if claimer.group.due and claimer.group.is_shared(now):
                self._make_due(claimer, now)

    def _claimer(self, queue: str) -> Claimer:
        """Return a queue's claimer, and create it for a tenant that has none."""
        if (claimer := self.by_queue.get(queue)) is None:
            base = self.by_queue[split_tenant(queue)[0]]
            claimer = Claimer(queue, base.activity, self.rotation.group(queue), is_tenant=True)
            claimer.subscription = _Unsubscribed(self._engine.notifier, queue, self._wakeup)
            self.by_queue[queue] = claimer
            self._tenants.add(claimer)
        return claimer

    def due(self, paused: Container[str] = ()) -> list[Claimer]:
        """Return the next queues that need a claim or a poll, in the order of their turns."""
        now = time.monotonic()
        rechecks = [self._rechecks.popleft() for _ in range(len(self._rechecks))]
        candidates = [self._claimer(queue) for queue in dict.fromkeys(rechecks)]
        while self._woken:
            claimer = self._woken.popleft()
            if claimer.subscription.woken:  # otherwise a later claim has covered the wake-up
                candidates.append(claimer)
        for claimer in candidates:
            claimer.group.hold(0.0)  # a shared slot may be free
            claimer.expects_jobs |= claimer.is_tenant
        if self._notified.names:
            names = self._notified.take()
            candidates += [self._claimer(queue) for queue in names if queue not in self._skipped]
        if now >= self._poll_at:
            self._poll_at = now + self._poll_s
            candidates += self._named
        if self._timers and self._timers[0][0] <= now:
            expired = self._timers[: bisect_left(self._timers, (now, ""))]
            candidates += [self.by_queue[queue] for _, queue in expired]
        for claimer in candidates:
            self._make_due(claimer, now)
        upcoming = self.rotation.upcoming(now, paused)
        self._notified.busy_since = min(self._notified.busy_since, now) if upcoming else inf
        return upcoming

    def _make_due(self, claimer: Claimer, now: float) -> None:
        if claimer.backoff_until <= now and claimer.queue not in self._unanswered:
            self.rotation.add(claimer)
            self._set_timer(claimer, inf)
            claimer.empty_claim_at, claimer.found_empty = None, False

    def due_in_s(self) -> float:
        """Return the seconds until a queue is due, unless a notification arrives first."""
        if self._woken or self._rechecks:
            return 0.0
        holds = (group.held_until for group in self.rotation.groups)
        timer_at = self._timers[0][0] if self._timers else inf
        due_at = min(self._poll_at, self._find_tenants_at, timer_at, *holds)
        return max(0.0, due_at - time.monotonic())

    def defer(self) -> None:
        """Pass pending notifications to other consumers, because this one has no capacity.

        The claims stay due, and are made as soon as there is capacity.
        """
        for claimer in self._named:
            if claimer.is_due and claimer.subscription.woken:
                claimer.subscription.hand_off()
                claimer.empty_claim_at = None  # so that the next poll arms the subscription again

    def poll(self, session: Session, due: Sequence[Claimer], will_write: bool) -> list[Claimer]:
        """Read `next_due` where that is better than a claim. Return the queues that are still due.

        `will_write` says that the round has outcomes to send. Otherwise SQLite polls named queues
        first, because even an empty claim takes the write lock.
        """
        avoids_write = session.calls.SINGLE_WRITER and not will_write
        if not (avoids_write or [c for c in due if not c.expects_jobs or c.group.refused]):
            return list(due)
        now = time.monotonic()
        if avoids_write:
            polled = [each for each in due if not (each.is_tenant and each.expects_jobs)]
        else:
            polled = [claimer for claimer in due if not claimer.expects_jobs]
            if len(polled) <= _MAX_UNPOLLED:
                polled = [claimer for claimer in polled if claimer.empty_claim_at]
        # Only a claim can tell a shared limit from a queue's own.
        polled = [each for each in polled if each.empty_claim_at or not each.group.is_shared(now)]
        if polled := polled + [claimer for claimer in due if claimer is claimer.group.refused]:
            self._isolating_errors(partial(self._poll, session), polled)
        return [claimer for claimer in due if claimer.is_due and claimer.group.held_until <= now]

    def claim(self, session: Session, claimer: Claimer, n: int) -> list[ClaimedJob]:
        """Claim up to `n` jobs from one queue. Large payloads are left out, for `fetch_payload`.

        A transient error is logged, starts a backoff and returns no jobs.
        """
        try:
            return self.jobs(self.request(session, {claimer: (n, n)}, Round({}), idle=True))
        except Exception as error:
            if is_permanent(error):
                raise
            return []

    def request(
        self,
        session: Session,
        shares: Mapping[Claimer, tuple[int, int]],
        outcomes: Round,
        idle: bool = False,
        meanwhile: Callable[[], None] | None = None,
    ) -> Reply:
        """Send `outcomes`, and claim with each queue's `n` and `capacity`, in one transaction.

        Errors are raised. They make the queues suspects, and start a backoff if the cause is clear.
        """
        wanted = {claimer.queue: claimer.bounded(*share) for claimer, share in shares.items()}
        for claimer in shares:
            claimer.subscription.arm()
        self._request += 1
        self._requested_at = requested_at = time.monotonic()
        self._unanswered.update(dict.fromkeys(wanted, self._request))
        sender = self._worker_id, idle, self._instance, self._request
        work = self._round(outcomes.outcomes, wanted, *sender, meanwhile, results=outcomes.results)
        try:
            rows, stopped_by, unsettled = session.run_round(work)
        except Exception as error:
            self._record_error(list(shares), error, is_cause=len(shares) == 1 and not work.outcomes)
            raise
        took_s = time.monotonic() - requested_at
        self.unproven.difference_update(shares)
        by_queue: dict[str, list[Sequence[Any]]] = {queue: [] for queue in wanted}
        for row in _with_medium_payloads(session, rows):
            by_queue[row[QUEUE]].append(row)
        # A payload that is still missing exceeds its share, so assume twice the share.
        missing_bytes, payload_bytes = 2 * FETCH_BYTES // sum(n for n, _ in wanted.values()), 0
        for claimer in shares:
            queue = claimer.queue
            del self._unanswered[queue]
            sizes = [len(row[PAYLOAD]) or missing_bytes for row in by_queue[queue]]
            payload_bytes += sum(sizes)
            if sizes:
                claimer.is_limited = bool(by_queue[queue][0][LIMITED])
            self.rotation.record_claim(
                claimer, shares[claimer][0], len(sizes), stopped_by.get(queue)
            )
            claimer.record_claim(wanted[queue], sizes, stopped_by.get(queue), requested_at)
            claimer.subscription.report_claim(found_jobs=claimer.expects_jobs)
            if claimer.stopped_by == "locked" and claimer.backoff_until > requested_at:
                self._postpone(claimer, claimer.backoff_until)
        return Reply(by_queue, wanted, unsettled, len(rows), payload_bytes, requested_at, took_s)

    def jobs(self, reply: Reply) -> list[ClaimedJob]:
        """Convert the rows of a reply, those within capacity first. This uses no connection."""
        first: list[ClaimedJob] = []
        waiting: list[ClaimedJob] = []
        for queue, rows in reply.rows.items():
            claimer, (_, capacity) = self.by_queue[queue], reply.wanted[queue]
            try:
                jobs = to_handles(rows, self._store)
            except Exception as error:  # a damaged row; the claims of this queue will expire
                self._back_off([claimer], error)
            else:
                claims = [ClaimedJob(job, reply.requested_at, claimer.activity) for job in jobs]
                first += claims[:capacity]
                waiting += claims[capacity:]
        return first + waiting

    def release_unseen(self, session: Session, is_last: bool = False) -> bool:
        """Release the unseen jobs, so that they lose no attempt. Return True if none are left.

        Queues that are backing off are left out, unless this `is_last` chance.
        """
        now, lost = time.monotonic(), [self.by_queue[queue] for queue in self._unanswered]
        claimers = [claimer for claimer in lost if is_last or claimer.backoff_until <= now]
        if self._engine.is_router and not is_last:
            down = [c for c in claimers if c.is_tenant and c in self.unproven and not c.was_listed]
            self._probe(session, down)
            claimers = [claimer for claimer in claimers if claimer not in down]
        if claimers:
            self._isolating_errors(partial(self._release_unseen, session), claimers)
        return not self._unanswered

    def _probe(self, session: Session, tenants: list[Claimer]) -> None:
        """Retry tenants whose shard seems to be down. They take turns, and a failure pauses all."""
        for claimer in tenants:
            if (now := time.monotonic()) < self._probe_at:
                claimer.backoff_until = self._probe_at
                self._postpone(claimer, self._probe_at)
                continue
            self._isolating_errors(partial(self._release_unseen, session), [claimer])
            if claimer.queue in self._unanswered:
                self._unanswered[claimer.queue] = self._unanswered.pop(claimer.queue)
                wait_s = (time.monotonic() - now) / _MAX_LISTING_SHARE
                self._probe_at = now + min(wait_s, _MAX_PROBE_WAIT_S)

    def extend_unseen(self, session: Session) -> None:
        """Send heartbeats for the unseen jobs if the claiming thread is stuck. Call in any thread.

        A reply that is dropped silently is noticed only after 30 seconds, which may exceed a lease.
        """
        requests = self._unanswered.copy()
        if requests and time.monotonic() >= self._requested_at + _LATE_REPLY_S:
            with suppress(Exception):  # the claiming thread reports errors
                self._settle_unseen(session, requests, "heartbeat")

    def _release_unseen(self, session: Session, claimers: list[Claimer]) -> None:
        requests = {claimer.queue: self._unanswered[claimer.queue] for claimer in claimers}
        locked = self._settle_unseen(session, requests, "release")
        for claimer in claimers:
            if claimer.queue in locked:
                self._postpone(claimer, claimer.record_failure(time.monotonic()))
            else:
                del self._unanswered[claimer.queue]

    def _settle_unseen(self, session: Session, requests: dict[str, int], outcome: str) -> set[str]:
        call = session.calls.settle_unseen(self._instance, requests, outcome)
        return session.execute(call) if call else set()

    def _record_error(self, claimers: list[Claimer], error: Exception, is_cause: bool) -> None:
        if self._engine.is_router and any(claimer.is_tenant for claimer in claimers):
            self._find_tenants_at = 0.0  # a listing leaves out the tenants of a shard that is down
        for claimer in claimers:
            claimer.is_suspect = True
            if isinstance(error, Unavailable) or self._engine.is_router:  # it may have committed
                self._postpone(claimer, 0.0)
            else:
                del self._unanswered[claimer.queue]
            if not is_cause:  # the worker may be full before it gets to this queue again
                claimer.subscription.hand_off()
        if is_cause and not is_permanent(error):
            self._back_off(claimers, error)

    def _on_wake(self, claimer: Claimer) -> None:
        self._woken.append(claimer)
        self._wakeup.notify()

    def _isolating_errors(
        self, call: Callable[[list[Claimer]], None], claimers: list[Claimer]
    ) -> None:
        """Make a call for these queues, and start a backoff for those for which it fails."""
        try:
            call(claimers)
        except Exception as error:
            if is_permanent(error):
                raise
            if self._engine.is_outage(error) or len(claimers) == 1:
                self._back_off(claimers, error)
            else:
                self._isolating_errors(call, claimers[: len(claimers) // 2])
                self._isolating_errors(call, claimers[len(claimers) // 2 :])

    def _poll(self, session: Session, claimers: list[Claimer]) -> None:
        for claimer in claimers:
            if not claimer.empty_claim_at:  # that claim armed it, and a later wake-up must count
                claimer.subscription.arm()
        due_s = session.execute(session.calls.due_in_s([each.queue for each in claimers]))
        now = time.monotonic()
        for claimer in claimers:
            if claimer is claimer.group.refused and claimer.queue in due_s:
                claimer.group.wait_for_limit(due_s[claimer.queue], now)
                claimer.subscription.report_claim(found_jobs=False)
                if (base := self.by_queue.get(split_tenant(claimer.queue)[0])) and base.is_due:
                    base.subscription.arm()  # a freed slot wakes the base queue
                    base.subscription.report_claim(found_jobs=False)
                continue
            is_reported = claimer.empty_claim_at is not None
            wait_s = claimer.record_poll(due_s.get(claimer.queue), now)
            if wait_s is None or wait_s > 0:
                self._postpone(claimer, inf if wait_s is None else now + wait_s)
                self.unproven.discard(claimer)
                if not is_reported:
                    claimer.subscription.report_claim(found_jobs=False)
            else:  # defer() must wake another consumer if this one has no capacity for the job
                claimer.subscription.woken = True

    def _back_off(self, claimers: Iterable[Claimer], error: Exception) -> None:
        now = time.monotonic()
        for claimer in claimers:
            self.unproven.add(claimer)
            self._postpone(claimer, claimer.record_failure(now))
            self._engine.log_throttled(
                "queue %r: claim failed: %s; trying again in %.1f s",
                *(claimer.queue, error, claimer.backoff_until - now),
            )

    def _postpone(self, claimer: Claimer, until: float) -> None:
        self.rotation.discard(claimer)
        self._set_timer(claimer, until)

    def _set_timer(self, claimer: Claimer, at: float) -> None:
        if claimer.timer_at < inf:
            del self._timers[bisect_left(self._timers, (claimer.timer_at, claimer.queue))]
        if at < inf:
            insort(self._timers, (at, claimer.queue))
        claimer.timer_at = at


def _with_medium_payloads(session: Session, rows: Rows) -> Rows:
    missing = [row[JOB_ID] for row in rows if not row[PAYLOAD]]
    if not missing:
        return rows
    texts = run_script(fetch_medium_payloads(session.calls, missing, len(rows)), session.execute)
    return [
        [*row[:PAYLOAD], texts.get(row[JOB_ID], row[PAYLOAD]), *row[PAYLOAD + 1 :]] for row in rows
    ]
