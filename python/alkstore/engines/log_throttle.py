"""Rate-limited logging for transient errors, and keeping the package's loggers enabled."""

from __future__ import annotations

import logging
import threading
import time

from ..errors import with_notes

log = logging.getLogger("alkstore")


def enable_loggers() -> None:
    """Undo `dictConfig` and `fileConfig`, which by default disable every existing logger."""
    for name, logger in logging.root.manager.loggerDict.copy().items():
        if name.partition(".")[0] == "alkstore" and isinstance(logger, logging.Logger):
            logger.disabled = False


class LogThrottle:
    """Logs at most one warning per second for a store, across all of its threads.

    When several messages keep recurring, the one that was logged longest ago goes first, so that
    one error cannot hide another. Its priority lapses after a second, in case it has stopped
    recurring.
    """

    def __init__(self) -> None:
        # Reentrant, because a consumer can be garbage-collected, and log, while the lock is held.
        self._lock = threading.RLock()
        self._silent_until = 0.0
        self._logged_at: dict[str, float] = {}  # by format string
        self._suppressed: set[str] = set()  # dropped since they were last logged

    def __call__(self, message: str, *values: object) -> bool:
        """Log the warning unless it is throttled. Return True if it was logged."""
        with self._lock:
            now = time.monotonic()
            logged_at = self._logged_at.get(message, 0.0)
            others = [self._logged_at.get(other, 0.0) for other in self._suppressed - {message}]
            must_yield = now < self._silent_until + 1 and any(other < logged_at for other in others)
            if now < self._silent_until or must_yield:
                self._suppressed.add(message)
                return False
            self._suppressed.discard(message)
            self._logged_at[message] = now
            self._silent_until = now + 1
        log.warning(message, *map(_first_line, values))
        return True


def _first_line(value: object) -> object:
    """Shorten an exception to its first line and its notes, without PostgreSQL's CONTEXT lines."""
    if isinstance(value, Exception):
        return with_notes((str(value).splitlines() or [type(value).__name__])[0], value)
    return value
