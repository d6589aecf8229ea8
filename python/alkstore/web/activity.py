"""The last hour's attempts, as the overview and a queue's page show them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import zip_longest

from .._ops.views import Row

MINUTES = 60  # the number of bars in a chart
# Run-time percentiles cover only this many recent minutes.
_RECENT_MINUTES = 10


def _zeros() -> list[int]:
    return [0] * MINUTES


@dataclass
class HourlyActivity:
    """The finished attempts in each of the last 60 full minutes, oldest first."""

    done: list[int] = field(default_factory=_zeros)
    failed: list[int] = field(default_factory=_zeros)  # retried or failed
    run_times: list[int] = field(default_factory=list)  # a histogram of recent attempts

    def add(self, row: Row, minutes_ago: int) -> None:
        """Add a row of the activity view. `minutes_ago` is 1 for the last full minute."""
        self.done[-minutes_ago] += row["done"]
        self.failed[-minutes_ago] += row["retried"] + row["failed"]
        if minutes_ago <= _RECENT_MINUTES:
            self.run_times = [
                a + b for a, b in zip_longest(self.run_times, row["took"], fillvalue=0)
            ]

    @property
    def peak(self) -> int:
        return max(map(sum, zip(self.done, self.failed, strict=True)))


def quantile_range(histogram: Sequence[int], fraction: float) -> tuple[int, int] | None:
    """Return the milliseconds between which a quantile lies, or None if the histogram is empty.

    Bucket n holds durations from 2^(n-1) to 2^n ms, and bucket 0 those below 1 ms.
    """
    remaining = fraction * sum(histogram)
    for n, count in enumerate(histogram):
        if count and remaining <= count:
            return (1 << n) // 2, 1 << n
        remaining -= count
    return None
