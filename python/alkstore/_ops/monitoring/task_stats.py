"""Statistics by task, and which tasks are slower or failing now. SQL: task_stats."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from ..text.formatting import format_duration
from ..views import Row, StepTimeout, Views

SPANS = ("hour", "day", "week")

_NUMBERS = (
    *("runs", "done", "retried", "failed", "took_avg_ms", "took_p50_ms", "took_p95_ms"),
    *("waited_avg_ms", "waited_p50_ms", "waited_p95_ms"),
)

_SLOWER_FACTOR = 2
_MIN_INCREASE_MS = 5
_MIN_BASELINE_RUNS = 3
# With fewer runs, a percentile often doubles by chance.
_RELIABLE_RUNS = {"p50": 20, "p95": 100}
# The last hour shows a recent change, and the day's p95 one that lasted for only a few hours.
_COMPARISONS = (("hour", "p50"), ("day", "p50"), ("day", "p95"))
# The median of a task with both fast and slow runs can jump between them while its mean stays.
_MIN_MEAN_FACTOR = 1.5
_TIMEOUT_S = 2.0
# A task is failing if at least this many of the last hour's runs failed, and this share of them.
_MIN_FAILURES = 5
_FAILING_RATE = 0.2

# The orders of a list of tasks. The largest value comes first, and ties are sorted by name.
ORDERS: dict[str, Callable[[Row], tuple[float, ...]]] = {
    "slower": lambda row: (row["slower"]["factor"] if row["slower"] else 0, row["runs"]),
    "runs": lambda row: (row["runs"],),
    "failures": lambda row: (row["failure_rate"],),
    "p50": lambda row: (row["took_p50_ms"] or 0,),
    "p95": lambda row: (row["took_p95_ms"] or 0,),
    "wait": lambda row: (row["waited_p95_ms"] or 0,),
    "name": lambda row: (),
}


def list_tasks(views: Views, span: str, queue: str | None) -> list[Row]:
    """Return the tasks of a span, with `baseline_p50_ms`, `_p95_ms`, `slower` and `failing`."""
    where = selection(views, queue, None) + ("" if span == "week" else " AND span <> 'week'")
    return [
        {
            **spans[span],
            "baseline_p50_ms": spans.get("baseline", {}).get("took_p50_ms"),
            "baseline_p95_ms": spans.get("baseline", {}).get("took_p95_ms"),
            "slower": find_slowdown(spans),
            "failing": find_failures(spans),
        }
        for spans in _read(views, where)
        if span in spans
    ]


def task_spans(views: Views, queue: str, task: str) -> dict[str, Row]:
    """Return a task's statistics for each span in which it ran, including "baseline"."""
    return next(iter(_read(views, selection(views, queue, task))), {})


def selection(views: Views, queue: str | None, task: str | None) -> str:
    """Return the SQL condition for a queue and a task. None selects all."""
    names = {"queue": queue, "task": task}
    tests = (f"{key} = {views.literal(name)}" for key, name in names.items() if name is not None)
    return " AND ".join(tests) or "TRUE"


def _read(views: Views, where: str) -> Iterable[dict[str, Row]]:
    tasks = defaultdict[tuple[str, str], dict[str, Row]](dict)
    sql = f"SELECT queue, task, span, {', '.join(_NUMBERS)} FROM alkstore.task_stats WHERE {where}"
    for queue, task, span, *numbers in views.rows(sql, ()):
        row = {"queue": queue, "task": task, "span": span}
        row |= zip(_NUMBERS, numbers, strict=True)
        row["failure_rate"] = (row["retried"] + row["failed"]) / row["runs"]
        tasks[queue, task][span] = row
    return tasks.values()


def sort_tasks(tasks: Iterable[Row], order: str) -> list[Row]:
    by_name = sorted(tasks, key=lambda row: (row["task"], row["queue"]))
    return sorted(by_name, key=ORDERS[order], reverse=True)


def find_slowdown(spans: Mapping[str, Row]) -> Row | None:
    """Return the first comparison in which a task's run time has at least doubled, or None.

    A task that is too new to have a baseline is compared with its last day. A task that was back
    to normal in the last hour has recovered, however slow its day was.
    """
    known = (spans[name] for name in ("baseline", "day") if name in spans)
    usual = next((row for row in known if row["runs"] >= _MIN_BASELINE_RUNS), None)
    if usual is None or usual["took_p50_ms"] is None:
        return None
    for span, percentile in _COMPARISONS:
        column = f"took_{percentile}_ms"
        if span not in spans or (recent_ms := spans[span][column]) is None:
            continue
        is_reliable = min(spans[span]["runs"], usual["runs"]) >= _RELIABLE_RUNS[percentile]
        if not is_reliable and percentile == "p95":
            continue
        # A task that rarely runs must stand out even from its slow runs.
        bar_ms = usual[column if is_reliable else "took_p95_ms"]
        if _has_doubled(recent_ms, bar_ms) and not _has_recovered(spans, usual, column):
            return {
                "factor": round(recent_ms / max(usual[column], 1), 1),
                "span": span,
                "percentile": percentile,
                "from_ms": usual[column],
                "to_ms": recent_ms,
            }
    return None


