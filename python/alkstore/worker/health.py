"""Whether a worker is able to work, for its check-ins and for health checks."""

from __future__ import annotations

import time
from collections.abc import Collection
from math import inf
from typing import Protocol

STUCK_S = 45.0  # so that a health check fails within a minute


class _Executor(Protocol):
    def is_stuck(self) -> bool: ...


class Health:
    """The dispatcher updates this state, and any thread may read it."""

    def __init__(self) -> None:
        self.executors: Collection[_Executor] = ()
        self._round_at = inf  # while the worker is starting or shutting down

    def start_round(self) -> None:
        self._round_at = time.monotonic()

    def stop(self) -> None:
        self.executors, self._round_at = (), inf

    def is_claiming(self) -> bool:
        return self._round_at < inf

    def problem(self, database_back_at: float = -inf) -> str | None:
        """Return what is stuck. The dispatcher is excused until the database was last back."""
        if time.monotonic() - max(self._round_at, database_back_at) > STUCK_S:
            return "the dispatcher is stuck"
        if any(executor.is_stuck() for executor in self.executors):
            return "the event loop is blocked, or every child process is stuck"
        return None
