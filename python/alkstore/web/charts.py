"""Computes the axes and coordinates of the charts that templates/charts.html draws.

Coordinates are percentages, so a chart fills any width while its text keeps its size.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from itertools import count
from typing import NamedTuple

from .._ops.monitoring.task_stats import format_ms
from .._ops.monitoring.trends import percentile, periods_of, read_backlog, read_durations
from .._ops.views import Views

_MAX_INTERVALS = 4  # on the vertical axis
_DAY_S = 86400
# By the length of a period: its name, and the seconds between the labels of the time axis.
_TIME_AXES = {300: ("5 minutes", 900), 3600: ("hour", 21600), 21600: ("6 hours", _DAY_S)}
_ROUND_SECONDS = (1, 2, 5, 10, 15, 60, 120, 300, 600, 900, 3600, 7200, 10800, 21600)


class Series(NamedTuple):
    label: str
    style: str  # a class in charts.css
    values: Sequence[int | None]  # one for each period; None if nothing was measured


@dataclass
class Chart:
    """Durations are drawn as lines, and counts as stacked bars."""

    title: str
    periods: range
    series: Sequence[Series]
    is_duration: bool = False
    capped: Collection[int] = ()  # the periods whose value is a lower bound
    latest: int | None = None  # if it is not the value of the last period
    empty_message: str = "No worker has reported a run in this time."

    @cached_property
    def heights(self) -> dict[int, int]:
        """The highest point of each period that has a value."""
        heights = {}
        for n, values in enumerate(zip(*(series.values for series in self.series), strict=True)):
            if known := [value for value in values if value is not None]:
                heights[n] = max(known) if self.is_duration else sum(known)
        return heights

    @property
    def summary(self) -> str:
        peak, last = max(self.heights, key=self.heights.__getitem__), max(self.heights)
        highest, latest = (self.format(self.heights[n], n) for n in (peak, last))
        if self.latest is not None:
            latest = f"{self.latest:,}"
        return f"{'p95 peak' if self.is_duration else 'Peak'} {highest}, latest {latest}"

    @cached_property
    def value_ticks(self) -> dict[int, str]:
        peak = max(self.heights.values(), default=0)
        return axis_ticks(peak, is_duration=self.is_duration)

    @property
    def time_ticks(self) -> dict[int, str]:
        _, every_s = _TIME_AXES[self.periods.step]
        pattern = "%a" if every_s == _DAY_S else "%H:%M"
        return {n: self.time(n, pattern) for n, at in enumerate(self.periods) if at % every_s == 0}

    def x(self, periods: float) -> str:
        return f"{periods / len(self.periods):.2%}"

    def y(self, value: int) -> str:
        return self.height(max(self.value_ticks) - value)

    def height(self, value: int) -> str:
        return f"{value / max(self.value_ticks):.2%}"

    def time(self, n: int, pattern: str = "%Y-%m-%d %H:%M") -> str:
        return datetime.fromtimestamp(self.periods[n], UTC).strftime(pattern)

    def format(self, value: int | None, n: int) -> str:
        if self.is_duration:
            return format_ms(value)
        return f"{'at least ' if n in self.capped else ''}{value:,}"


def axis_ticks(peak: int, *, is_duration: bool = False) -> dict[int, str]:
    """Return round values from zero to at least `peak`, with their labels."""
    peak = max(peak, 1)
    steps = _round_durations() if is_duration else _round_numbers()
    step = next(step for step in steps if step * _MAX_INTERVALS >= peak)
    return {
        value: format_ms(value) if is_duration and value else f"{value:,}"
        for value in range(0, peak + step, step)
    }


def runs_chart(periods: range, done: Sequence[int], failed: Sequence[int]) -> Chart:
    series = [Series("Succeeded", "main", done), Series("Failed", "failures", failed)]
    period, _ = _TIME_AXES[periods.step]
    return Chart(f"Runs per {period}", periods, series if any(done) or any(failed) else [])


def duration_chart(title: str, periods: range, histograms: Sequence[Mapping[int, int]]) -> Chart:
    series = [
        Series(f"p{percent}", style, [percentile(counts, percent) for counts in histograms])
        for percent, style in ((50, "main"), (95, "tail"))
    ]
    return Chart(title, periods, series, is_duration=True)


def backlog_chart(
    periods: range, ready: Sequence[int | None], capped: Collection[int], ready_now: int
) -> Chart:
    """`ready` has each period's largest sample. The last sample can be five minutes old."""
    peaks = list(ready)
    if any(peak is not None for peak in peaks):
        peaks[-1] = max(peaks[-1] or 0, ready_now)
    series = [Series("Most ready jobs", "main", peaks)]
    message = "No samples in this time. The backlog is sampled while a worker serves the queue."
    return Chart("Backlog", periods, series, capped=capped, latest=ready_now, empty_message=message)


class QueueTrends(NamedTuple):
    periods: range
    ready: Sequence[int | None]
    capped: Collection[int]
    waited: Sequence[Mapping[int, int]]


def read_queue_trends(views: Views, queue: str, span: str) -> QueueTrends:
    periods = periods_of(span, views.now())
    waited = read_durations(views, periods, queue, None, "waited")
    return QueueTrends(periods, *read_backlog(views, periods, queue), waited)


def queue_charts(trends: QueueTrends, ready_now: int) -> list[Chart]:
    return [
        backlog_chart(trends.periods, trends.ready, trends.capped, ready_now),
        duration_chart("Waiting time", trends.periods, trends.waited),
    ]


def _round_numbers() -> Iterator[int]:
    return (digit * 10**power for power in count() for digit in (1, 2, 5))


def _round_durations() -> Iterator[int]:
    yield from (1, 2, 5, 10, 20, 50, 100, 200, 500)
    yield from (1000 * seconds for seconds in _ROUND_SECONDS)
    yield from (1000 * _DAY_S * days for days in _round_numbers())
