"""Decides whose turn it is: base queues share a worker's jobs, and tenants share their queue's."""

from __future__ import annotations

import logging
import time
from bisect import bisect_left, insort
from collections import OrderedDict, defaultdict
from collections.abc import Container, Iterable
from itertools import chain, count, islice
from math import inf
from operator import attrgetter

from ..calls import FETCH_BYTES
from ..calls.arguments import split_tenant
from ..calls.reserved import NOTICE_TENANT
from ..engines.notifier import Subscription
from ..engines.retries import Backoff
from .maintenance import QueueActivity

log = logging.getLogger("alkstore")

ROTATION_S = 1.0  # how often each due queue should get a turn
_MAX_UPCOMING = 64  # a round considers this many queues of a group, which bounds its work
_MAX_OWED = 250  # jobs; a group that has fallen further behind does not catch up
_MAX_HOLD_S = 1.0  # a tenant's `next_due` may be later than the opening of the shared limit
_MAX_LOCKED = 8  # after this many locked tenants in a row, the lock is probably the shared limit's
_SHARED_LOCK_S = 0.02  # the longest pause between the first claims that find a shared limit locked
_FORGET_SHARED_S = 60.0  # after a shared limit last stopped a claim
_TURN_GROWTH = 1.2  # after a full turn, because the limit may allow more than it did last time
_UNLIMITED = 2**31
_TURNS, _BY_TURN = count(), attrgetter("turn")
_BY_JOBS, _BY_WAIT = attrgetter("jobs"), attrgetter("served_at")


