"""Time of every dashboard page, uncached, with 2,000 tenants and 200,000 jobs.

    python -m bench dashboard [--engine sqlite] [--jobs 200000] [--tenants 2000] [--seed FILE]

The data includes dead jobs, batches, history, and a week of statistics for 50 tasks, one of which
is four times slower today. Each request goes to a new application, so its time includes connecting
and compiling templates. Times are medians, and CPU time includes the server's.

`--seed` only creates a SQLite file with this data and a stopped clock, for `alkstore web`.
"""

import json
import random
import sqlite3
import time
from collections import Counter
from functools import partial
from pathlib import Path
from statistics import median

from starlette.testclient import TestClient

import alkstore
import alkstore.web
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from bench.harness.rounds import interleave
from tests.python.helpers.check_ins import check_in
from tests.python.helpers.clock import Clock
from tests.python.helpers.sample_data import TRACEBACK, task

QUEUES = ("webhooks", "emails", "invoices", "reports", "imports")
VERBS = ("send", "render", "sync", "archive", "check", "export", "index", "sign", "merge", "purge")
SLOWER_TASK = "shop.invoices.render"
WORKER = "shop-1:4011"
ERRORS = (
    *["KeyError: 'customer'"] * 6,
    *["HTTPError: 503 Service Unavailable for https://hooks.example.com/orders"] * 3,
    TRACEBACK,
)


