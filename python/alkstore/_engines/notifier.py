"""Delivers wake-up notifications and messages to the consumers and listeners of a store.

A wake-up goes to one consumer of the queue, not to all, so that a single job does not make every
idle consumer claim. A consumer that finds jobs wakes the next one, until a claim finds nothing.

Only armed subscriptions are woken. A consumer arms its subscription before it claims, so no job is
missed: a job committed earlier is found by the claim, and a later one causes a wake-up.

A message, unlike a wake-up, goes to every listener of its channel. Channels and queues share one
namespace.

The wake-ups of a queue's tenants share the channel of their prefix, and go to every worker.
"""

import os
import sys
import threading
import time
from abc import ABC, abstractmethod
from collections import Counter, deque
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from math import inf

from ..errors import StoreClosed
from ..stop import Wakeup
from .retries import Backoff, LogThrottle

# A failure after this long is a new outage, so the backoff starts again from its shortest delay.
_STABLE_AFTER_S = 10
_MAX_TENANT_NAMES = 1000  # that a worker has not taken yet; a listing finds any others
_BACKLOG_AFTER_S = 0.25
MAX_UNREAD_MIB = 64  # the memory that the unread messages of a listener may use


class Subscription:
    """A consumer's registration for the wake-up notifications of one queue."""

    def __init__(self, notifier: Notifier, queue: str, wakeup: Wakeup) -> None:
        self.queue = queue
        self.woken = False
        self._notifier = notifier
        self._wakeup = wakeup

    def arm(self) -> None:
        """Become eligible for the next wake-up. Call this before each claim."""
        self._notifier.arm(self)

    def hand_off(self) -> None:
        """Disarm, and wake another consumer of the queue, because jobs may be left for it."""
        self._notifier.hand_off(self)

    def report_claim(self, found_jobs: bool) -> None:
        """Report whether a claim found jobs.

        If it did, the next consumer is woken. This one needs no wake-up, because it will claim
        again anyway.
        """
        self._notifier.report_claim(self, found_jobs)

    def report_ready_job(self) -> None:
        """Count a poll's result as a wake-up, which a consumer without capacity hands off."""
        self.woken = True

    def notify(self) -> None:
        self.woken = True
        self._wakeup.notify()


class Listener(Subscription):
    """A subscription that collects the messages of a channel. `queue` is the channel name."""

    def __init__(self, notifier: Notifier, channel: str, wakeup: Wakeup) -> None:
        super().__init__(notifier, channel, wakeup)
        self.messages: deque[str] = deque()
        self.has_overflowed = False  # if so, it collects no more messages
        self._delivered_bytes = self._taken_bytes = 0  # each has one writing thread
        # None until listening has started. False if it is impossible on this kind of connection,
        # as behind a pooler in transaction mode.
        self.is_listening: bool | None = None

    def mark_started(self, is_listening: bool) -> None:
        self.is_listening = is_listening
        self.notify()

    def deliver(self, message: str) -> None:
        self._delivered_bytes += sys.getsizeof(message)
        if self._delivered_bytes - self._taken_bytes > MAX_UNREAD_MIB * 2**20:
            self.has_overflowed = True
        if not self.has_overflowed:
            self.messages.append(message)
        self.notify()

    def take(self) -> str:
        """Remove and return the oldest message."""
        message = self.messages.popleft()
        self._taken_bytes += sys.getsizeof(message)
        return message


class TenantWakeups:
    """Collects the tenants that were notified, for all queues of one worker."""

    def __init__(self, wakeup: Wakeup) -> None:
        self.wakeup = wakeup
        self.names: dict[str, None] = {}  # of the tenants' queues, as an ordered set
        self.needs_listing = False  # any tenant may have a job
        self.busy_since = inf  # since when the worker has always had a queue to claim from

    def add(self, name: str) -> None:
        if len(self.names) >= _MAX_TENANT_NAMES:
            self.request_listing()
        elif name not in self.names:
            self.names[name] = None
            self.wakeup.notify()

    def request_listing(self) -> None:
        if not self.needs_listing:
            self.needs_listing = True
            self.wakeup.notify()

    def record_listing(self) -> None:
        self.needs_listing = False

    def record_round(self, has_due_queue: bool, now: float) -> None:
        self.busy_since = min(self.busy_since, now) if has_due_queue else inf

    def take(self) -> list[str]:
        """Remove and return the names. The notifier's thread may add more meanwhile."""
        names = list(self.names.copy())
        for name in names:
            del self.names[name]
        return names


