"""Which consumers of a store wait for which queue, and the thread that wakes them.

A wake rings one consumer of the queue that is looking for work, not all of them; one that finds
some wakes the next. Whoever does not look when a wake comes looks later, and claims first then.

A message goes to all who listen on its channel, which has a name as a queue has.
"""

from __future__ import annotations

import os
import threading
import time
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import TypeVar

from ..errors import StoreClosed
from ..stop import Wakeup
from .log_throttle import Backoff, LogThrottle

S = TypeVar("S", bound="Subscription")


class Subscription:
    """A consumer's interest in a queue."""

    def __init__(self, wakes: Notifier, queue: str, wakeup: Wakeup) -> None:
        self.queue = queue
        self.woken = False
        self._notifier = wakes
        self._wakeup = wakeup

    def arm(self) -> None:
        """Before a claim: a wake from now on rings the bell."""
        self._notifier.arm(self)

    def hand_off(self) -> None:
        """Look no more, and wake another who does: there may be jobs for others."""
        self._notifier.hand_off(self)

    def report_claim(self, work: bool) -> None:
        """After a claim: who has found work wakes the next, and needs no wake to claim again."""
        self._notifier.report_claim(self, work)

    def notify(self) -> None:
        self.woken = True
        self._wakeup.notify()


class Listener(Subscription):
    """An interest in the messages of a channel."""

    def __init__(self, wakes: Notifier, channel: str, wakeup: Wakeup) -> None:
        super().__init__(wakes, channel, wakeup)
        self.messages: deque[str] = deque()
        self.is_listening: bool | None = (
            None  # False: nobody can, by such a connection. None: not yet
        )

    def begin(self, is_listening: bool) -> None:
        self.is_listening = is_listening
        self.notify()

    def tell(self, message: str) -> None:
        self.messages.append(message)
        self.notify()


class Notifier(ABC):
    def __init__(self, log_throttled: LogThrottle) -> None:
        self._log_throttled = log_throttled
        self._lock = threading.RLock()  # a consumer may be collected, and leave, at any point
        self._owner = os.getpid()
        self._closed = False
        self._subscriptions: set[Subscription] = set()
        self._looking: dict[Subscription, None] = {}  # who has looked for longest comes first
        # For a thread that polls, and may rest while nobody waits for it.
        self._idle: set[Subscription] = set()  # all but those whose last claim found work
        self._became_idle = Wakeup()
        self._thread: threading.Thread | None = None

    def subscribe(self, queue: str, wakeup: Wakeup) -> AbstractContextManager[Subscription]:
        return self._subscribed(Subscription(self, queue, wakeup))

    def listen(self, channel: str, wakeup: Wakeup) -> AbstractContextManager[Listener]:
        return self._subscribed(Listener(self, channel, wakeup))

    @contextmanager
    def _subscribed(self, subscription: S) -> Iterator[S]:
        with self._lock:
            if self._thread is None:
                thread = threading.Thread(target=self._run, name="notifier", daemon=True)
                thread.start()  # which may fail
                self._thread = thread
            self._subscriptions.add(subscription)
        self._changed()
        self.report_claim(subscription, work=False)  # not yet
        try:
            yield subscription
        finally:
            if os.getpid() == self._owner:  # else it is that of a fork's parent
                with self._lock:
                    self._subscriptions.discard(subscription)
                    self._idle.discard(subscription)
                    self._looking.pop(subscription, None)
                # It may have been told of a job, or when one is due, what nobody else was.
                self.wake(subscription.queue)
                self._changed()

    def close(self) -> None:
        """The store was closed: end the thread, and have everybody look and find out."""
        with self._lock:
            self._closed = True
            for subscription in self._subscriptions:
                subscription.notify()
        self._changed()

    def arm(self, subscription: Subscription) -> None:
        with self._lock:
            subscription.woken = False
            self._looking[subscription] = None

    def report_claim(self, subscription: Subscription, work: bool) -> None:
        if work:
            self._idle.discard(subscription)
            self.hand_off(subscription)
        else:
            self._idle.add(subscription)
            self._became_idle.notify()

    def hand_off(self, subscription: Subscription) -> None:
        with self._lock:
            self._looking.pop(subscription, None)
            subscription.woken = False
        self.wake(subscription.queue)

    def wake(self, queue: str) -> None:
        """One who looks for work in the queue."""
        with self._lock:
            for subscription in list(self._looking):
                if subscription.queue == queue:
                    del self._looking[subscription]
                    subscription.notify()
                    return

    def wake_all(self, queue: str) -> None:
        """Everybody who looks for work in the queue, when wakes may have been missed."""
        with self._lock:
            for subscription in [s for s in self._looking if s.queue == queue]:
                del self._looking[subscription]
                subscription.notify()

    def tell(self, channel: str, message: str) -> None:
        """All who listen on the channel."""
        for listener in self._listeners(hear=True):
            if listener.queue == channel:
                listener.tell(message)

    def _listeners(self, *, hear: bool | None) -> list[Listener]:
        """Those who hear already, or who are to begin (None)."""
        with self._lock:
            listeners = [s for s in self._subscriptions if isinstance(s, Listener)]
        return [listener for listener in listeners if listener.is_listening is hear]

    def _queues(self, *, looking: bool) -> set[str]:
        """The queues of all who subscribed, or of those who look for work right now."""
        with self._lock:
            if self._closed:
                raise StoreClosed("the store is closed")
            return {s.queue for s in (self._looking if looking else self._subscriptions)}

    def _run(self) -> None:
        """Serve as long as there are subscriptions, whatever goes wrong."""
        pauses = Backoff()
        while True:
            with self._lock:
                if not self._subscriptions:
                    self._thread = None
                    return
            began_at = time.monotonic()
            try:
                self._serve()
            except StoreClosed:
                with self._lock:
                    self._thread = None
                return
            except Exception as error:
                reason = " ".join(str(error).split())  # libpq has lines
                self._log_throttled(
                    "wake-up notifications failed: %s; falling back to polling", reason
                )
                if time.monotonic() > began_at + 10:
                    pauses.reset()
                time.sleep(pauses.next_s())

    @abstractmethod
    def _serve(self) -> None:
        """Wake whom there is something for; return when nobody is subscribed any more."""

    @abstractmethod
    def _changed(self) -> None:
        """Someone has subscribed or left."""
