"""Fairness, limits and cost with 10,000 tenants.

    python -m bench tenants    # about ten minutes

A run on both engines with the default number of tenants rewrites the table in bench/README.md.
"""

import multiprocessing
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import accumulate
from math import inf
from multiprocessing.queues import SimpleQueue
from statistics import mean
from threading import Timer
from typing import Any, NamedTuple

import alkstore
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from bench.harness.rounds import Figures, interleave

TENANTS = 10_000
HANDLERS, JOB_S = 50, 0.05
CONCURRENCY, RATE = 3, 10
SHARED_CONCURRENCY, SHARED_RATE = 20, 200
WARM_UP_S, MEASURED_S = 1.5, 3


class Run(NamedTuple):
    tenant: str | None  # None for the jobs of the queue `other`
    claimed_at: float  # in whole seconds, by which the database counts a rate
    started: float
    ended: float


Result = tuple[list[Run], float]  # with the worker's CPU time during the measurement


def work(url: str, queues: Sequence[str], start: float, results: SimpleQueue[Result]) -> None:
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
        handlers = dict.fromkeys(queues, handle)
        alkstore.Worker(store, handlers, concurrency=HANDLERS, tenants=True, stop=stop).run()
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
        self.queues = ["q"]
        self.runs: list[Run] = []
        self.cpu_s = 0.0

    @contextmanager
    def running(self, workers: int = 1) -> Iterator[None]:
        """Run the block when the measurement starts, and wait for its end."""
        self.start = time.time() + WARM_UP_S
        context = multiprocessing.get_context("fork")
        results = context.SimpleQueue()
        arguments = (self.url, self.queues, self.start, results)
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


def backlogs_of(tenants: int, jobs: int) -> dict[str, int]:
    return {f"tenant {number}": jobs for number in range(tenants)}


def prepare(database: Database, tenants: int) -> None:
    """Leave the limit state of every tenant, as it is before a sweep."""
    database.create("empty")
    alkstore.install(database.url("empty"))
    database.create("used", template="empty")
    with alkstore.open(database.url("used")) as store:
        queue = store.queue("q")
        queue.set_limit(concurrency=CONCURRENCY, rate=RATE, per_tenant=True)
        with store.transaction() as tx:
            for tenant in backlogs_of(tenants, 1):
                queue.tenant(tenant).enqueue(0, tx=tx)
        drain(store)


def drain(store: alkstore.Store) -> None:
    handlers = {"q": lambda job: None}
    alkstore.Worker(store, handlers, concurrency=HANDLERS, tenants=True, burst=True).run()


def cpu_s_of(database: Database, action: Callable[[], object]) -> float:
    """Return the CPU time that an action takes in this process and in the database."""
    server_s, own_s = database.cpu_s(), time.process_time()
    action()
    return time.process_time() - own_s + database.cpu_s() - server_s


