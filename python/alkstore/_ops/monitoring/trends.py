"""Time series of runs, durations and backlogs. SQL: task_activity, backlog_history."""

import json
from collections import Counter
from collections.abc import Mapping
from typing import Literal

from ..views import Views
from .task_stats import selection

# The length and number of a span's periods. They match the longest rows that the span contains.
_PERIODS = {"hour": (300, 12), "day": (3600, 24), "week": (21600, 28)}


def periods_of(span: str, now: int) -> range:
    """Return the start of each period. The last one contains `now`."""
    step, count = _PERIODS[span]
    end = (now // step + 1) * step
    return range(end - count * step, end, step)


def read_runs(
    views: Views, periods: range, queue: str | None, task: str | None
) -> tuple[list[int], list[int]]:
    """Return the successful and the failed attempts of each period."""
    index, within = _period_sql(views, periods, "started_at")
    sql = f"""
        SELECT {index}, sum(done), sum(retried + failed) FROM alkstore.task_activity
        WHERE {selection(views, queue, task)} AND {within} GROUP BY 1"""
    done, failed = [0] * len(periods), [0] * len(periods)
    for n, *counts in views.rows(sql, ()):
        done[n], failed[n] = map(int, counts)
    return done, failed


def read_durations(
    views: Views, periods: range, queue: str, task: str | None, column: Literal["took", "waited"]
) -> list[Counter[int]]:
    """Return a histogram for each period, which counts the attempts by milliseconds."""
    index, within = _period_sql(views, periods, "started_at")
    sql = f"""
        SELECT {index}, CAST({column} AS text) FROM alkstore.task_activity
        WHERE {selection(views, queue, task)} AND {within}"""
    histograms = [Counter[int]() for _ in periods]
    for n, text in views.rows(sql, ()):
        for ms, count in json.loads(text).items():
            histograms[n][int(ms)] += count
    return histograms


def read_backlog(views: Views, periods: range, queue: str) -> tuple[list[int | None], set[int]]:
    """Return each period's largest sample, if any, and the indexes of those that were capped."""
    index, within = _period_sql(views, periods, "sampled_at")
    sql = f"""
        SELECT {index}, max(ready), count(*) FILTER (WHERE capped) FROM alkstore.backlog_history
        WHERE {selection(views, queue, None)} AND {within} GROUP BY 1"""
    rows = [*views.rows(sql, ())]
    peaks = {n: ready for n, ready, _ in rows}
    return [*map(peaks.get, range(len(periods)))], {n for n, _, capped in rows if capped}


def percentile(histogram: Mapping[int, int], percent: int) -> int | None:
    """Return the nearest-rank percentile, as the views do, or None without any attempt."""
    remaining = percent * sum(histogram.values())
    for ms, count in sorted(histogram.items()):
        remaining -= 100 * count
        if count and remaining <= 0:
            return ms
    return None


def _period_sql(views: Views, periods: range, column: str) -> tuple[str, str]:
    """Return SQL for the index of a timestamp's period, and a condition that it has one."""
    seconds = views.to_unix_sql.format(column)
    return (
        f"({seconds} - {periods.start}) / {periods.step}",
        f"{seconds} BETWEEN {periods.start} AND {periods.stop - 1}",
    )
