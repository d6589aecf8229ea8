"""Repeats database work that failed, until it succeeds or a shutdown starts."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ..errors import Busy, Unavailable, is_missing_privilege
from ..stop import StopToken
from .backoff import Backoff, is_permanent
from .base_store import BaseStore


def retry(
    work: Callable[[], object],
    label: str,
    store: BaseStore[Any],
    stop: StopToken,
    backoff: Backoff | None = None,
    errors: tuple[type[Exception], ...] = (Busy, Unavailable),
) -> bool:
    """Call `work` until it returns, and log its transient `errors`. Return False if stopped."""
    backoff = backoff or Backoff()
    while not stop.is_set():
        try:
            work()
            return True
        except errors as error:
            if is_missing_privilege(error) or is_permanent(error):
                raise
            pause_s = backoff.next_s()
            store._engine.log_throttled("%s: %s; trying again in %.1f s", label, error, pause_s)
            stop.wait(pause_s)
    return False
