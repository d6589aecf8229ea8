"""Prometheus metrics, computed from the views. Requires the prometheus-client package."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from copy import copy
from itertools import accumulate, zip_longest
from typing import Any

from prometheus_client.core import (
    CounterMetricFamily,
    GaugeMetricFamily,
    HistogramMetricFamily,
    Metric,
)
from prometheus_client.registry import Collector

from .views import COUNTS, NOTHING, Row, Views

# Upper bounds of buckets, as n of 2^n ms. Always the same, or quantiles over time would be wrong.
_WAITED = range(9, 25)  # 0.5 s, for waits are known in whole seconds, to 4.7 hours
_TOOK = range(23)  # 1 ms to 1.2 hours


class Metrics(Collector):
    """A collector for a prometheus-client registry. It calls `read` on every scrape."""

    def __init__(self, read: Callable[[], Iterable[Metric]]) -> None:
        self._read = read

    def collect(self) -> Iterable[Metric]:
        return self._read()


def metrics(views: Views) -> list[Metric]:
    """Return all metrics, read from a single snapshot of the database."""
    with views.snapshot():
        now, queues = views.stats()
        _, workers = views.workers()
        _, activity = views.activity()
        _, streams = views.streams()
        _, findings = views.findings()
    # A queue that holds nothing any more keeps its series.
    stats = {row["queue"]: NOTHING for row in activity} | {row["queue"]: row for row in queues}
    kinds = Counter((row["severity"], row["finding"]) for row in findings)
    return [
        *_present(now, stats, workers),
        *_ended(activity),
        _gauge(
            "alkstore_consumer_lag",
            "Number of stream events that the consumer has not read yet.",
            ("stream", "consumer"),
            ((r["stream"], r["consumer"], r["lag"]) for r in streams if r["consumer"] is not None),
        ),
        _gauge(
            "alkstore_findings",
            "Number of problems reported by alkstore doctor.",
            ("severity", "finding"),
            ((*kind, count) for kind, count in kinds.items()),
        ),
    ]


def without_counts(found: Iterable[Metric]) -> Iterator[Metric]:
    """Remove each histogram's _count, which OpenMetrics 1.0 does not allow without a _sum."""
    for metric in map(copy, found):
        if metric.type == "histogram":
            metric.samples = [s for s in metric.samples if s.name != f"{metric.name}_count"]
        yield metric


def _present(now: int, stats: dict[str, Row], workers: Sequence[Row]) -> Iterator[Metric]:
    yield _gauge(
        "alkstore_jobs",
        "Number of jobs in the queue, by condition.",
        ("queue", "condition"),
        ((queue, count, row[count]) for queue, row in stats.items() for count in COUNTS),
    )
    yield _gauge(
        "alkstore_oldest_ready_age_seconds",
        "Time that the oldest ready job has been waiting.",
        ("queue",),
        ((queue, now - (row["oldest_ready_at"] or now)) for queue, row in stats.items()),
    )
    yield _gauge(
        "alkstore_workers",
        "Number of workers that checked in recently.",
        ("queue",),
        ((queue, row["workers"]) for queue, row in stats.items()),
    )
    for column, name, says in (
        ("handlers", "alkstore_handlers", "Number of jobs the workers can run concurrently."),
        ("busy", "alkstore_handlers_busy", "Number of jobs the workers are running."),
    ):
        sums = dict.fromkeys(stats, 0)
        for worker in workers:
            sums[worker["queue"]] += worker[column]
        yield _gauge(name, says, ("queue",), sums.items())


def _ended(activity: Sequence[Row]) -> Iterator[Metric]:
    """What the workers have told ever: these never fall."""
    queues: dict[str, list[Row]] = defaultdict(list)
    for row in activity:
        queues[row["queue"]].append(row)
    attempts = CounterMetricFamily(
        "alkstore_attempts", "Number of finished attempts, by outcome.", labels=("queue", "outcome")
    )
    for queue, rows in queues.items():
        for outcome in ("done", "retried", "failed"):
            attempts.add_metric(_texts(queue, outcome), sum(row[outcome] for row in rows))
    yield attempts
    for column, bounds, name, says in (
        ("waited", _WAITED, "alkstore_wait_seconds", "Time that jobs were ready before a claim."),
        ("took", _TOOK, "alkstore_handler_seconds", "Handler run time per attempt."),
    ):
        histogram = HistogramMetricFamily(name, says, labels=("queue",))
        for queue, rows in queues.items():
            buckets = _buckets([row[column] for row in rows], bounds)
            histogram.add_metric(_texts(queue), buckets, sum_value=None)
            # The database stores no sum, and without one the client library omits the count.
            [label] = _texts(queue)
            histogram.add_sample(f"{name}_count", {"queue": label}, buckets[-1][1])
        yield histogram


def _buckets(counts: Sequence[Sequence[int]], bounds: range) -> list[tuple[str, float]]:
    """Histograms as one of Prometheus', of which each bucket has those below in it as well."""
    below = [*accumulate(map(sum, zip_longest(*counts, fillvalue=0)))] or [0]
    ends = [(str(2**n / 1000), below[min(n, len(below) - 1)]) for n in bounds]
    return [*ends, ("+Inf", below[-1])]


def _gauge(name: str, says: str, labels: Sequence[str], rows: Iterable[Sequence[Any]]) -> Metric:
    """Each row has the labels, and then the value."""
    gauge = GaugeMetricFamily(name, says, labels=labels)
    for *names, value in rows:
        gauge.add_metric(_texts(*names), value)
    return gauge


def _texts(*names: str) -> list[str]:
    """SQLite may hold text that is not UTF-8, and one such name must not stop all metrics."""
    return [name.encode("utf-8", "backslashreplace").decode() for name in names]
