"""Prometheus metrics, computed from the views. Requires the prometheus-client package."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from copy import copy
from operator import add
from time import monotonic
from typing import Any

from prometheus_client.core import (
    CounterMetricFamily,
    GaugeMetricFamily,
    HistogramMetricFamily,
    Metric,
)
from prometheus_client.registry import Collector

from ..views import COUNTS, DOCTOR_TIMEOUT, EMPTY_STATS, Row, Views, base_queue

_OUTCOMES = ("done", "retried", "failed")

# Doctor gets this long even if the counts have used up the time.
_MIN_DOCTOR_S = 1.0

# The upper bounds of the histogram buckets, as exponents n of 2^n ms. They are fixed, because
# quantiles over time would be wrong if the buckets changed between scrapes.
_WAIT_BUCKETS = range(9, 25)  # 0.5 s to 4.7 hours; waits are measured in whole seconds
_RUN_TIME_BUCKETS = range(23)  # 1 ms to 1.2 hours

# "(other)" inherits the totals of names that are no longer used, which would look like a burst of
# attempts. Whole milliseconds add up exactly as floats, so merging periods cannot lower a sum.
_TASK_TOTALS = """
SELECT queue, task, sum(done), sum(retried), sum(failed),
  sum(CAST(took_ms AS double precision)), sum(CAST(waited_ms AS double precision))
FROM alkstore.task_activity WHERE task <> '(other)' GROUP BY queue, task ORDER BY queue, task"""

# A served queue has 1,440 rows of activity, so the database adds them up. Each result has a queue,
# an index n, and the sums of element n of `_OUTCOMES`, `waited` and `took`. PostgreSQL reads the
# view only once, because a router fetches all its rows from the shards each time.
_POSTGRES_TOTALS = """
SELECT a.queue, h.n - 1, sum(h.outcomes), sum(h.waited), sum(h.took)
FROM alkstore.activity a, unnest(ARRAY[a.done, a.retried, a.failed], a.waited, a.took)
  WITH ORDINALITY h (outcomes, waited, took, n)
GROUP BY 1, 2"""
_SQLITE_TOTALS = """
SELECT queue, h.key, h.value, 0, 0 FROM (
  SELECT queue, json_array(total(done), total(retried), total(failed)) AS outcomes
  FROM alkstore.activity GROUP BY queue), json_each(outcomes) h
UNION ALL
SELECT queue, h.key, 0, total(h.value), 0 FROM alkstore.activity, json_each(waited) h
WHERE h.value > 0 GROUP BY 1, 2
UNION ALL
SELECT queue, h.key, 0, 0, total(h.value) FROM alkstore.activity, json_each(took) h
WHERE h.value > 0 GROUP BY 1, 2"""


class MetricsCollector(Collector):
    """A collector for a prometheus-client registry. It calls `read` on every scrape."""

    def __init__(self, read: Callable[[], Iterable[Metric]]) -> None:
        self._read = read

    def collect(self) -> Iterable[Metric]:
        return self._read()


class ScrapedFindings:
    """Reads the findings for successive scrapes, and repeats the last ones if doctor times out.

    Without their series, Prometheus would resolve the alerts of problems that still exist.
    """

    def __init__(self) -> None:
        self._last: list[Row] = []

    def read(self, views: Views, deadline: float | None) -> list[Row]:
        timeout_s = None if deadline is None else max(deadline - monotonic(), _MIN_DOCTOR_S)
        found = views.findings_within(timeout_s)
        if DOCTOR_TIMEOUT in found:
            return [DOCTOR_TIMEOUT, *self._last]
        self._last = found
        return found


def read_metrics(
    views: Views, doctor: ScrapedFindings | None = None, deadline: float | None = None
) -> list[Metric]:
    """Return all metrics, read from a single snapshot of the database.

    Doctor is read last, and is cancelled at `deadline` on the monotonic clock.
    """
    with views.snapshot():
        now, queues = views.stats()
        _, workers = views.workers()
        activity = _activity_totals(views)
        _, streams = views.streams()
        tasks = [*views.rows(_TASK_TOTALS, ())]
        findings = (doctor or ScrapedFindings()).read(views, deadline)
    # A queue that is now empty keeps its time series, with zeros.
    stats = dict.fromkeys(activity, EMPTY_STATS) | {row["queue"]: row for row in queues}
    kinds = Counter((row["severity"], row["finding"]) for row in findings)
    return [
        *_queue_gauges(now, stats, workers),
        *_limit_gauges(stats),
        *_attempt_metrics(activity),
        *_task_counters(tasks),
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


def without_counts(families: Iterable[Metric]) -> Iterator[Metric]:
    """Remove each histogram's _count, which OpenMetrics 1.0 does not allow without a _sum."""
    for metric in map(copy, families):
        if metric.type == "histogram":
            metric.samples = [s for s in metric.samples if s.name != f"{metric.name}_count"]
        yield metric