def seed(url: str, jobs: int = 200_000, tenants: int = 2000) -> list[str]:
    """Fill a new database, stop its clock, and return the paths of the dashboard's pages."""
    alkstore.install(url)
    with alkstore.open(url) as store:
        clock = Clock(url)
        add_statistics(store, clock)
        _add_finished(store, max(jobs // 100, len(ERRORS)))
        parent = _add_batches(store, max(jobs // 1000, 3))
        _add_backlog(store, jobs * 9 // 10, tenants)
        for name in QUEUES:
            store.schedule(f"purge-{name}", "@every 1h", name, task(f"{name}.purge"))
        store.lead_schedules(WORKER, 4000)
        store.stream("orders").subscribe("billing")
        store.stream("orders").publish_batch(range(2558))
        clock.advance(300)
        for name in QUEUES:
            check_in(store, WORKER, name, 32, busy=len(store.queue(name).claim_batch(WORKER, 4)))
        clock.hide()
    return [
        "",
        "queue?queue=webhooks",
        "queue?queue=webhooks&span=week",
        "queue?queue=webhooks&tenant=org-0000",
        "queue?queue=emails",
        "tasks",
        "tasks?span=week",
        f"task?queue=invoices&task={SLOWER_TASK}&span=week",
        "jobs",
        "jobs?queue=webhooks&condition=ready",
        "jobs?tenant=org-0777",
        "jobs?condition=dead",
        "jobs?condition=completed",
        "confirm?action=revive&all=1&condition=dead",
        "job?id=10",
        "batches",
        f"job?id={parent}",
        "dead",
        "dead?since=1h",
        f"alike?group={ERRORS[0]}",
        "workers",
        "schedules",
        "streams",
    ]


def add_statistics(store: alkstore.Store, clock: Clock) -> None:
    """Advance the clock by a week, with a check-in for each period that the database keeps."""
    rng = random.Random(7)
    steps = [21_600] * 24 + [3600] * 23 + [300] * 12
    for n, seconds in enumerate(steps):
        clock.advance(seconds)
        for queue in QUEUES:
            entries = []
            for position, verb in enumerate(VERBS, 1):
                name = f"shop.{queue}.{verb}"
                took_ms = 7 * len(queue) * position * (4 if name == SLOWER_TASK and n > 26 else 1)
                samples, weight = rng.randint(30, 50), seconds // 300
                retried = rng.randint(0, position % 3) * weight
                entry = {"task": name, "done": samples * weight - retried, "retried": retried}
                for key, ms in (("took", took_ms), ("waited", 40)):
                    times = Counter(int(rng.lognormvariate(0, 0.5) * ms) for _ in range(samples))
                    entry[key] = {value: count * weight for value, count in times.items()}
                entries.append(entry)
            check_in(store, WORKER, queue, 32, done=rng.randint(300, 500), took=[0] * 8 + [300])
            with store.transaction() as tx:
                sql = "SELECT alkstore.check_in_tasks(%s, %s::text)"
                if isinstance(tx.connection, sqlite3.Connection):
                    sql = "INSERT INTO alkstore_check_in_tasks(queue, tasks) VALUES (?, ?)"
                tx.connection.execute(sql, (queue, json.dumps(entries)))


def _add_finished(store: alkstore.Store, count: int) -> None:
    """Give each queue `count` dead jobs and as many completed ones."""
    for name in QUEUES:
        queue = store.queue(name)
        queue.set_history(keep_s=604_800)
        queue.enqueue_batch(task(f"{name}.send", order=n) for n in range(2 * count))
        with store.transaction() as tx:
            for n, job in enumerate(queue.claim_batch(WORKER, count, tx=tx)):
                job.fail(ERRORS[n % len(ERRORS)], tx=tx)
        queue.ack_batch(queue.claim_batch(WORKER, count))


def _add_batches(store: alkstore.Store, size: int) -> int:
    """Add 50 partly finished batches. Return the first, whose tenant is paused."""
    reports = store.queue("reports")
    parents = reports.enqueue_batch(task("reports.merge", upload=n) for n in range(50))
    for n, parent in enumerate(parents):
        queue = store.queue("imports").tenant(f"org-{n:04}")
        children = queue.enqueue_batch(task("imports.sync", row=row) for row in range(size))
        reports.add_children(parent, queue.name, children)
        queue.ack_batch(queue.claim_batch(WORKER, size * (n % 5 + 1) // 10))
    store.queue("imports").tenant("org-0000").pause()
    return parents[0]


def _add_backlog(store: alkstore.Store, jobs: int, tenants: int) -> None:
    """Spread half of the jobs over the tenants. Most others are one tenant's flood."""
    webhooks, emails = store.queue("webhooks"), store.queue("emails")
    webhooks.set_limit(per_tenant=True, concurrency=3, rate=10)
    webhooks.tenant("org-0000").set_limit(concurrency=1)
    for n in range(tenants):
        count = max(jobs // 2 // tenants, 1) + (0 if n else jobs * 3 // 10)
        calls = (task("webhooks.send", "order.paid", order=order) for order in range(count))
        webhooks.tenant(f"org-{n:04}").enqueue_batch(calls)
    for delay_s in (0, 5400):
        emails.enqueue_batch((task("emails.send", n) for n in range(jobs // 10)), delay_s=delay_s)


def request(database: Database, path: str) -> tuple[float, float]:
    """Return the elapsed and CPU seconds of one uncached request."""
    with TestClient(
        alkstore.web.app(database.url("dashboard"), behind_login=True, write=True)
    ) as client:
        cpu_s = database.cpu_s() + time.process_time()
        started_at = time.perf_counter()
        client.get(f"/{path}").raise_for_status()
        return time.perf_counter() - started_at, time.process_time() + database.cpu_s() - cpu_s


def main() -> None:
    parser = options.parser(__doc__, rounds=3, engine=True)
    parser.add_argument("--jobs", type=options.positive(int), default=200_000)
    parser.add_argument("--tenants", type=options.positive(int), default=2000)
    parser.add_argument("--seed", metavar="FILE", type=Path, help="only create this file")
    args = parser.parse_args()
    if args.seed:
        if args.seed.exists() or not args.seed.parent.is_dir():
            parser.error("--seed needs a new file in an existing folder")
        for path in seed(str(args.seed.resolve()), args.jobs, args.tenants):
            print(f"/{path}")
        return
    with temporary_databases(args.engine) as databases:
        for database in databases:
            report.progress(f"{database.title}: creating the data")
            database.create("dashboard")
            paths = seed(database.url("dashboard"), args.jobs, args.tenants)
            database.vacuum("dashboard")
            results = interleave(paths, partial(request, database), args.rounds)
            rows = [
                [f"`/{path}`", *(f"{median(s) * 1000:,.0f} ms" for s in zip(*runs, strict=True))]
                for path, runs in results.items()
            ]
            print(report.table([database.title, "time", "CPU time"], rows), end="\n\n", flush=True)
