"""Decides whether a failed database call is retried, and after how long."""

from __future__ import annotations

from ..errors import AlkstoreError, Busy, Unavailable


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