def _queue_gauges(now: int, stats: dict[str, Row], workers: Sequence[Row]) -> Iterator[Metric]:
    """Yield the gauges that describe the current state of each queue."""
    yield _gauge(
        "alkstore_jobs",
        "Number of jobs in the queue, by condition.",
        ("queue", "condition"),
        ((queue, count, row[count]) for queue, row in stats.items() for count in COUNTS),
    )
    yield _gauge(
        "alkstore_retrying_jobs",
        "Number of the delayed jobs that wait for another attempt after a failure.",
        ("queue",),
        ((queue, row["retrying"]) for queue, row in stats.items()),
    )
    yield _gauge(
        "alkstore_oldest_ready_age_seconds",
        "Time that the oldest ready job has been waiting.",
        ("queue",),
        ((queue, now - (row["oldest_ready_at"] or now)) for queue, row in stats.items()),
    )
    yield _gauge(
        "alkstore_queue_paused",
        "1 if the queue is paused, otherwise 0.",
        ("queue",),
        ((queue, int(row["paused"])) for queue, row in stats.items()),
    )
    yield _gauge(
        "alkstore_queue_tenants",
        "Number of the queue's tenants that have jobs or are paused.",
        ("queue",),
        ((queue, row["tenants"]) for queue, row in _with_tenants(stats).items()),
    )
    yield _gauge(
        "alkstore_workers",
        "Number of workers that checked in recently.",
        ("queue",),
        ((queue, row["workers"]) for queue, row in stats.items()),
    )
    for column, name, help_text in (
        ("handlers", "alkstore_handlers", "Number of jobs the workers can run concurrently."),
        ("busy", "alkstore_handlers_busy", "Number of jobs the workers are running."),
    ):
        # A worker that checks in for several tenants reports the same handlers for each.
        combine: Callable[[int, int], int] = max if column == "handlers" else add
        by_worker = Counter[tuple[str, str]]()
        for worker in workers:
            key = base_queue(worker["queue"]), worker["worker_id"]
            by_worker[key] = combine(by_worker[key], worker[column])
        sums = dict.fromkeys(stats, 0)
        for (queue, _), count in by_worker.items():
            sums[queue] += count
        yield _gauge(name, help_text, ("queue",), sums.items())


def _with_tenants(stats: dict[str, Row]) -> dict[str, Row]:
    return {queue: row for queue, row in stats.items() if row["tenants"] or row["per_tenant"]}


def _limit_gauges(stats: dict[str, Row]) -> Iterator[Metric]:
    """Yield the gauges of queue limits. A limit that is not set has no series."""
    yield _gauge(
        "alkstore_queue_held",
        "1 if the queue's limit holds back its jobs, so that more workers would not help.",
        ("queue",),
        ((queue, int(row["held"])) for queue, row in stats.items()),
    )
    yield _gauge(
        "alkstore_queue_held_tenants",
        "Number of the queue's tenants whose limit holds back their jobs.",
        ("queue",),
        ((queue, row["held_tenants"]) for queue, row in _with_tenants(stats).items()),
    )
    for kind, column, scope in (
        ("queue", None, "the queue"),
        ("tenant", "per_tenant", "each tenant without limits of its own"),
        ("shared", "shared", "the queue and its tenants together"),
    ):
        found = ((queue, row[column] if column else row) for queue, row in stats.items())
        limits = [(queue, row) for queue, row in found if row]
        yield _gauge(
            f"alkstore_{kind}_concurrency_limit",
            f"Number of jobs that may run at once for {scope}.",
            ("queue",),
            ((queue, row["concurrency"]) for queue, row in limits if row["concurrency"]),
        )
        yield _gauge(
            f"alkstore_{kind}_rate_limit",
            f"Number of jobs that may be claimed per second for {scope}.",
            ("queue",),
            ((queue, row["rate"] / row["per_s"]) for queue, row in limits if row["rate"]),
        )


