"""Interleaved rounds, and the medians and ratios of their results."""

from collections.abc import Callable, Iterable, Sequence
from statistics import median
from typing import NamedTuple

from bench.harness.report import short


def in_order[Case](cases: Iterable[Case], number: int) -> list[Case]:
    """Reverse every second round, so that a drift in the machine's speed affects cases equally."""
    return list(cases)[:: -1 if number % 2 else 1]


def interleave[Case, Result](
    cases: Iterable[Case], measure: Callable[[Case], Result], rounds: int
) -> dict[Case, list[Result]]:
    """Measure every case once in each round, and return the results by case."""
    results: dict[Case, list[Result]] = {case: [] for case in cases}
    for number in range(rounds):
        for case in in_order(results, number):
            results[case].append(measure(case))
    return results


class Figures(NamedTuple):
    """One value from each round."""

    rounds: Sequence[float]

    @property
    def median(self) -> float:
        return median(self.rounds)

    @property
    def range(self) -> str:
        if len(self.rounds) == 1:
            return "one round"
        return f"{short(min(self.rounds))} to {short(max(self.rounds))}"

    def __str__(self) -> str:
        return f"{short(self.median)} ({self.range})"


def ratio(values: Sequence[float], baselines: Sequence[float] | None = None) -> str:
    """Divide each value by the baseline of its own round, if any. Return the median and range."""
    baselines = [1] * len(values) if baselines is None else baselines
    ratios = [value / baseline for value, baseline in zip(values, baselines, strict=True)]
    spread = "one round" if len(ratios) == 1 else f"{min(ratios):.2f} to {max(ratios):.2f}"
    return f"{median(ratios):.2f} ({spread})"