class Claimer:
    """The claim state of one queue, for one worker or consume() loop. `Claimers` drives it."""

    subscription: Subscription

    def __init__(
        self, queue: str, activity: QueueActivity, group: Group, is_tenant: bool = False
    ) -> None:
        self.queue = queue
        self.activity = activity
        self.group = group
        self.is_tenant = is_tenant  # found at run time, so it has no subscription of its own
        self.turn = next(_TURNS)  # its place in the group, which it keeps while it is not due
        self.is_due = False
        self.timer_at = inf  # when a job will be due, or a backoff ends
        self.was_listed = False  # by the last listing of tenants, and it has had no job since
        self.is_at_limit = False  # its own limit stopped the last claim
        self.polled_at = 0.0
        self.served_at = 0.0  # when it last had a claim
        self.admitted_at = 0.0  # the same, without the claims that a shared limit refused
        self.expects_jobs = False  # the last claim found jobs, or a poll says that one is due
        self.has_backlog = not is_tenant  # until a claim gets fewer jobs than it asked for
        self.is_limited = False  # the last jobs that were claimed counted toward a limit
        self.empty_claim_at: float | None = None  # set until a poll has said how long to wait
        self.stopped_by: str | None = None  # of the last claim
        self.alone_since = inf  # since when claims have stopped at a job that must run alone
        self.is_suspect = False  # a failed round claimed from it, and none has succeeded since
        self.found_empty = False  # no job is ready, not even a locked one
        self.has_later_jobs = False  # the last poll reported a `next_due` time
        self.max_batch = _UNLIMITED  # reduced after large payloads and after errors
        self.backoff_until = 0.0
        self._allowed: float = _UNLIMITED  # the jobs that its own limit probably allows in a claim
        self._backoff = Backoff()
        self._turn_backoff = Backoff(max_s=_MAX_HOLD_S, first_s=0.002)
        self._prefetch_backoff = Backoff(max_s=1.0)
        self._prefetch_at = 0.0

    def needs_handler(self, now: float) -> bool:
        """True if the next job probably must not wait, so that a prefetch would not get it."""
        like = self if self.served_at else self.group.last or self  # tenants tend to be alike
        return like.is_limited or like.stopped_by == "capacity" or now < like._prefetch_at

    def likely_jobs(self) -> int:
        """Estimate the most jobs that a claim can get, or return 0 without a backlog."""
        has_more = self.has_backlog or (self.is_at_limit and self.expects_jobs)
        return int(self._allowed) if has_more else 0

    def bounded(self, n: int, capacity: int) -> tuple[int, int]:
        """Lower a claim's `n`. After a stop at the capacity, one job shows if prefetching works."""
        return min(n, self.max_batch, capacity + 1 if self._prefetch_at else n), capacity

    def record_claim(
        self, wanted: tuple[int, int], sizes: list[int], stopped_by: str | None, requested_at: float
    ) -> None:
        """Record a claim's `n` and `capacity`, and the payload sizes of the jobs that it found."""
        (n, capacity), now = wanted, time.monotonic()
        self.served_at, self.stopped_by, self.is_suspect = now, stopped_by, False
        if sizes or stopped_by != "shared_limit":
            self.admitted_at = now
        self.alone_since = min(self.alone_since, now) if stopped_by == "alone" else inf
        self.expects_jobs = bool(sizes) or stopped_by in ("capacity", "alone", "locked")
        self.expects_jobs |= stopped_by == "shared_limit" and self.group.refused is not None
        self.is_at_limit, self.was_listed = stopped_by == "limit", self.was_listed and not sizes
        self.has_backlog = len(sizes) == n
        if not self.is_limited:
            self._allowed = _UNLIMITED
        elif sizes and self.is_at_limit:
            self._allowed = len(sizes)
        elif len(sizes) >= int(self._allowed):
            self._allowed = max(self._allowed, len(sizes)) * _TURN_GROWTH
        self.empty_claim_at = None if self.expects_jobs else requested_at
        if stopped_by == "locked":  # the other transaction's commit sends no wake-up
            wait_s = self._turn_backoff.next_s()
            if wait_s < _MAX_HOLD_S and self.group.is_shared(now):
                # It is probably another worker's claim, so no tenant should overtake this one.
                self.group.hold(now + min(wait_s, _SHARED_LOCK_S))
            else:
                self.backoff_until = now + wait_s
        else:
            self._turn_backoff.reset()
        if stopped_by == "capacity":  # the more often this happens, the less a prefetch is worth
            self._prefetch_at = now + self._prefetch_backoff.next_s()
        elif len(sizes) > capacity:
            self._prefetch_at = 0.0
            self._prefetch_backoff.reset()
        # Limit the next claim so that payloads of these sizes need no separate fetch.
        self._record_success(len(sizes) * FETCH_BYTES // (2 * sum(sizes)) if sizes else _UNLIMITED)

    def record_poll(self, due_s: float | None, now: float) -> float | None:
        """Record the seconds until the queue's `next_due`, and return those until the next claim.

        None means that only a notification or the next poll should cause one.
        """
        empty_claim_at, self.empty_claim_at = self.empty_claim_at, None
        self.has_later_jobs, self.polled_at = due_s is not None, now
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


class Group:
    """A base queue and its tenants, which take turns and wait together for their shared limit."""

    def __init__(self) -> None:
        self.due: list[Claimer] = []  # sorted by turn
        self.new: OrderedDict[Claimer, None] = OrderedDict()  # due tenants before their first turn
        self.prefers_new = False  # the newest get every other turn, so they cannot starve the rest
        self.last: Claimer | None = None  # of the last claim
        self.jobs = 0.0  # its progress on the rotation's clock
        self.served_at = 0.0
        self.refused: Claimer | None = None  # by the shared limit; its poll says how long to wait
        self.held_until = 0.0
        self._refused_at = -inf
        self._allowance = self._taken = 0  # jobs between the last two refusals, and since then
        self._is_exhausted = False  # it was refused twice in a row, so one claim should test it
        self._locked = 0
        self._backoff = Backoff(max_s=0.1, first_s=0.002)

    def is_shared(self, now: float) -> bool:
        return now < self._refused_at + _FORGET_SHARED_S

    def allowance(self, now: float) -> int:
        """Estimate how many jobs the shared limit allows at a time."""
        if self._locked >= _MAX_LOCKED:
            return 0
        if not self.is_shared(now):
            return _UNLIMITED
        return 0 if self._is_exhausted and not self._taken else max(self._allowance, self._taken)

    def upcoming(self, now: float, paused: Container[str]) -> Iterable[Claimer]:
        n = min(self.allowance(now) + 1, _MAX_UPCOMING)
        if not (self.refused or self.new or paused):
            return self.due[:n]
        if self.refused and self.refused.queue in paused:  # it gets no poll to end the wait
            self.refused = None
        queues: Iterable[Claimer] = [self.refused] if self.refused else self.due
        if self.new and not self.refused:
            lanes = (
                (reversed(self.new), queues) if self.prefers_new else (queues, reversed(self.new))
            )
            queues = chain(chain.from_iterable(zip(*lanes, strict=False)), queues)
        if paused:
            queues = (claimer for claimer in queues if claimer.queue not in paused)
        return islice(dict.fromkeys(islice(queues, 2 * n)), n)  # new tenants appear twice

    def record_claim(self, claimer: Claimer, jobs: int, stopped_by: str | None, now: float) -> None:
        self.last = claimer
        if stopped_by == "locked":
            if claimer.stopped_by != "locked":  # or one tenant's own lock would hold up the others
                self._locked += 1
                if self._locked >= _MAX_LOCKED and self.held_until <= now:
                    self.hold(now + self._backoff.next_s())
        elif jobs or stopped_by != "shared_limit":
            self._taken, self._locked = self._taken + max(1, jobs), 0
            self._backoff.reset()
        elif not self.refused and (claimer.is_tenant or len(self.due) > 1):
            self.refused, self._refused_at = claimer, now
            self._is_exhausted = not self._taken
            self._allowance, self._taken = self._taken or self._allowance, 0

    def wait_for_limit(self, due_s: float, now: float) -> None:
        self.hold(now + (min(due_s, _MAX_HOLD_S) if due_s > 0 else self._backoff.next_s()))

    def hold(self, until: float) -> None:
        self.held_until, self.refused = until, None


class Rotation:
    """The queues that are due. The group that has had the fewest jobs comes first.

    This is start-time fair queuing: a group that lacks jobs is moved up to the clock, so that it
    cannot save up turns.
    """

    def __init__(self) -> None:
        self.groups: dict[Group, None] = {}  # those with due queues, as an ordered set
        self._by_base: defaultdict[str, Group] = defaultdict(Group)
        self._clock = 0.0  # the most jobs that any group has had before a claim

    def group(self, queue: str) -> Group:
        """Return a queue's group. Notices have their own, because no shared limit holds them."""
        base, tenant = split_tenant(queue)
        return self._by_base[queue if tenant == NOTICE_TENANT else base]

    def add(self, claimer: Claimer) -> None:
        if not (group := claimer.group).due:
            self.groups[group], group.jobs = None, max(group.jobs, self._clock)
        if not claimer.is_due:
            claimer.is_due = True
            insort(group.due, claimer, key=_BY_TURN)
            if claimer.is_tenant and not claimer.served_at:
                group.new[claimer] = None

    def discard(self, claimer: Claimer) -> None:
        if claimer.is_due:
            claimer.is_due, group = False, claimer.group
            del group.due[bisect_left(group.due, claimer.turn, key=_BY_TURN)]
            group.new.pop(claimer, None)
            if claimer is group.refused or not group.due:
                group.hold(0.0)
            if not group.due:
                del self.groups[group]

    def upcoming(self, now: float, paused: Container[str]) -> list[Claimer]:
        """Return the next queues of each group that is not held."""
        if len(self.groups) == 1 and not paused:
            [only] = self.groups
            if only.held_until <= now:
                return list(only.due if len(only.due) == 1 else only.upcoming(now, paused))
        # This runs in every round, with perhaps hundreds of queues, so it avoids a call for each.
        groups = sorted([group for group in self.groups if group.held_until <= now], key=_BY_WAIT)
        # A group that is ahead by a batch of short jobs must not wait for as many long ones.
        overdue = bisect_left(groups, now - ROTATION_S, key=_BY_WAIT)
        claimers: list[Claimer] = []
        for group in groups[:overdue] + sorted(groups[overdue:], key=_BY_JOBS):
            claimers += group.upcoming(now, paused) if paused or len(group.due) > 1 else group.due
        return claimers

    def record_claim(self, claimer: Claimer, n: int, jobs: int, stopped_by: str | None) -> None:
        """End a queue's turn, unless it could not use it. Call before `Claimer.record_claim`."""
        group, has_others = claimer.group, len(claimer.group.due) > 1
        if len(self.groups) == 1 and not (has_others or claimer.is_tenant):
            group.jobs, group.refused = self._clock + 1, None  # any other queue would come next
            group.served_at, claimer.turn = time.monotonic(), next(_TURNS)
            return
        group.record_claim(claimer, jobs, stopped_by, now := time.monotonic())
        if not has_others:
            claimer.turn = next(_TURNS)
            group.new.clear()
        elif jobs or stopped_by in (None, "limit"):
            group.prefers_new = claimer is group.due[0]
            self.discard(claimer)
            claimer.turn, claimer.served_at = next(_TURNS), now
            self.add(claimer)
        # Tenants with few jobs each fill only part of their group's share, and the rest is owed.
        has_more = jobs == n or (has_others and stopped_by in (None, "limit"))
        start = max(group.jobs, self._clock - (_MAX_OWED if has_more else 0))
        self._clock = max(self._clock, start)
        group.jobs = start + (jobs or (1 / 8 if has_more else 1))  # empty claims take time too
        if int(group.jobs) > int(start):
            group.served_at = now
