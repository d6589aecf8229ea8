"""Fairness, limits and cost with 10,000 tenants, of which 500 have jobs.

    python -m bench tenants    # about two minutes

A run on both engines rewrites the table in docs/performance.md.
"""

from __future__ import annotations

import multiprocessing
import time
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from itertools import accumulate
from multiprocessing.queues import SimpleQueue
from threading import Timer
from typing import Any, NamedTuple

import alkstore
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases

TENANTS, ACTIVE, LARGE = 10_000, 500, 100_000
HANDLERS, JOB_S = 50, 0.05
CONCURRENCY, RATE = 3, 10
WARM_UP_S, MEASURED_S = 2, 6
BACKLOGS = {f"tenant {number}": 100 for number in range(ACTIVE)}


class Run(NamedTuple):
    tenant: str | None
    claimed_at: float  # in whole seconds, by which the database counts a rate
    started: float
    ended: float


Result = tuple[list[Run], float]  # with the worker's CPU time during the measurement


def work(url: str, start: float, results: SimpleQueue[Result]) -> None:
    runs: list[Run] = []
    cpu_s: list[float] = []
    stop = alkstore.StopToken()

    def handle(job: alkstore.JobHandle) -> None:
        started = time.time()
        time.sleep(JOB_S)
        runs.append(Run(job.tenant, job.claimed_at.timestamp(), started, time.time()))

    def finish() -> None:
        cpu_s.append(time.process_time())
        stop.set()

    with alkstore.open(url) as store:
        Timer(start - time.time(), lambda: cpu_s.append(time.process_time())).start()
        Timer(start + MEASURED_S - time.time(), finish).start()
        alkstore.Worker(store, {"q": handle}, concurrency=HANDLERS, tenants=True, stop=stop).run()
    results.put((runs, cpu_s[1] - cpu_s[0]))


class Trial:
    """A database in which all tenants have had a job, and some have a backlog."""

    def __init__(
        self, database: Database, backlogs: Mapping[str, int], *, limited: bool, **job: Any
    ) -> None:
        database.create("trial", template="used")
        self.url = database.url("trial")
        with alkstore.open(self.url) as store, store.transaction() as tx:
            queue = store.queue("q")
            if not limited:
                queue.set_limit(per_tenant=True, tx=tx)
            for tenant, jobs in backlogs.items():
                queue.tenant(tenant).enqueue_batch(range(jobs), tx=tx, **job)
        database.vacuum("trial")
        self.runs: list[Run] = []
        self.cpu_s = 0.0

    @contextmanager
    def running(self, workers: int = 1) -> Iterator[None]:
        """Run the block when the measurement starts, and wait for its end."""
        self.start = time.time() + WARM_UP_S
        context = multiprocessing.get_context("fork")
        results = context.SimpleQueue()
        arguments = (self.url, self.start, results)
        processes = [context.Process(target=work, args=arguments) for _ in range(workers)]
        for process in processes:
            process.start()
        time.sleep(self.start - time.time())
        yield
        for _ in processes:
            runs, cpu_s = results.get()
            self.runs += runs
            self.cpu_s += cpu_s
        for process in processes:
            process.join()

    def run(self, workers: int = 1) -> Trial:
        with self.running(workers):
            pass
        return self

    def busy(self) -> float:
        """Return the share of one worker's handlers that were busy."""
        start, end = self.start, self.start + MEASURED_S
        busy_s = sum(max(0, min(run.ended, end) - max(run.started, start)) for run in self.runs)
        return busy_s / MEASURED_S / HANDLERS


def prepare(database: Database) -> None:
    """Leave the limit state of every tenant, as it is before a sweep."""
    database.create("used")
    alkstore.install(database.url("used"))
    with alkstore.open(database.url("used")) as store:
        queue = store.queue("q")
        queue.set_limit(concurrency=CONCURRENCY, rate=RATE, per_tenant=True)
        with store.transaction() as tx:
            for number in range(TENANTS):
                queue.tenant(f"tenant {number}").enqueue(0, tx=tx)
        handlers = {"q": lambda job: None}
        alkstore.Worker(store, handlers, concurrency=HANDLERS, tenants=True, burst=True).run()


def longest_wait_s(trial: Trial) -> float:
    """Return how long the jobs of ten new tenants waited at most."""
    enqueued_at = {}
    with trial.running(), alkstore.open(trial.url) as store:
        for number in range(10):
            enqueued_at[tenant := f"new {number}"] = time.time()
            store.queue("q").tenant(tenant).enqueue(0)
            time.sleep(0.33)
    started = {run.tenant: run.started for run in trial.runs}
    return max(started[tenant] - at for tenant, at in enqueued_at.items())


def peaks(runs: list[Run]) -> tuple[int, int]:
    """Return the most jobs of one tenant that ran at once, and that were claimed in one second."""
    changes = defaultdict(list)
    for run in runs:
        changes[run.tenant] += [(run.started, 1), (run.ended, -1)]
    at_once = max(max(accumulate(step for _, step in sorted(each))) for each in changes.values())
    return at_once, max(Counter((run.tenant, run.claimed_at) for run in runs).values())


def measure(database: Database) -> dict[str, str]:
    prepare(database)
    crowded = BACKLOGS | {"large": LARGE}
    unlimited, limited = (False, "without limits"), (True, "with limits")
    figures = {}
    for is_limited, title in (unlimited, limited):
        trial = Trial(database, crowded, limited=is_limited)
        figures[f"Longest wait of a new tenant, {title}"] = f"{longest_wait_s(trial):.1f} s"
        figures[f"Handlers busy, {title}"] = f"{trial.busy():.0%}"
    runs = Trial(database, {"a": LARGE, "b": LARGE}, limited=False).run().runs
    share = sum(run.tenant == "a" for run in runs) / len(runs)
    figures["Share of one of two equal backlogs"] = f"{share:.1%}"
    few = dict.fromkeys(list(BACKLOGS)[:40], 1000)  # so that the limits are what holds them
    at_once, per_second = peaks(Trial(database, few, limited=True).run(workers=3).runs)
    figures["A tenant's most jobs at once, with three workers"] = str(at_once)
    figures["A tenant's most claims in a second, with three workers"] = str(per_second)
    idle = Trial(database, BACKLOGS, limited=True, delay_s=3600)
    server_cpu_s = 0.0
    with idle.running():
        server_cpu_s -= database.cpu_s()
        time.sleep(MEASURED_S - 0.5)
        server_cpu_s += database.cpu_s()
    cpu = idle.cpu_s / MEASURED_S + server_cpu_s / (MEASURED_S - 0.5)
    figures["Share of a core for an idle worker and the database"] = f"{cpu:.1%}"
    return figures


def main() -> None:
    args = options.parser(__doc__, engine=True).parse_args()
    with temporary_databases(args.engine) as databases:
        columns = {database.title: measure(database) for database in databases}
    titles = next(iter(columns.values()))
    rows = [[title, *(figures[title] for figures in columns.values())] for title in titles]
    print(text := f"{report.conditions()}.\n\n{report.table(['', *columns], rows)}")
    report.publish("tenants", text, to_page=not args.engine)
