"""CPU time per job of a task's bulk enqueue on PostgreSQL, with tenants or a parent.

    python -m bench bulk-enqueue    # about 30 seconds

The server's time is that of the connection's backend, and includes the commit.
"""

import time
from contextlib import closing
from functools import partial
from pathlib import Path
from statistics import median

import psycopg

import alkstore
from alkstore.tasks import App
from bench.harness import options, report
from bench.harness.databases import SETTINGS
from bench.harness.rounds import interleave, ratio
from tests.harness.server import Server

TENANTS = 100
CASES = [
    "plain",
    "100 tenants",
    "100 tenants, interleaved",
    "a parent",
    "a parent and 100 tenants",
    "a parent and 100 tenants, interleaved",
]


def work(n: int) -> None:
    pass


def cpu_us(url: str, connection: psycopg.Connection, jobs: int, case: str) -> tuple[float, float]:
    """Return the microseconds per job of the server and of the client."""
    schedstat = Path(f"/proc/{connection.info.backend_pid}/schedstat")
    with closing(App(url)) as app:
        task = app.task(work, name="work").using(tx=connection)
        tasks = [task.using(tenant=n) for n in range(TENANTS)] if "tenants" in case else [task]
        turns = [n % len(tasks) for n in range(jobs)]
        if "interleaved" not in case:
            turns.sort()
        calls = [tasks[turn].prepare(n) for n, turn in enumerate(turns)]
        connection.execute("TRUNCATE alkstore._job, alkstore._child")
        task.enqueue(0)  # opens the store
        server_ns, client_ns = int(schedstat.read_text().split()[0]), time.process_time_ns()
        if "parent" in case:
            task.after(calls).enqueue(0)
        else:
            task.enqueue_batch(calls)
        client_ns = time.process_time_ns() - client_ns
        server_ns = int(schedstat.read_text().split()[0]) - server_ns
    return server_ns / jobs / 1000, client_ns / jobs / 1000


def main() -> None:
    parser = options.parser(__doc__, rounds=7)
    parser.add_argument("--jobs", type=int, default=10_000, help="the size of a batch")
    args = parser.parse_args()
    with Server(settings=SETTINGS | {"autovacuum": "off"}) as server:
        alkstore.install(url := server.database_url("postgres"))
        with psycopg.connect(url, autocommit=True) as connection:
            costs = interleave(CASES, partial(cpu_us, url, connection, args.jobs), args.rounds)
    plain = [server_us for server_us, _ in costs["plain"]]
    rows = []
    for case, rounds in costs.items():
        server_us, client_us = zip(*rounds, strict=True)
        medians = [report.short(median(each)) for each in (client_us, server_us)]
        rows.append([case, *medians, ratio(server_us, plain)])
    header = [f"A batch of {args.jobs:,}", "client, µs", "server, µs", "server, ratio to plain"]
    print(report.table(header, rows))
