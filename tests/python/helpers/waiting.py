"""Polls for a condition, so that tests need no fixed sleeps."""

import time
from collections.abc import Callable


def until[T](condition: Callable[[], T], timeout_s: float = 60) -> T:
    """Wait until `condition` returns a true value, and return that value."""
    deadline = time.monotonic() + timeout_s
    while not (result := condition()):
        assert time.monotonic() < deadline, "timed out waiting for the condition"
        time.sleep(0.01)
    return result
