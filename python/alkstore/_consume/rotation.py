"""Decides which of a consumer's queues are due, and whose turn it is. It needs no database."""

from bisect import bisect_left, insort
from collections import defaultdict, deque
from collections.abc import Callable, Container, Iterable, Iterator
from functools import partial
from math import inf
from operator import attrgetter
from random import SystemRandom

from .._calls.arguments import notice_queue_name, split_tenant
from .._engines.notifier import Notifier, Subscription, TenantWakeups
from ..stop import Wakeup
from .maintenance import QueueActivity
from .queue_state import QueueState

ROTATION_S = 1.0  # how often each due queue should get a turn
ISOLATED_WAIT_S = 0.1  # while every tenant of an isolated queue is failing or paused
_MAX_OWED = 250  # jobs; a queue that has fallen further behind does not catch up
_BY_WAIT = attrgetter("served_at")


class DueQueues:
    """Turns wake-ups and the passing of time into the queues that need a call.

    A queue stays due while its claims find jobs. After an empty one, it is due again when a wake-up
    notification arrives, when its `next_due` time comes, or at the next poll of all queues. The
    work of a round does not grow with the number of tenants, or of queues that are not due.

    The tenant for notices gets a state of its own, unless it is in `skipped`. A queue is not due
    while it is in `unanswered`.
    """

    def __init__(
        self,
        queues: Iterable[str],
        notifier: Notifier,
        wakeup: Wakeup,
        poll_s: float,
        skipped: Container[str],
        unanswered: Container[str],
    ) -> None:
        # One phase lets the queues on standby share a poll. A random one makes workers alternate.
        phase = SystemRandom().random()
        self.by_queue: dict[str, QueueState] = {}
        for queue in queues:
            subscription = Subscription(notifier, queue, _Relay(partial(self._on_wake, queue)))
            self.by_queue[queue] = QueueState(subscription, QueueActivity(), phase)
        self.named = list(self.by_queue.values())
        self.rotation = Rotation()
        self.isolated: set[QueueState] = set()
        self.notified = TenantWakeups(wakeup)
        self.skipped = skipped
        self.poll_s = poll_s
        self._poll_at = 0.0
        self._unanswered = unanswered
        self._notifier = notifier
        self._wakeup = wakeup
        self._woken: deque[QueueState] = deque()  # the notifier's thread appends to these two,
        self._rechecks: deque[str] = deque()  # and so do the handlers' threads

    def state_of(self, queue: str) -> QueueState:
        """Return the state that covers a queue or tenant. That of the notices is created here."""
        if (queue_state := self.by_queue.get(queue)) is None:
            queue_state = self.by_queue[split_tenant(queue)[0]]
            if queue == notice_queue_name(queue_state.queue):
                subscription = _Unsubscribed(self._notifier, queue, self._wakeup)
                queue_state = self.by_queue[queue] = QueueState(
                    subscription, queue_state.activity, is_tenant=True
                )
        return queue_state

    def names(self) -> Iterator[str]:
        """Yield the consumer's queues, and their tenants that had jobs in the last listing."""
        for queue, queue_state in self.by_queue.items():
            yield queue
            yield from queue_state.tenants.listed

    def recheck(self, queue: str) -> None:
        """Make a claim due without waiting for a notification. Safe in any thread."""
        self._rechecks.append(queue)

    def due(self, now: float, paused: Container[str] = ()) -> list[QueueState]:
        """Return the next queues that need a claim or a poll, in the order of their turns."""
        candidates = self._take_woken(now)
        if now >= self._poll_at:
            self.postpone_poll(now)
            candidates += self.named
        for queue in self.rotation.ended_timers(now):
            candidates.append(queue_state := self.by_queue[queue])
            if queue_state.tenants:
                queue_state.on_tenant_jobs()
        for queue_state in dict.fromkeys(candidates):
            self.make_due(queue_state, now)
        if paused or self.isolated:
            self._choose_singles(paused, now)
        upcoming = self.rotation.upcoming(now, paused)
        self.notified.record_round(bool(upcoming), now)
        return upcoming

    def due_at(self) -> float:
        """Return when a queue is due, unless a notification arrives first."""
        return 0.0 if self._woken or self._rechecks else min(self._poll_at, self.rotation.due_at())

    def make_due(self, queue_state: QueueState, now: float) -> None:
        is_answered = queue_state.queue not in self._unanswered or queue_state.tenants.is_isolated
        if queue_state.backoff.until <= now and is_answered:
            self.rotation.add(queue_state)
            queue_state.on_due(now)

    def postpone_poll(self, now: float) -> None:
        self._poll_at = now + self.poll_s

    def isolate(self, queue_state: QueueState, now: float) -> None:
        queue_state.tenants.isolate(now)
        self.isolated.add(queue_state)

    def defer(self) -> None:
        """Pass pending notifications to other consumers, because this one cannot claim now.

        The claims stay due, and are made as soon as there is capacity and no cooldown.
        """
        for queue_state in self.named:
            if queue_state.subscription.woken and queue_state in self.rotation.due:
                queue_state.subscription.hand_off()
                queue_state.on_hand_off()

    def _on_wake(self, queue: str) -> None:
        self._woken.append(self.by_queue[queue])
        self._wakeup.notify()

    def _take_woken(self, now: float) -> list[QueueState]:
        """Return the queues that were rechecked or notified, themselves or through a tenant."""
        queues = [self._rechecks.popleft() for _ in range(len(self._rechecks))]
        freed = set(map(self.state_of, queues))
        if self.notified.names:
            queues += [queue for queue in self.notified.take() if queue not in self.skipped]
        woken = []
        for queue in dict.fromkeys(queues):
            woken.append(queue_state := self.state_of(queue))
            if queue != queue_state.queue:
                queue_state.tenants.add([queue], queue_state.is_busy())
            if queue_state.is_tenant or queue_state.tenants:
                queue_state.on_tenant_jobs()
        while self._woken:
            queue_state = self._woken.popleft()
            if queue_state.subscription.woken:  # otherwise a later claim has covered the wake-up
                woken.append(queue_state)
                if queue_state.tenants.listed:  # a freed shared slot wakes only the base queue
                    queue_state.on_tenant_jobs()
        for queue_state in woken:
            if queue_state in freed:
                queue_state.cooldown.record_freed()
            elif self._notifier.has_other_listeners:
                queue_state.cooldown.record_race(now)
        return woken

    def _choose_singles(self, paused: Container[str], now: float) -> None:
        """Choose the next claim of each isolated queue. claim_next cannot omit a paused tenant."""
        bases = {split_tenant(q)[0] for q in paused} if isinstance(paused, Iterable) else None
        for queue_state in self.rotation.due:
            is_paused = bases is None or queue_state.queue in bases
            if queue_state.tenants and (is_paused or queue_state.queue in self._unanswered):
                self.isolate(queue_state, now)
        for queue_state in self.isolated & self.rotation.due.keys():
            queue_state.tenants.choose_single(now, self._unanswered, paused)
            if not queue_state.tenants.is_isolated:
                self.isolated.remove(queue_state)
            elif queue_state.tenants.single is None:
                self.rotation.postpone(queue_state, now + ISOLATED_WAIT_S)


