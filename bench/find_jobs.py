"""Cost of a page of jobs among a million jobs, as a ratio to its cost among a thousand.

    python -m bench find-jobs [--jobs 1000000] [--engine sqlite]

For each mix of jobs, it reads the first two pages of every condition, for one queue and for all
queues, and a page far into the list. It prints the largest ratio. Work is counted in pages on
PostgreSQL and in virtual machine steps on SQLite, which machine load does not affect.
"""

from contextlib import ExitStack
from functools import partial

import alkstore
from alkstore._ops.connections import connect_views
from alkstore._ops.jobs.completed_jobs import find_completed
from alkstore._ops.jobs.job_filter import JobFilter
from alkstore._ops.views import Views
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from tests.python.helpers.job_mixes import (
    MIXES,
    PAGE,
    add_history,
    cost,
    deep_page,
    fill,
    filters,
    pages,
)


def compare(mix: str, small: Views, large: Views) -> str:
    """Return the largest ratio of a mix, and the list that has it."""
    pairs = [
        (f"{filter.queue} {filter.condition}", *pair)
        for filter in filters(mix)
        for pair in zip(pages(small, filter), pages(large, filter), strict=True)
    ]
    pairs.append(("deep", deep_page(small, mix, 500), deep_page(large, mix, 50_000)))
    work, name = max(
        (cost(large, many) / max(cost(small, few), 1), name) for name, few, many in pairs
    )
    return f"{work:.2f} ({name})"


def history_work(views: Views) -> list[int]:
    """Return the work for two pages of completed jobs, for one queue and for all queues."""
    work = []
    for queue in ("q", None):
        page = partial(find_completed, views, JobFilter(queue), limit=PAGE, time_limit_s=None)
        for after in (None, page(after=None, limit=200).next):
            work.append(cost(views, partial(page, after=after)))
    return work


def measure(database: Database, jobs: int) -> str:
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
            rows.append([mix, compare(mix, views["small"], views["large"])])
        for name, count in sizes.items():
            add_history(stores[name], views[name], 1, count)
            database.vacuum(name)
        pairs = zip(history_work(views["large"]), history_work(views["small"]), strict=True)
        rows.append(["completed", f"{max(many / few for many, few in pairs):.2f}"])
    return report.table([database.title, "work ratio"], rows)


def main() -> None:
    parser = options.parser(__doc__, engine=True)
    parser.add_argument("--jobs", type=options.positive(int), default=1_000_000)
    args = parser.parse_args()
    with temporary_databases(args.engine) as databases:
        for database in databases:
            print(measure(database, args.jobs), end="\n\n", flush=True)
