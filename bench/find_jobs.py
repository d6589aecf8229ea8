"""Compares the cost of a page of jobs among a million jobs with its cost among a thousand.

    python -m bench.find_jobs [--jobs 1000000] [--engine sqlite] [--work-only]

For each mix of jobs, it reads the first two pages of every condition, for one queue and for all
queues, and a page far into the list. It prints the largest ratio. Work is counted in pages on
PostgreSQL and in virtual machine steps on SQLite, which machine load does not affect. Times are
medians of alternating runs. The last columns show the searches that have to read all jobs.
`--work-only` skips everything that is timed.
"""

from __future__ import annotations

import argparse
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from statistics import median
from tempfile import TemporaryDirectory

import alkstore
from alkstore.ops.connections import connect_views
from alkstore.ops.job_filter import JobFilter
from alkstore.ops.job_search import find_jobs
from alkstore.ops.views import Views
from bench.harness.databases import SETTINGS, Postgres
from tests.harness.server import Server
from tests.python.helpers.job_mixes import (
    MIXES,
    PAGE,
    UNBOUNDED,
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


def compare(mix: str, small: Views, large: Views, work_only: bool) -> str:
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
        return f"{work:.2f} ({name}) | | | |"
    times, slowest = [], 0.0
    for _, few, many in pairs:
        rounds = [(seconds(few), seconds(many)) for _ in range(ROUNDS)]
        few_s, many_s = map(median, zip(*rounds, strict=True))
        times.append(many_s / few_s)
        slowest = max(slowest, many_s)
    scan = partial(find_jobs, large, limit=PAGE, time_limit_s=None)
    search = f"{seconds(partial(scan, JobFilter(payload='absent'))):.1f} s"
    unbounded = ""
    if condition := UNBOUNDED.get(MIXES[mix][0]):
        unbounded = f"{condition}: {seconds(partial(scan, JobFilter(condition=condition))):.1f} s"
    return f"{work:.2f} | {max(times):.2f} | {slowest * 1000:.0f} ms | {search} | {unbounded}"


def measure(engine: str, jobs: int, work_only: bool) -> None:
    sizes = {"small": 1000, "large": jobs}
    with ExitStack() as stack:
        postgres = None
        if engine == "postgres":
            postgres = Postgres(stack.enter_context(Server(settings=SETTINGS)))
        folder = stack.enter_context(TemporaryDirectory())
        stores, views = {}, {}
        for name in sizes:
            target = f"{folder}/{name}.db"
            if postgres:
                postgres.create(name)
                target = postgres.url(name)
            alkstore.install(target)
            stores[name] = stack.enter_context(alkstore.open(target))
            views[name] = stack.enter_context(connect_views(target, "alkstore"))
        print(f"\n| {engine} | work ratio | time ratio | slowest page | text search | unbounded |")
        print("|---|--:|--:|--:|--:|--:|")
        for mix in MIXES:
            for name, count in sizes.items():
                fill(stores[name], views[name], mix, count)
                if postgres:
                    postgres.vacuum(name)
            print(
                f"| {mix} | {compare(mix, views['small'], views['large'], work_only)} |", flush=True
            )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=1_000_000)
    parser.add_argument("--engine", choices=("postgres", "sqlite"))
    parser.add_argument("--work-only", action="store_true")
    arguments = parser.parse_args()
    for engine in [arguments.engine] if arguments.engine else ["postgres", "sqlite"]:
        measure(engine, arguments.jobs, arguments.work_only)