def _activity_totals(views: Views) -> dict[str, Row]:
    """Return each base queue's `outcomes`, `waited` and `took`, as counts by index."""
    totals = defaultdict[str, Row](lambda: defaultdict(Counter))
    sql = _POSTGRES_TOTALS if views.is_postgres else _SQLITE_TOTALS
    for queue, index, *counts in views.rows(sql, ()):
        row = totals[base_queue(queue)]  # a custom worker may check in for a tenant
        for column, count in zip(("outcomes", "waited", "took"), counts, strict=True):
            row[column][index] += int(count or 0)
    return dict(sorted(totals.items()))


def _attempt_metrics(activity: dict[str, Row]) -> Iterator[Metric]:
    """Yield the counters and histograms of all attempts that workers have ever reported."""
    attempts = CounterMetricFamily(
        "alkstore_attempts", "Number of finished attempts, by outcome.", labels=("queue", "outcome")
    )
    for queue, row in activity.items():
        for index, outcome in enumerate(_OUTCOMES):
            attempts.add_metric(_label_values(queue, outcome), row["outcomes"][index])
    yield attempts
    for column, bounds, name, help_text in (
        (
            "waited",
            _WAIT_BUCKETS,
            "alkstore_wait_seconds",
            "Time that jobs were ready before a claim.",
        ),
        ("took", _RUN_TIME_BUCKETS, "alkstore_handler_seconds", "Handler run time per attempt."),
    ):
        histogram = HistogramMetricFamily(name, help_text, labels=("queue",))
        for queue, row in activity.items():
            buckets = _buckets(row[column], bounds)
            histogram.add_metric(_label_values(queue), buckets, sum_value=None)
            # The database stores no sum, and without one the client library omits the count.
            [label] = _label_values(queue)
            histogram.add_sample(f"{name}_count", {"queue": label}, buckets[-1][1])
        yield histogram


def _task_counters(totals: Iterable[Sequence[Any]]) -> list[Metric]:
    """Return five series for each task. Histograms would take about forty more."""
    labels = ("queue", "task")
    attempts = CounterMetricFamily(
        "alkstore_task_attempts",
        "Number of the task's finished attempts, by outcome.",
        labels=(*labels, "outcome"),
    )
    took = CounterMetricFamily(
        "alkstore_task_run_seconds", "Total run time of the task's attempts.", labels=labels
    )
    waited = CounterMetricFamily(
        "alkstore_task_wait_seconds", "Total wait time of the task's attempts.", labels=labels
    )
    for queue, task, *counts, took_ms, waited_ms in totals:
        names = _label_values(queue, task)
        for outcome, count in zip(_OUTCOMES, counts, strict=True):
            attempts.add_metric([*names, outcome], int(count))
        took.add_metric(names, took_ms / 1000)
        waited.add_metric(names, waited_ms / 1000)
    return [attempts, took, waited]


def _buckets(counts: Counter[int], bounds: range) -> list[tuple[str, float]]:
    """Convert a histogram to Prometheus buckets, which are cumulative."""
    buckets = [(str(2**n / 1000), sum(counts[index] for index in range(n + 1))) for n in bounds]
    return [*buckets, ("+Inf", counts.total())]


def _gauge(
    name: str, help_text: str, labels: Sequence[str], rows: Iterable[Sequence[Any]]
) -> Metric:
    """Build a gauge from rows that each hold the label values followed by the sample's value."""
    gauge = GaugeMetricFamily(name, help_text, labels=labels)
    for *names, value in rows:
        gauge.add_metric(_label_values(*names), value)
    return gauge


def _label_values(*names: str) -> list[str]:
    """Escape invalid UTF-8, which SQLite allows, so that one name cannot break a scrape."""
    return [name.encode("utf-8", "backslashreplace").decode() for name in names]
