"""What `compare.py` measures: kinds of figures, and the figures of all rounds."""

from __future__ import annotations

from statistics import median
from typing import NamedTuple


class Kind(NamedTuple):
    title: str
    unit: str
    less_is_better: bool = False


ONE = Kind("single enqueue", "jobs/s")
MANY = Kind("batch enqueue", "jobs/s")
WORK = Kind("throughput", "jobs/s")
HELD = Kind("throughput with a held snapshot", "jobs/s")
BACKLOG = Kind("throughput with a large backlog", "jobs/s")
WAKE = Kind("wake-up latency", "ms", less_is_better=True)
CPU = Kind("CPU time per job", "µs", less_is_better=True)
KINDS = [ONE, MANY, WORK, HELD, BACKLOG, WAKE, CPU]


class Figures(NamedTuple):
    """Of one peer and one kind."""

    rounds: list[float]

    @property
    def middle(self) -> float:
        return median(self.rounds)

    def __str__(self) -> str:
        least, most = short(min(self.rounds)), short(max(self.rounds))
        return f"{short(self.middle)}<br>{least} to {most}"


def short(value: float) -> str:
    """To three digits."""
    value = float(f"{value:.3g}")
    return f"{value:,.0f}" if value >= 100 else f"{value:g}"


Results = dict[Kind, dict[str, Figures]]  # by the name of the peer