def _has_doubled(recent_ms: float, usual_ms: float) -> bool:
    return recent_ms >= max(_SLOWER_FACTOR * usual_ms, usual_ms + _MIN_INCREASE_MS)


def _has_recovered(spans: Mapping[str, Row], usual: Row, column: str) -> bool:
    latest_ms = spans.get("hour", {}).get(column)
    return latest_ms is not None and not _has_doubled(latest_ms, usual[column])


def find_failures(spans: Mapping[str, Row]) -> Row | None:
    """Return the last hour's `runs`, `failures` and `rate` if a task is failing, or else None."""
    if (hour := spans.get("hour")) is None:
        return None
    failures = hour["retried"] + hour["failed"]
    if failures < _MIN_FAILURES or hour["failure_rate"] < _FAILING_RATE:
        return None
    return {"runs": hour["runs"], "failures": failures, "rate": hour["failure_rate"]}


class TaskProblems(NamedTuple):
    """What the Tasks page marks, worst first."""

    failing: list[Row]
    slower: list[Row]  # clearly, which needs more evidence than `find_slowdown`
    maybe_slower: int


def read_task_problems(views: Views) -> TaskProblems | None:
    """Return the problems that the overview reports, or None after a timeout."""
    try:
        with views.search_step(_TIMEOUT_S):
            tasks = _read(views, "span <> 'week'")
    except StepTimeout:
        return None
    failing, slower, maybe_slower = [], [], 0
    for spans in tasks:
        row = next(iter(spans.values()))
        if failures := find_failures(spans):
            failing.append(row | {"failing": failures})
        # "(other)" and "(unknown)" are changing mixtures of tasks.
        if row["task"] not in ("(other)", "(unknown)") and (found := _find_clear_slowdown(spans)):
            slower.append(spans[found["span"]] | {"slower": found})
        elif find_slowdown(spans):
            maybe_slower += 1
    failing.sort(key=lambda row: -row["failing"]["failures"])
    return TaskProblems(failing, sort_tasks(slower, "slower"), maybe_slower)


def _find_clear_slowdown(spans: Mapping[str, Row]) -> Row | None:
    # An hour with few runs can show a recovery, but not a slowdown.
    # The p95 is left out, because a few slow runs are enough to raise it.
    reliable: dict[str, Row] = {
        span: row | {"took_p95_ms": None}
        for span, row in spans.items()
        if row["runs"] >= _RELIABLE_RUNS["p50"]
    }
    if (slower := find_slowdown(reliable)) is None:
        return None
    usual = reliable.get("baseline") or reliable["day"]
    latest = "hour" if "hour" in reliable else "day"
    if slower["span"] != latest or _has_recovered(spans, usual, "took_p50_ms"):
        return None
    is_clear = spans[latest]["took_avg_ms"] >= _MIN_MEAN_FACTOR * usual["took_avg_ms"]
    return slower if is_clear else None


def describe_slowdown(slower: Row) -> str:
    return (
        f"{slower['percentile']} run time was {format_ms(slower['to_ms'])} in the last "
        f"{slower['span']}, up from {format_ms(slower['from_ms'])}"
    )


def describe_failures(failing: Row) -> str:
    return (
        f"{failing['failures']:,} of its {failing['runs']:,} runs in the last hour failed "
        f"({format_rate(failing['rate'])})"
    )


def task_label(task: str) -> str:
    """Return a name that is visible even if the task's is empty or blank."""
    return task if task.strip() else repr(task) if task else "(no task)"


def format_ms(ms: float | None) -> str:
    if ms is None:
        return "-"
    if ms < 1000:
        return f"{ms:g}ms" if ms else "<1ms"
    return f"{round(ms / 1000, 1):g}s" if ms < 60_000 else format_duration(round(ms / 1000))


def format_rate(fraction: float) -> str:
    return "<0.1%" if 0 < fraction < 0.001 else f"{round(100 * fraction, 1):g}%"
