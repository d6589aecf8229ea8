"""StopToken, which requests a graceful shutdown."""

from __future__ import annotations

import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from math import inf
from queue import Empty, SimpleQueue
from time import monotonic
from types import FrameType
from typing import Any, Generic, NamedTuple, TypeVar

from .calls.durations import Duration, any_seconds

T_co = TypeVar("T_co", covariant=True)

_LONGEST_SLEEP_S = 0.5


class Wakeup:
    """May be rung by a signal handler too: put() may interrupt anything, even get()."""

    def __init__(self) -> None:
        self._rings: SimpleQueue[None] = SimpleQueue()

    def notify(self) -> None:
        if self._rings.empty():  # else whoever hears that ring hears this one
            self._rings.put(None)

    def wait(self, timeout_s: float | None = None) -> bool:
        """Sleep up to the next ring, at most `timeout_s` seconds. True when it was rung."""
        end = inf if timeout_s is None else monotonic() + timeout_s
        # Not in one sleep: a signal that comes just before it, or to another thread, does not end
        # it, and Python runs the handler, which may ring, only between sleeps.
        while not self._rung(min(max(0.0, end - monotonic()), _LONGEST_SLEEP_S)):
            if monotonic() >= end:
                return False
        return True

    def _rung(self, timeout_s: float) -> bool:
        try:
            self._rings.get(timeout=timeout_s)
        except Empty:
            return False
        with suppress(Empty):
            while True:  # many rings are one
                self._rings.get_nowait()
        return True


class StopToken:
    """A thread-safe flag that asks workers, schedulers and consumers to shut down gracefully.

    It works like `threading.Event`, except that it cannot be cleared and is safe to set from a
    signal handler.
    """

    def __init__(self) -> None:
        self._stop = _Stop()

    @classmethod
    def on_signals(cls, *signals: int) -> StopToken:
        """Return a token that is set when the process receives one of these signals.

        The default signals are SIGTERM and SIGINT. If the same signal arrives again, its previous
        handler runs, so a second Ctrl-C interrupts the shutdown.

        Call this method from the main thread only. Do not use it inside a web server or another
        program that handles these signals itself, because that program would miss the signal.
        """
        token = cls()
        before: dict[int, Any] = {}

        def stop(number: int, frame: FrameType | None) -> None:
            signal.signal(number, before[number] or signal.SIG_DFL)
            token.set()

        for number in signals or (signal.SIGTERM, signal.SIGINT):
            before[number] = signal.getsignal(number)  # first: the signal may come at once
            signal.signal(number, stop)
        return token

    def clone(self) -> StopToken:
        """Return another token that shares this token's state. Setting either one sets both."""
        twin = StopToken()
        twin._stop = self._stop
        return twin

    def set(self) -> None:
        """Set the token, which starts a graceful shutdown of everything that uses it."""
        if self._stop.stopped_at is None:
            self._stop.stopped_at = monotonic()
        for notify in (self._stop.wakeup.notify, *self._stop.rings):
            notify()

    def is_set(self) -> bool:
        """Return True if the token has been set."""
        return self._stop.stopped_at is not None

    def wait(self, timeout_s: Duration | None = None) -> bool:
        """Block until the token is set or the timeout passes.

        Args:
            timeout_s: The maximum wait in seconds. None or infinity waits forever, and 0 or less
                does not wait.

        Returns:
            True if the token is set, or False after a timeout.
        """
        # As with threading.Event, a negative timeout has passed, and an infinite one never does.
        timeout_s = None if timeout_s is None else any_seconds("timeout_s", timeout_s)
        if not self.is_set() and self._stop.wakeup.wait(timeout_s):
            self._stop.wakeup.notify()  # for the next who waits
        return self.is_set()

    @property
    def _stopped_at(self) -> float | None:
        """When, by the monotonic clock."""
        return self._stop.stopped_at

    @contextmanager
    def _follower(self) -> Iterator[StopToken]:
        """A token of its own stop, which is also given with this one."""
        follower = StopToken()
        with self._on_stop(follower.set):
            if self.is_set():
                follower.set()
            yield follower

    @contextmanager
    def _on_stop(self, notify: Callable[[], None]) -> Iterator[None]:
        """Have the stop call that too, within the block. It may be a signal handler that does."""
        self._stop.rings.append(notify)
        try:
            yield
        finally:
            self._stop.rings.remove(notify)


class UntilStopped(NamedTuple, Generic[T_co]):
    """What goes on until a stop is given."""

    run: Callable[[StopToken], T_co]
    stop: StopToken

    def __call__(self, execute: object) -> T_co:
        return self.run(self.stop)


def token(stop: StopToken | None) -> StopToken:
    """The token, or without one a token that nobody sets. Raises TypeError."""
    if stop is None:
        return StopToken()
    if not isinstance(stop, StopToken):  # as a threading.Event, which rings no bells
        raise TypeError(
            f"stop must be a StopToken, not {stop!r}: create one with alkstore.StopToken()"
        )
    return stop


class _Stop:
    """What clones share."""

    def __init__(self) -> None:
        self.stopped_at: float | None = None
        self.wakeup = Wakeup()
        self.rings: list[Callable[[], None]] = []
