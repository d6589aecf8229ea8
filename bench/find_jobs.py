"""Cost of a page of jobs among a million jobs, as a ratio to its cost among a thousand.

    python -m bench find-jobs [--jobs 1000000] [--engine sqlite] [--work-only]

For each mix of jobs, it reads the first two pages of every condition, for one queue and for all
queues, and a page far into the list. It prints the largest ratio. Work is counted in pages on
PostgreSQL and in virtual machine steps on SQLite, which machine load does not affect. Times are
medians of alternating runs. The last columns show the searches that have to read all jobs.
`--work-only` skips everything that is timed.
"""

import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from statistics import median

import alkstore
from alkstore._ops.connections import connect_views
from alkstore._ops.jobs.completed_jobs import find_completed
from alkstore._ops.jobs.job_filter import JobFilter
from alkstore._ops.jobs.job_search import find_jobs
from alkstore._ops.views import Views
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from bench.harness.rounds import interleave
from tests.python.helpers.job_mixes import (
    MIXES,
    PAGE,
    UNBOUNDED,
    add_history,
    cost,
    deep_page,
    fill,
    filters,
    pages,
)

ROUNDS = 7


def seconds(read: Callable[[], object]) -> float:
    started_at = time.perf_counter()
    read()
    return time.perf_counter() - started_at


def compare(mix: str, small: Views, large: Views, work_only: bool) -> list[str]:
    """Return the cells of a mix's row."""
    pairs = [
        (f"{filter.queue} {filter.condition}", *pair)
        for filter in filters(mix)
        for pair in zip(pages(small, filter), pages(large, filter), strict=True)
    ]
    pairs.append(("deep", deep_page(small, mix, 500), deep_page(large, mix, 50_000)))
    work, name = max(
        (cost(large, many) / max(cost(small, few), 1), name) for name, few, many in pairs
    )
    if work_only:
        return [f"{work:.2f} ({name})", "", "", "", ""]
    times, slowest = [], 0.0
    for _, few, many in pairs:
        few_s, many_s = map(median, interleave([few, many], seconds, ROUNDS).values())
        times.append(many_s / few_s)
        slowest = max(slowest, many_s)
    scan = partial(find_jobs, large, limit=PAGE, time_limit_s=None)
    search = f"{seconds(partial(scan, JobFilter(payload='absent'))):.1f} s"
    unbounded = ""
    if condition := UNBOUNDED.get(MIXES[mix][0]):
        unbounded = f"{condition}: {seconds(partial(scan, JobFilter(condition=condition))):.1f} s"
    return [f"{work:.2f}", f"{max(times):.2f}", f"{slowest * 1000:.0f} ms", search, unbounded]


def history_work(views: Views) -> list[int]:
    """Return the work for two pages of completed jobs, for one queue and for all queues."""
    work = []
    for queue in ("q", None):
        page = partial(find_completed, views, JobFilter(queue), limit=PAGE, time_limit_s=None)
        for after in (None, page(after=None, limit=200).next):
            work.append(cost(views, partial(page, after=after)))
    return work


def measure(database: Database, jobs: int, work_only: bool) -> str:
    sizes = {"small": 1000, "large": jobs}
    stores, views, rows = {}, {}, []
    with ExitStack() as stack:
        for name in sizes:
            database.create(name)
            alkstore.install(url := database.url(name))
            stores[name] = stack.enter_context(alkstore.open(url))
            views[name] = stack.enter_context(connect_views(url, "alkstore"))
        for mix in MIXES:
            report.progress(f"{database.title}: {mix}")
            for name, count in sizes.items():
                fill(stores[name], views[name], mix, count)
                database.vacuum(name)
            rows.append([mix, *compare(mix, views["small"], views["large"], work_only)])
        for name, count in sizes.items():
            add_history(stores[name], views[name], 1, count)
            database.vacuum(name)
        pairs = zip(history_work(views["large"]), history_work(views["small"]), strict=True)
        rows.append(["completed", f"{max(many / few for many, few in pairs):.2f}", "", "", "", ""])
    columns = ["work ratio", "time ratio", "slowest page", "text search", "unbounded"]
    return report.table([database.title, *columns], rows)


def main() -> None:
    parser = options.parser(__doc__, engine=True)
    parser.add_argument("--jobs", type=options.positive(int), default=1_000_000)
    parser.add_argument("--work-only", action="store_true")
    args = parser.parse_args()
    with temporary_databases(args.engine) as databases:
        for database in databases:
            print(measure(database, args.jobs, args.work_only), end="\n\n", flush=True)