class Rotation:
    """The queues that are due, and the timers of the others. The database rotates their tenants.

    The queue that has had the fewest jobs comes first. This is start-time fair queuing: a queue
    that lacks jobs is moved up to the clock, so that it cannot save up turns.
    """

    def __init__(self) -> None:
        self.due: dict[QueueState, None] = {}  # an ordered set
        self._clock = 0.0  # the most jobs that any queue has had before a claim
        self._jobs: dict[QueueState, float] = defaultdict(float)  # each queue's own progress
        self._resumes_at = inf  # the first end of a cooldown that kept a queue out of `upcoming`
        self._timer_at: dict[str, float] = {}  # when a job will be due, or a backoff ends
        self._timers: list[tuple[float, str]] = []  # the same, sorted

    def add(self, queue_state: QueueState) -> None:
        if queue_state not in self.due:
            self.due[queue_state] = None
            self._jobs[queue_state] = max(self._jobs[queue_state], self._clock)
            self._cancel_timer(queue_state.queue)

    def postpone(self, queue_state: QueueState, until: float) -> None:
        self.due.pop(queue_state, None)
        self._cancel_timer(queue_state.queue)
        if until < inf:
            self._timer_at[queue_state.queue] = until
            insort(self._timers, (until, queue_state.queue))

    def _cancel_timer(self, queue: str) -> None:
        if queue in self._timer_at:
            del self._timers[bisect_left(self._timers, (self._timer_at.pop(queue), queue))]

    def ended_timers(self, now: float) -> list[str]:
        return [queue for _, queue in self._timers[: bisect_left(self._timers, (now, ""))]]

    def due_at(self) -> float:
        return min(self._resumes_at, self._timers[0][0] if self._timers else inf)

    def has_slow_claims(self, now: float) -> bool:
        """True if a due queue's claims are slow. Its jobs pile up while it pauses."""
        return not all(queue_state.cooldown.allows_polls(now) for queue_state in self.due)

    def upcoming(self, now: float, paused: Container[str]) -> list[QueueState]:
        # This runs in every round, with perhaps hundreds of queues, so it avoids a call for each.
        due = [c for c in self.due if c.cooldown.until <= now]
        self._resumes_at = inf
        if len(due) < len(self.due):
            self._resumes_at = min([c.cooldown.until for c in self.due if c.cooldown.until > now])
        if paused:
            due = [c for c in due if c.tenants.single or c.queue not in paused]
        if len(due) <= 1:
            return due
        due.sort(key=_BY_WAIT)
        # A queue that is ahead by a batch of short jobs must not wait for as many long ones.
        overdue = bisect_left(due, now - ROTATION_S, key=_BY_WAIT)
        return due[:overdue] + sorted(due[overdue:], key=self._jobs.__getitem__)

    def record_claim(self, queue_state: QueueState, n: int, jobs: int) -> None:
        if len(self.due) == 1:
            self._jobs[queue_state] = self._clock + 1  # any other queue would come next
            return
        start = max(self._jobs[queue_state], self._clock - (_MAX_OWED if jobs == n else 0))
        self._clock = max(self._clock, start)
        self._jobs[queue_state] = start + (jobs or 1)  # empty claims take time too


class _Relay(Wakeup):
    """Passes a queue's wake-ups to a function, which tells the consumer which queue it was."""

    def __init__(self, function: Callable[[], None]) -> None:
        self._function = function

    def notify(self) -> None:
        self._function()


class _Unsubscribed(Subscription):
    """The subscription of the tenant for notices, which the notifier does not know."""

    def report_claim(self, found_jobs: bool) -> None:
        pass