def unit_costs_s(database: Database, tenants: int, repeats: int) -> tuple[float, float]:
    """Return the CPU time per job and per swept row.

    Each tenant has one of each, so that claims are equally small for any number of tenants. It also
    has a job that expires later, which every sweep has to pass.
    """
    database.create("trial", template="empty")
    with alkstore.open(database.url("trial")) as store:

        def enqueue(base: str, count: int = tenants, **job: Any) -> None:
            with store.transaction() as tx:
                for tenant in backlogs_of(count, 1):
                    store.queue(base).tenant(tenant).enqueue(0, tx=tx, **job)

        def drain_s(count: int) -> float:
            enqueue("q", count)
            database.vacuum("trial")
            return cpu_s_of(database, lambda: drain(store))

        # A short run is subtracted, or starting a worker would weigh more with fewer tenants.
        drain_s(short := min(100, tenants // 2))
        job_s = mean(drain_s(tenants) - drain_s(short) for _ in range(repeats)) / (tenants - short)
        bases = [f"swept {number}" for number in range(repeats)]
        for base in bases:
            enqueue(base, expires_s=1)
        expired_at = int(time.time()) + 2
        for base in bases:
            enqueue(base, expires_s=3600)
        database.vacuum("trial")
        time.sleep(max(0, expired_at - time.time()))

        def sweep() -> None:
            if any(store.queue(base).sweep_expired() != (tenants, 0) for base in bases):
                raise SystemExit("A sweep did not find one expired job for each tenant.")

        return job_s, cpu_s_of(database, sweep) / tenants / repeats


def measure_growth(database: Database, tenants: int) -> Iterator[tuple[str, float]]:
    fewer = tenants // 10
    baselines, costs = unit_costs_s(database, fewer, 3), unit_costs_s(database, tenants, 1)
    for unit, baseline_s, cost_s in zip(("job", "swept row"), baselines, costs, strict=True):
        title = f"CPU time per {unit} with {tenants:,} tenants"
        yield f"{title}, µs", cost_s * 1e6
        yield f"{title}, as a ratio to {fewer:,}", cost_s / baseline_s


def measure_two_queues(database: Database, tenants: int) -> Iterator[tuple[str, float]]:
    trial = Trial(database, backlogs_of(tenants, 1 + 10_000 // tenants), limited=False)
    trial.queues.append("other")
    with alkstore.open(trial.url) as store:
        store.queue("other").enqueue_batch(range(10_000))
    runs = [run for run in trial.run().runs if run.started >= trial.start]
    share = sum(run.tenant is None for run in runs) / len(runs)
    yield f"Share of a queue without tenants, beside one with {tenants:,}, %", 100 * share


def measure_shared_limit(database: Database) -> Iterator[tuple[str, float]]:
    backlogs = backlogs_of(19, 500) | {"large": 10_000}
    trial = Trial(database, backlogs, limited=False)
    with alkstore.open(trial.url) as store:
        store.queue("q").set_shared_limit(concurrency=SHARED_CONCURRENCY, rate=SHARED_RATE)
    runs = trial.run(workers=3).runs
    at_once, per_second = peaks([run._replace(tenant=None) for run in runs])
    yield "Shared limit: most jobs at once", at_once
    yield "Shared limit: most claims in a second", per_second
    jobs = [sum(run.tenant == tenant for run in runs) for tenant in backlogs]
    yield "Shared limit: fewest jobs of a tenant", min(jobs)
    yield "Shared limit: most jobs of a tenant", max(jobs)


def longest_wait_s(trial: Trial) -> float:
    """Return how long the jobs of ten new tenants waited at most."""
    enqueued_at = {}
    with trial.running(), alkstore.open(trial.url) as store:
        for number in range(10):
            enqueued_at[tenant := f"new {number}"] = time.time()
            store.queue("q").tenant(tenant).enqueue(0)
            time.sleep(0.13)
    started = {run.tenant: run.started for run in trial.runs}
    return max(started.get(tenant, inf) - at for tenant, at in enqueued_at.items())


def peaks(runs: list[Run]) -> tuple[int, int]:
    """Return the most jobs of one tenant that ran at once, and that were claimed in one second."""
    changes = defaultdict(list)
    for run in runs:
        changes[run.tenant] += [(run.started, 1), (run.ended, -1)]
    at_once = max(max(accumulate(step for _, step in sorted(each))) for each in changes.values())
    return at_once, max(Counter((run.tenant, run.claimed_at) for run in runs).values())


def idle_share(database: Database, backlogs: dict[str, int]) -> float:
    idle = Trial(database, backlogs, limited=True, delay_s=3600)
    server_cpu_s = 0.0
    with idle.running():
        server_cpu_s -= database.cpu_s()
        time.sleep(MEASURED_S - 0.5)
        server_cpu_s += database.cpu_s()
    return idle.cpu_s / MEASURED_S + server_cpu_s / (MEASURED_S - 0.5)


def measure(database: Database, tenants: int) -> dict[str, float]:
    backlogs = backlogs_of(tenants // 20, 100)
    crowded = backlogs | {"large": 10 * tenants}
    unlimited, limited = (False, "without limits"), (True, "with limits")
    figures = {}
    for is_limited, title in (unlimited, limited):
        trial = Trial(database, crowded, limited=is_limited)
        figures[f"Longest wait of a new tenant, {title}, s"] = longest_wait_s(trial)
        figures[f"Handlers busy, {title}, %"] = 100 * trial.busy()
    runs = Trial(database, {"a": 10_000, "b": 10_000}, limited=False).run().runs
    share = sum(run.tenant == "a" for run in runs) / len(runs)
    figures["Share of one of two equal backlogs, %"] = 100 * share
    few = backlogs_of(40, 100)  # so that the limits are what holds them
    at_once, per_second = peaks(Trial(database, few, limited=True).run(workers=3).runs)
    figures["A tenant's most jobs at once, with three workers"] = at_once
    figures["A tenant's most claims in a second, with three workers"] = per_second
    figures["An idle worker and the database, % of a core"] = 100 * idle_share(database, backlogs)
    figures.update(measure_two_queues(database, tenants // 5))
    figures.update(measure_shared_limit(database))
    figures.update(measure_growth(database, tenants))
    return figures


def main() -> None:
    parser = options.parser(__doc__, rounds=3, engine=True)
    parser.add_argument("--tenants", type=int, default=TENANTS, help=f"({TENANTS})")
    args = parser.parse_args()
    if args.tenants < 100:
        parser.error(f"--tenants {args.tenants} must be at least 100")
    with temporary_databases(args.engine) as databases:
        for database in databases:
            prepare(database, args.tenants)
        results = interleave(databases, lambda each: measure(each, args.tenants), args.rounds)
        header = ["", *(database.title for database in databases)]
    columns = list(results.values())
    rows = [
        [title, *(Figures([figures[title] for figures in rounds]) for rounds in columns)]
        for title in columns[0][0]
    ]
    caption = f"{report.conditions()}. Medians and ranges of {args.rounds} rounds."
    print(text := f"{caption}\n\n{report.table(header, rows)}")
    report.publish("tenants", text, to_page=not args.engine and args.tenants == TENANTS)
