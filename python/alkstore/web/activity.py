"""The last hour's attempts, as the overview and a queue's page show them."""

from collections import Counter
from dataclasses import dataclass, field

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
    # The recent attempts, by the milliseconds at which their run time's bucket ends.
    run_times: Counter[int] = field(default_factory=Counter)

    def add(self, row: Row, minutes_ago: int) -> None:
        """Add a row of the activity view. `minutes_ago` is 1 for the last full minute."""
        self.done[-minutes_ago] += row["done"]
        self.failed[-minutes_ago] += row["retried"] + row["failed"]
        if minutes_ago <= _RECENT_MINUTES:
            self.run_times.update({2**n: count for n, count in enumerate(row["took"])})

    @property
    def peak(self) -> int:
        return max(map(sum, zip(self.done, self.failed, strict=True)))
