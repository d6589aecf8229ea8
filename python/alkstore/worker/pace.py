"""Estimates how many prefetched jobs the handlers start while a claim is under way."""

from __future__ import annotations

import time

_MAX_ROUND_S = 0.02  # a claim that takes longer has probably waited for a lock


class Pace:
    """Compares the time that a claim takes with the rate at which prefetched jobs start.

    The rate is measured over whole batches. The run times of single jobs would be misleading,
    because they include waiting for the GIL. `InFlight` calls this class with its lock held.
    """

    def __init__(self) -> None:
        self._round_s = 0.0  # exponential moving averages
        self._s_per_job: float | None = None
        self._waiting = 0  # the jobs that had to wait after the last claim
        self._claimed_at = 0.0

    def claimed(self, round_s: float | None, waiting_before: int, waiting_after: int) -> None:
        """Record a claim, with the numbers of jobs that wait for a handler before and after it."""
        self._sample(waiting_before)
        if round_s is not None:
            self._round_s += (min(round_s, _MAX_ROUND_S) - self._round_s) / 4
        self._waiting, self._claimed_at = waiting_after, time.monotonic()

    def all_started(self) -> None:
        """Record that no job is waiting for a handler any more."""
        self._sample(0)

    def forget(self) -> None:
        """Drop the estimate, because jobs were released instead of started."""
        self._waiting, self._s_per_job = 0, None

    def starts_per_round(self) -> int:
        """Return half of the jobs that are expected to start during a claim, for a safe margin."""
        return int(self._round_s / self._s_per_job / 2) if self._s_per_job else 0

    def _sample(self, still_waiting: int) -> None:
        if self._waiting:
            started = max(1, self._waiting - still_waiting)
            s_per_job = (time.monotonic() - self._claimed_at) / started
            average_s = self._s_per_job or s_per_job
            self._waiting, self._s_per_job = 0, average_s + (s_per_job - average_s) / 4