class TenantSubscription(Subscription):
    """A subscription to all tenants of a queue. `queue` is their prefix. It needs no arming."""

    def __init__(self, notifier: Notifier, prefix: str, tenants: TenantWakeups) -> None:
        super().__init__(notifier, prefix, tenants.wakeup)
        self.tenants = tenants

    def report_claim(self, found_jobs: bool) -> None:
        """Do nothing: the base queue's subscription says whether the worker is idle."""


class Notifier(ABC):
    """Tracks the subscriptions of a store, and runs a thread while there are any.

    Each engine implements `_serve`, which watches the database and calls `wake` and `deliver`.
    """

    def __init__(self, log_throttled: LogThrottle) -> None:
        self._log_throttled = log_throttled
        # Reentrant, because a consumer can be garbage-collected, and unsubscribe, while the lock is
        # held.
        self._lock = threading.RLock()
        self._owner_pid = os.getpid()
        self._closed = False
        self._subscriptions: set[Subscription] = set()
        self._all_listeners: set[Listener] = set()
        self._by_prefix: dict[str, frozenset[TenantWakeups]] = {}
        self._counts: Counter[str] = Counter()  # of the subscriptions, by queue
        self._queue_names: frozenset[str] | None = None  # the cached result of _queues
        # The armed subscriptions of each subscribed queue, as an ordered set: the one armed longest
        # is woken first.
        self._armed: dict[str, dict[Subscription, None]] = {}
        # The subscriptions whose last claim found no jobs, or that have not claimed yet. The thread
        # checks less often while there are none.
        self._idle: set[Subscription] = set()
        self.has_other_listeners = False  # for any of the queues; only PostgreSQL sets it
        self._became_idle = Wakeup()
        self._thread: threading.Thread | None = None

    def subscribe(self, queue: str, wakeup: Wakeup) -> AbstractContextManager[Subscription]:
        return self.subscribed(Subscription(self, queue, wakeup))

    def subscribe_tenants(
        self, prefix: str, tenants: TenantWakeups
    ) -> AbstractContextManager[Subscription]:
        return self.subscribed(TenantSubscription(self, prefix, tenants))

    def listen(self, channel: str, wakeup: Wakeup) -> AbstractContextManager[Listener]:
        return self.subscribed(Listener(self, channel, wakeup))

    @contextmanager
    def subscribed[S: Subscription](self, subscription: S) -> Iterator[S]:
        with self._lock:
            if self._thread is None:
                thread = threading.Thread(target=self._run, name="notifier", daemon=True)
                thread.start()  # if this raises, the next subscription tries again
                self._thread = thread
            self._add(subscription)
        self._subscriptions_changed()
        subscription.report_claim(found_jobs=False)  # a new subscription starts idle
        try:
            yield subscription
        finally:
            # A forked child leaves its parent's state alone. At exit, the interpreter may have
            # stopped the thread while it held the lock.
            if os.getpid() == self._owner_pid and not sys.is_finalizing():
                with self._lock:
                    self._remove(subscription)
                # This consumer may be the only one that was woken for a job, or that knows when the
                # next job is due.
                self.wake(subscription.queue)
                self._subscriptions_changed()

    def _add(self, subscription: Subscription) -> None:
        self._subscriptions.add(subscription)
        if isinstance(subscription, Listener):
            self._all_listeners.add(subscription)
        elif isinstance(subscription, TenantSubscription):
            others = self._by_prefix.get(subscription.queue, frozenset())
            self._by_prefix[subscription.queue] = others | {subscription.tenants}
        self._counts[subscription.queue] += 1
        if subscription.queue not in self._armed:
            self._armed[subscription.queue] = {}
            self._queue_names = None

    def _remove(self, subscription: Subscription) -> None:
        self._subscriptions.discard(subscription)
        self._all_listeners.discard(subscription)
        if isinstance(subscription, TenantSubscription):
            self._by_prefix[subscription.queue] -= {subscription.tenants}
        self._idle.discard(subscription)
        self._armed[subscription.queue].pop(subscription, None)
        self._counts[subscription.queue] -= 1
        if not self._counts[subscription.queue]:
            del self._counts[subscription.queue], self._armed[subscription.queue]
            self._by_prefix.pop(subscription.queue, None)
            self._queue_names = None

    def close(self) -> None:
        """Stop the thread, and wake every subscriber so that it notices the closed store."""
        with self._lock:
            self._closed = True
            for subscription in self._subscriptions:
                subscription.notify()
        self._subscriptions_changed()

    def arm(self, subscription: Subscription) -> None:
        with self._lock:
            subscription.woken = False
            if subscription in self._subscriptions:
                self._armed[subscription.queue][subscription] = None

    def report_claim(self, subscription: Subscription, found_jobs: bool) -> None:
        if found_jobs:
            self._idle.discard(subscription)
            self.hand_off(subscription)
        else:
            self._idle.add(subscription)
            self._became_idle.notify()

    def hand_off(self, subscription: Subscription) -> None:
        with self._lock:
            self._armed.get(subscription.queue, {}).pop(subscription, None)
            subscription.woken = False
        self.wake(subscription.queue)

    def wake(self, queue: str) -> None:
        """Wake and disarm the subscription to the queue that has been armed longest, if any.

        For a prefix, make its workers list the tenants.
        """
        with self._lock:
            for tenants in self._by_prefix.get(queue, ()):
                tenants.request_listing()
            armed = self._armed.get(queue)
            if armed and (subscription := next(iter(armed), None)):
                armed.pop(subscription, None)
                subscription.notify()

    def wake_all(self, queue: str) -> None:
        """Wake every armed subscription to the queue, because wake-ups may have been missed."""
        with self._lock:
            self.wake(queue)  # a prefix has no armed subscriptions
            while self._armed.get(queue):
                self.wake(queue)

    def wake_tenant(self, prefix: str, queue: str) -> None:
        """Pass the name of a tenant's queue to the workers of its prefix."""
        for tenants in self._by_prefix.get(prefix, ()):
            tenants.add(queue)

    def has_backlog(self, prefix: str) -> bool:
        """True if this is a prefix of tenants, and none of its workers has lacked work lately."""
        since = max((each.busy_since for each in self._by_prefix.get(prefix, ())), default=inf)
        return since < time.monotonic() - _BACKLOG_AFTER_S

    def deliver(self, channel: str, message: str) -> None:
        """Deliver a message to every listener of the channel."""
        for listener in self._listeners(is_listening=True):
            if listener.queue == channel:
                listener.deliver(message)

    def _listeners(self, *, is_listening: bool | None) -> list[Listener]:
        """Return the listeners in a state: True for active ones, None for those yet to start."""
        with self._lock:
            listeners = list(self._all_listeners)
        return [listener for listener in listeners if listener.is_listening is is_listening]

    def _queues(self) -> frozenset[str]:
        """Return the subscribed queues, as the same object until they change.

        Raises StoreClosed.
        """
        with self._lock:
            if self._closed:
                raise StoreClosed("the store is closed")
            if self._queue_names is None:
                self._queue_names = frozenset(self._armed)
            return self._queue_names

    def _armed_queues(self) -> list[str]:
        """Return the queues that have an armed subscription."""
        with self._lock:
            return [queue for queue, armed in self._armed.copy().items() if armed]

    def _run(self) -> None:
        """Run `_serve` while there are subscriptions, and restart it after any error."""
        backoff = Backoff()
        while True:
            with self._lock:
                if not self._subscriptions:
                    self._thread = None
                    return
            started_at = time.monotonic()
            try:
                self._serve()
            except StoreClosed:
                with self._lock:
                    self._thread = None
                    for subscription in self._subscriptions:  # this thread may be the first to know
                        subscription.notify()
                return
            except Exception as error:
                reason = " ".join(str(error).split())  # libpq's messages span several lines
                self._log_throttled(
                    "wake-up notifications failed: %s; falling back to polling", reason
                )
                if time.monotonic() > started_at + _STABLE_AFTER_S:
                    backoff.reset()
                time.sleep(backoff.next_s())

    @abstractmethod
    def _serve(self) -> None:
        """Watch the database and wake subscribers. Return when no subscriptions are left."""

    @abstractmethod
    def _subscriptions_changed(self) -> None:
        """Inform the thread that the subscriptions have changed or the store was closed."""
