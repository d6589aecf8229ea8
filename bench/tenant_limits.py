"""Rate of empty tasks of 100 tenants with small limits, as a ratio to that without limits.

    python -m bench tenant-limits    # about a minute

One burst worker with default options runs the whole backlog.
"""

import time
from functools import partial

import alkstore
from alkstore.tasks import App
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from bench.harness.rounds import Figures, interleave, ratio

TENANTS = 100
LIMITS = {"no limits": None, "a limit of 2": 2, "a limit of 20": 20}


def rate(database: Database, jobs: int, case: str) -> float:
    database.create("current", "installed")
    app = App(database.url("current"), name="bench")
    task = app.task(lambda: None, name="empty")
    app.store.queue(task.queue).set_limit(concurrency=LIMITS[case], per_tenant=True)
    each = max(jobs // TENANTS, 1)
    for tenant in range(TENANTS):
        own = task.using(tenant=tenant)
        own.enqueue_batch(own.prepare() for _ in range(each))
    database.vacuum("current")
    started = time.perf_counter()
    app.worker(burst=True).run()
    seconds = time.perf_counter() - started
    app.close()
    return TENANTS * each / seconds


def main() -> None:
    parser = options.parser(__doc__, rounds=3, engine=True)
    parser.add_argument("--jobs", type=options.positive(int), default=10_000)
    args = parser.parse_args()
    rows = []
    with temporary_databases(args.engine) as databases:
        for database in databases:
            database.create("installed")
            alkstore.install(database.url("installed"))
            rates = interleave(LIMITS, partial(rate, database, args.jobs), args.rounds)
            for case, own in rates.items():
                title = f"{database.title}: {TENANTS} tenants with {case}"
                rows.append([title, Figures(own), ratio(own, rates["no limits"])])
    print(report.table(["", "tasks/s", "ratio"], rows))
    print(f"\nMedians and ranges of {args.rounds} rounds; {report.conditions()}.")
