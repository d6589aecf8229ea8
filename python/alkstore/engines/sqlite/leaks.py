"""Frees the write lock of a connection that a handler has dropped without ending its transaction.

A sqlite3 connection is in a reference cycle with its statement cache, so only the garbage collector
closes it. A blocked worker allocates too little to start a collection. Unlike a rollback, a
collection cannot affect a connection that is still in use.
"""

from __future__ import annotations

import gc
from time import monotonic

WAIT_S = 0.25  # shorter waits for the lock are ordinary contention
_PAUSE_FACTOR, _MAX_PAUSE_S = 50, 10.0  # limit the share of time that collections take


class Collector:
    """Runs the garbage collector if a handler has ended since the last time."""

    def __init__(self) -> None:
        self.is_needed = False
        self._due_at = 0.0

    def due_in_s(self) -> float:
        return self._due_at - monotonic()

    def collect(self) -> None:
        if self.is_needed and (started_at := monotonic()) >= self._due_at:
            self.is_needed = False
            gc.collect()
            now = monotonic()
            self._due_at = now + min(_PAUSE_FACTOR * (now - started_at), _MAX_PAUSE_S)


collector = Collector()
