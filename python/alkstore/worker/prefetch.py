"""Decides how many jobs a worker prefetches, and when it releases them."""

_PREFETCH_WINDOW_S = 0.25  # prefetch at most this much work, so that other workers get the rest
_STALE_AFTER_S = 1.0  # release prefetched jobs that wait this long behind slow handlers
# The same for jobs that occupy a slot of a limit, which another worker could use meanwhile.
_LIMITED_WINDOW_S, _LIMITED_STALE_AFTER_S = 0.01, 0.1

_PREFETCH_PER_JOB = 4  # with fewer, a burst of short jobs would need many more round trips
# How long a job may exceed the average run time before those behind it are released. If this did
# not grow, every slow job in a backlog would cost a release and a new claim.
_MIN_PATIENCE_S, _PATIENCE_PER_JOB_S = 0.05, 0.002


class PrefetchPolicy:
    """Sizes a worker's prefetch from its recent jobs, with a slow start.

    A worker that has caught up with its queues may have idle peers, and its next jobs may be long.
    It therefore prefetches nothing. Each job that it finishes without catching up again is evidence
    of a backlog, which lets it prefetch more jobs and keep them longer.
    """

    def __init__(self, max_jobs: int) -> None:
        self._max_jobs = max_jobs
        self._average_run_s: float | None = None  # an exponential moving average
        self._streak = 0  # the jobs finished since the worker last caught up

    def record_finished(self, run_s: float) -> None:
        """Record that a handler has finished a job."""
        self._streak += 1
        average_s = run_s if self._average_run_s is None else self._average_run_s
        self._average_run_s = average_s + (run_s - average_s) / 10

    def record_caught_up(self) -> None:
        """Record that no queue has a job to claim."""
        self._streak = 0

    def target(self, handlers: int) -> int:
        """Return how many jobs to keep prefetched."""
        in_window = int(self.starts_in(_PREFETCH_WINDOW_S, handlers))
        return min(self._max_jobs, self._earned(), in_window)

    def max_limited(self, handlers: int) -> int:
        """Return the most jobs to prefetch if they occupy the slots of a limit."""
        return int(self.starts_in(_LIMITED_WINDOW_S, handlers))

    def stale_at(self, started_at: float, claimed_at: float, holds_slots: bool) -> float:
        """Return when to release the prefetched jobs, if no handler has become free by then.

        The arguments are the times of the last start of a job and of the last claim, and whether
        the prefetched jobs count toward a limit.
        """
        patience_s = _MIN_PATIENCE_S + _PATIENCE_PER_JOB_S * self._streak
        overdue_at = started_at + (self._average_run_s or 0.0) + patience_s
        longest_s = _LIMITED_STALE_AFTER_S if holds_slots else _STALE_AFTER_S
        return min(overdue_at, started_at + longest_s, claimed_at + longest_s)

    def starts_in(self, seconds: float, handlers: int) -> float:
        """Return how many jobs the handlers start in this time, or 0 before any has finished."""
        if self._average_run_s is None:
            return 0.0
        return handlers * seconds / max(self._average_run_s, 1e-6)

    def finishes_within(self, seconds: float) -> bool:
        """True if recent jobs have taken less than this on average."""
        return self._average_run_s is not None and self._average_run_s < seconds

    def _earned(self) -> int:
        return _PREFETCH_PER_JOB * max(0, self._streak - 1)  # a lone job shows no backlog
