"""A cache that lets concurrent requests share one query result."""

from collections.abc import Callable
from threading import Lock
from time import monotonic

# A result stays valid for this many times the duration of the call that produced it.
_TTL_FACTOR = 20


class QueryCache[T]:
    """Caches a result for 20 times as long as the call took.

    The query therefore runs about 5% of the time at most, however many requests there are. An
    error is raised in every request that was waiting for the call, and is not cached.
    """

    def __init__(self, read: Callable[[], T]) -> None:
        self._read = read
        self._lock = Lock()
        self._result: T
        self._expires_at = 0.0
        self._error = Exception()
        self._failed_at = 0.0

    def __call__(self) -> T:
        requested_at = monotonic()
        with self._lock:
            # Share a failure that occurred while this request waited for the lock. Otherwise each
            # waiting request would time out in turn on an unreachable server.
            if self._failed_at > requested_at:
                raise self._error
            if (started_at := monotonic()) >= self._expires_at:
                try:
                    self._result = self._read()
                except Exception as error:
                    self._error, self._failed_at = error, monotonic()
                    raise
                ttl_s = _TTL_FACTOR * (monotonic() - started_at)
                self._expires_at = monotonic() + ttl_s
            return self._result
