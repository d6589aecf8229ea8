"""Renews all locks of a store on one thread and one connection, which end with the last lock."""

from bisect import insort
from collections.abc import Callable
from contextlib import ExitStack
from functools import cache
from threading import Condition, Thread
from time import monotonic
from typing import Protocol
from weakref import WeakKeyDictionary

from .interface import Engine, Session


class Lease(Protocol):
    _renew_at: float  # a monotonic time

    def _renew(self, session: Callable[[], Session]) -> float | None:
        """Try to renew. Return the seconds until the next try, or None for no more. Never raise."""


class Renewer:
    """Its session is outside the pool, so that the application's calls cannot delay a renewal."""

    def __init__(self) -> None:
        # Reentrant, because a lock's block can be garbage-collected while this is held.
        self._changed = Condition()
        self._leases: list[Lease] = []  # the next to renew is first
        self._is_running = False

    def add(self, lease: Lease, pause_s: float, engine: Engine) -> None:
        with self._changed:
            if not self._is_running:
                Thread(target=self._run, args=[engine], name="lock renewals", daemon=True).start()
                self._is_running = True
            lease._renew_at = monotonic() + pause_s
            insort(self._leases, lease, key=lambda each: each._renew_at)
            self._changed.notify()

    def remove(self, lease: Lease) -> bool:
        """Return False if the lease had been removed already."""
        with self._changed:
            if lease not in self._leases:
                return False
            self._leases.remove(lease)
            self._changed.notify()
            return True

    def _run(self, engine: Engine) -> None:
        with ExitStack() as stack:
            session = cache(lambda: stack.enter_context(engine.session()))
            while lease := self._wait_for_next():
                pause_s = lease._renew(session)
                with self._changed:
                    if self.remove(lease) and pause_s is not None:
                        self.add(lease, pause_s, engine)

    def _wait_for_next(self) -> Lease | None:
        with self._changed:
            while self._leases:
                lease = self._leases[0]
                if lease._renew_at <= monotonic():
                    return lease
                self._changed.wait(lease._renew_at - monotonic())
            self._is_running = False
            return None


# A forked child has its own engine, and so does not renew its parent's locks.
_renewers: WeakKeyDictionary[Engine, Renewer] = WeakKeyDictionary()


def renewer_of(engine: Engine) -> Renewer:
    return _renewers.setdefault(engine, Renewer())
