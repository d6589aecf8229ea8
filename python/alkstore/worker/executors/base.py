"""The interface between the dispatcher and the code that runs handlers."""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections.abc import Collection
from contextlib import AbstractContextManager
from types import FrameType

from ...consume.claimed_job import ClaimedJob
from ..health import STUCK_S as STUCK_S
from ..routes import Route


class Executor(ABC):
    """Runs handlers, and reports exactly one `Outcome` for each job through a callback.

    The callback may be called from any thread. An outcome holds the error as text, so an executor
    does not have to run the handler in this process.

    An executor does not claim, send heartbeats, ack, or limit concurrency. If it can interrupt a
    handler, it enforces the route's `timeout_s`. `TimeLimits` deals with handlers that run on.
    """

    always_ends_handlers = False
    """True if no handler can outlast its time limit, so that `TimeLimits` need not watch it."""

    @abstractmethod
    def running(self) -> AbstractContextManager[None]:
        """Start the executor for a block. Leaving it must not wait long for running handlers."""

    @abstractmethod
    def submit(self, claimed: ClaimedJob, route: Route) -> None:
        """Start a job's handler without blocking. Any thread may call this."""

    @abstractmethod
    def cancel(self, claimed: ClaimedJob) -> None:
        """Interrupt the job's handler if it runs here and can be interrupted. Do not block."""

    def abandon(self, claimed: ClaimedJob) -> None:
        """Note that the worker has reported the job's timeout, so that it is not logged again."""
        return

    def run_s(self, claimed: ClaimedJob) -> float:
        """Return the seconds that count toward the time limit of a submitted job."""
        return time.monotonic() - claimed.started_at

    def frame(self, claimed: ClaimedJob) -> FrameType | None:
        """Return the innermost frame of the job's handler, if a thread is executing it."""
        return None

    def check(self) -> Collection[str]:
        """Release the jobs that cannot start, and return the queues to leave alone for now.

        The dispatcher calls this in every round, and at least once a second.
        """
        return ()

    def is_blocked(self, claimed: ClaimedJob) -> bool:
        """True if the job is on an event loop that `check` has found to be blocked."""
        return False

    def is_stuck(self) -> bool:
        """True if no handler has been able to make progress for `STUCK_S`. Any thread may ask."""
        return False

    def reserve_spares(self, count: int) -> bool:
        """Prepare to run `concurrency` jobs beside `count` hung ones, or return False."""
        return False

    @abstractmethod
    def cancel_all(self) -> None:
        """Interrupt the running handlers if possible, because the drain period is over."""
