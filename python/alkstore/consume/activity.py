"""Counts of a queue's finished attempts, which a worker reports in its check-ins."""

from __future__ import annotations

from collections import Counter, deque
from datetime import datetime, timedelta

from ..calls import CheckIn

_MS = timedelta(milliseconds=1)
_MAX_BUFFERED = 1_000_000  # limits memory if the maintenance thread hangs in a call


class QueueActivity:
    """What happened to the jobs of one queue since the last check-in.

    To keep the cost per job low, handler threads only append to `finished`. The maintenance thread
    aggregates the entries later.
    """

    def __init__(self) -> None:
        self.busy = 0  # handlers that are running a job of this queue
        # (call, claimed_at, run_at, run time in ms). Entries are discarded until enable().
        self.finished: deque[tuple[str, datetime, datetime, int]] = deque(maxlen=0)
        self.calls: Counter[str] = Counter()
        self.wait_times: Counter[int] = Counter()  # by histogram bucket
        self.run_times: Counter[int] = Counter()

    def enable(self) -> None:
        """Start keeping finished attempts."""
        self.finished = deque(maxlen=_MAX_BUFFERED)

    def aggregate(self) -> None:
        """Move the entries of `finished` into the counters."""
        if not self.finished:
            return
        # At high rates most entries are equal, so they are counted first.
        finished = Counter([self.finished.popleft() for _ in range(len(self.finished))])
        for (call, claimed_at, run_at, run_ms), number in finished.items():
            self.calls[call] += number
            self.wait_times[_bucket((claimed_at - run_at) // _MS)] += number
            self.run_times[_bucket(run_ms)] += number

    def check_in(self, worker_id: str, queue: str, handlers: int) -> CheckIn:
        """Return the arguments of a check-in that reports the aggregated counts."""
        if not self.calls:
            return CheckIn(worker_id, queue, handlers, self.busy, 0, 0, 0, [], [])
        return CheckIn(
            worker_id,
            queue,
            handlers,
            self.busy,
            done=self.calls["ack"],
            retried=self.calls["retry"],
            failed=self.calls["fail"],
            waited=_histogram(self.wait_times),
            took=_histogram(self.run_times),
        )

    def clear(self) -> None:
        """Reset the counters after a successful check-in."""
        for counts in (self.calls, self.wait_times, self.run_times):
            counts.clear()


def _bucket(ms: int) -> int:
    """Bucket i holds durations below 2**i ms, as the contract's [check-in] clause defines."""
    return max(0, ms).bit_length()


def _histogram(counts: Counter[int]) -> list[int]:
    return [counts[bucket] for bucket in range(max(counts, default=-1) + 1)]
