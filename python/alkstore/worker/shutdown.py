"""Whether a worker is shutting down, and how long its running handlers may still take."""

from __future__ import annotations

import time
from math import inf

from ..stop import StopToken
from .settings import Settings


class Shutdown:
    """The shutdown state of one `Worker.run` call, shared by its threads.

    Setting the stop token, as SIGTERM does, starts a graceful shutdown: running handlers get
    `drain_s` seconds. An exception such as KeyboardInterrupt forces one, with no time to drain.
    """

    def __init__(self, settings: Settings, stop: StopToken) -> None:
        self.stop = stop
        self._settings = settings
        self._requested_at = inf  # by the worker itself, which must not set the caller's token
        self._forced_at = inf
        self.is_leaving_lifespan = False
        self.error: BaseException | None = None  # what `run()` raises afterward

    def is_requested(self) -> bool:
        return self.stop.is_set() or self._requested_at < inf

    def request(self) -> None:
        """Start a graceful shutdown."""
        self._requested_at = min(self._requested_at, time.monotonic())

    def fail(self, error: BaseException) -> None:
        """Start a graceful shutdown because of an error. Only the first error is kept."""
        if self.error is None:
            self.error = error
        self.request()

    def force(self) -> None:
        """End the drain period now."""
        self.request()
        self._forced_at = min(self._forced_at, time.monotonic())

    def drain_deadline(self) -> float:
        """Return the monotonic time by which handlers must finish, or infinity if there is none."""
        stopped_at, drain_s = self.stop._stopped_at, self._settings.drain_s
        started_at = min(self._requested_at, inf if stopped_at is None else stopped_at)
        return min(inf if drain_s is None else started_at + drain_s, self._forced_at)
