"""A cache that lets concurrent requests share one query result."""

from __future__ import annotations

from collections.abc import Callable
from threading import Lock
from time import monotonic
from typing import Generic, TypeVar

T = TypeVar("T")

_REST = 20  # times as long as a reading took, until the next one


class Shared(Generic[T]):
    """Caches the result of `read` for 20 times as long as the call took.

    The query therefore runs about 5% of the time at most, however many requests there are. An
    error is raised in every request that was waiting for the call, and is not cached.
    """

    def __init__(self, read: Callable[[], T]) -> None:
        self._read = read
        self._lock = Lock()
        self._found: T
        self._good_until = 0.0
        self._error = Exception()
        self._failed_at = 0.0

    def __call__(self) -> T:
        came_at = monotonic()
        with self._lock:
            if self._failed_at > came_at:  # else each would wait in turn for a server that is away
                raise self._error
            if (began := monotonic()) >= self._good_until:
                try:
                    self._found = self._read()
                except Exception as error:
                    self._error, self._failed_at = error, monotonic()
                    raise
                self._good_until = monotonic() + _REST * (monotonic() - began)
            return self._found
