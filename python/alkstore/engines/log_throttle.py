"""What goes wrong and will be tried again: logged without a flood, and not at once."""

from __future__ import annotations

import logging
import threading
import time

from ..errors import AlkstoreError, Busy, Unavailable

log = logging.getLogger("alkstore")


def is_permanent(error: Exception) -> bool:
    """Whether no time will cure it. Loops end for that, and for nothing else that a call raises."""
    return isinstance(error, AlkstoreError) and not isinstance(error, Busy | Unavailable)


class LogThrottle:
    """Those of a store, of all its threads together: a line a second.

    What has not been told for longer goes first, so that no trouble hides another.
    """

    def __init__(self) -> None:
        self._lock = threading.RLock()  # a consumer may be collected, and complain, at any point
        self._silent_until = 0.0
        self._told_at: dict[str, float] = {}
        self._untold: set[str] = set()

    def __call__(self, message: str, *values: object) -> bool:
        """True when it was told."""
        with self._lock:
            now = time.monotonic()
            told_at = self._told_at.get(message, 0.0)
            others = [self._told_at.get(other, 0.0) for other in self._untold - {message}]
            waits = now < self._silent_until + 1 and any(other < told_at for other in others)
            if now < self._silent_until or waits:
                self._untold.add(message)
                return False
            self._untold.discard(message)
            self._told_at[message] = now
            self._silent_until = now + 1
        log.warning(message, *map(_in_a_line, values))
        return True


def _in_a_line(value: object) -> object:
    """An error without what PostgreSQL tells of where in its functions it came from."""
    if isinstance(value, Exception):
        return (str(value).splitlines() or [type(value).__name__])[0]
    return value


class Backoff:
    """How long to leave alone what has failed: a little longer each time, up to `longest_s`."""

    def __init__(self, longest_s: float = 2.0) -> None:
        self._longest_s = longest_s
        self._next_s = self._first_s = min(0.1, longest_s)

    def next_s(self) -> float:
        """After a failure. The first ones are short."""
        pause_s = self._next_s
        self._next_s = min(2 * pause_s, self._longest_s)
        return pause_s

    def reset(self) -> bool:
        """After a success. True when there have been failures since the last one."""
        failed = self._next_s > self._first_s
        self._next_s = self._first_s
        return failed
