"""Frees the write lock of a connection that a handler has dropped without ending its transaction.

A sqlite3 connection is in a reference cycle with its statement cache, so only the garbage collector
closes it. A blocked worker allocates too little to start a collection. Unlike a rollback, a
collection cannot affect a connection that is still in use.
"""

import gc
import sys
from contextlib import closing
from time import monotonic

from ...errors import AlkstoreError, Busy
from ..retries import LogThrottle
from .connections import connected

WAIT_S = 0.25  # shorter waits for the lock are ordinary contention
LONG_WAIT_S = 2.0  # justifies a full collection, which can take as long in a large heap
_PAUSE_FACTOR, _MAX_PAUSE_S = 50, 10.0  # limit the share of time that full collections take
# In a free-threaded build, every collection is a full one, and stops all threads.
_HAS_GENERATIONS = "free-threading" not in sys.version

_log_throttled = LogThrottle()


class Collector:
    """Runs the garbage collector for a locked file, if a handler has ended since the last time."""

    def __init__(self) -> None:
        self.is_needed = False
        self._due_at = 0.0

    def collect(self, is_full: bool) -> None:
        if not self.is_needed:
            return
        if not is_full or (started_at := monotonic()) < self._due_at:
            if gc.isenabled() and _HAS_GENERATIONS:
                gc.collect(1)  # the connection is usually among the young objects
            return
        self.is_needed = False
        if gc.isenabled():
            gc.collect()
            now = monotonic()
            self._due_at = now + min(_PAUSE_FACTOR * (now - started_at), _MAX_PAUSE_S)
        else:
            _log_throttled(
                "the database is locked and garbage collection is disabled: if a handler opens "
                "its own sqlite3 connection, it must close it"
            )


collector = Collector()


def is_locked(path: str) -> bool:
    """True if a connection, in any process, holds the write lock for 20 ms."""
    try:
        with connected(path, 0.02, create=False) as connection, closing(connection):
            connection.execute("BEGIN IMMEDIATE")
    except AlkstoreError as error:
        return isinstance(error, Busy)
    return False
