"""Transient errors: which calls are retried, after how long, and how often that is logged."""

import logging
import threading
import time
from collections.abc import Callable

from ..errors import AlkstoreError, Busy, Unavailable, is_missing_privilege, with_notes
from ..stop import StopToken
from .sqlite.errors import is_file_error

log = logging.getLogger("alkstore")


def is_permanent(error: Exception) -> bool:
    """True if retrying cannot help. Long-running loops retry after every other error."""
    return isinstance(error, AlkstoreError) and not isinstance(error, Busy | Unavailable)


class Backoff:
    """Exponential backoff: the delay starts at `first_s` and doubles up to `max_s`."""

    def __init__(self, max_s: float = 2.0, first_s: float = 0.1) -> None:
        self._max_s = max_s
        self._next_s = self._first_s = min(first_s, max_s)

    def next_s(self) -> float:
        """Record a failure, and return the delay before the next attempt."""
        delay_s = self._next_s
        self._next_s = min(2 * delay_s, self._max_s)
        return delay_s

    def reset(self) -> bool:
        """Record a success. Return True if the delay had grown since the previous one."""
        failed = self._next_s > self._first_s
        self._next_s = self._first_s
        return failed


def retry(
    work: Callable[[], object],
    label: str,
    log_throttled: LogThrottle,
    stop: StopToken,
    backoff: Backoff | None = None,
    errors: tuple[type[Exception], ...] = (Busy, Unavailable),
    *,
    burst: bool = False,
) -> bool:
    """Call `work` until it returns, and log its transient `errors`. Return False if stopped.

    A `burst` worker does not wait for a SQLite file to be repaired.
    """
    backoff = backoff or Backoff()
    while not stop.is_set():
        try:
            work()
            return True
        except errors as error:
            if (
                is_missing_privilege(error)
                or is_permanent(error)
                or (burst and is_file_error(error))
            ):
                raise
            pause_s = backoff.next_s()
            log_throttled("%s: %s; trying again in %.1f s", label, error, pause_s)
            stop.wait(pause_s)
    return False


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
