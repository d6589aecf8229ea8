"""An enqueue and a worker that are 5 ms from PostgreSQL, as shares of what the delay allows.

    python -m bench network    # about a minute

A run rewrites the table in docs/performance.md.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial
from statistics import median
from typing import Any

import psycopg

import alkstore
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from bench.harness.latency import HANDLERS, JOB_S, distant
from bench.harness.rounds import interleave, ratio

WARM_UP_S, MEASURED_S = 1, 3

# The options of a job, by its number.
CASES: dict[str, Callable[[int], dict[str, Any]]] = {
    "plain jobs": lambda number: {},
    "`max_attempts=1`": lambda number: {"max_attempts": 1},
    "500 serial keys": lambda number: {"serial_key": f"key {number % 500}"},
}


def median_s(call: Callable[[], object]) -> float:
    times = []
    for _ in range(50):
        started = time.perf_counter()
        call()
        times.append(time.perf_counter() - started)
    return median(times)


def round_trips(url: str, rounds: int) -> str:
    """Compare an enqueue with a plain INSERT, which also waits for its commit."""
    with psycopg.connect(url, autocommit=True) as connection, alkstore.open(url) as store:
        connection.execute("CREATE TABLE plain (number int)")
        insert = partial(connection.execute, "INSERT INTO plain VALUES (1)")
        enqueue = partial(store.queue("single").enqueue, 1)
        times = interleave([enqueue, insert], median_s, rounds)
    return ratio(times[enqueue], times[insert])


def busy_share(database: Database, url: str, case: str) -> float:
    database.create("network", template="installed")
    with alkstore.open(database.url("network")) as store, store.transaction() as tx:
        for number in range(int((WARM_UP_S + MEASURED_S + 1) * HANDLERS / JOB_S)):
            store.queue("q").enqueue(number, tx=tx, **CASES[case](number))
    start = time.perf_counter() + WARM_UP_S
    end, busy_s, stop = start + MEASURED_S, 0.0, alkstore.StopToken()

    async def handle(job: object) -> None:
        nonlocal busy_s
        started = time.perf_counter()
        await asyncio.sleep(JOB_S)
        busy_s += max(0, min(time.perf_counter(), end) - max(started, start))
        if started > end:
            stop.set()

    with alkstore.open(url) as store:
        alkstore.Worker(store, {"q": handle}, concurrency=HANDLERS, stop=stop).run()
    return busy_s / MEASURED_S / HANDLERS


def main() -> None:
    args = options.parser(__doc__, rounds=3).parse_args()
    with temporary_databases("postgres") as (database,), distant(database.url("network")) as url:
        database.create("installed")
        alkstore.install(database.url("installed"))
        shares = interleave(CASES, partial(busy_share, database, url), args.rounds)
        rows = [["Time of an enqueue without `tx`, to one `INSERT`", round_trips(url, args.rounds)]]
        for case, values in shares.items():
            rows.append([f"Share of handlers busy: {case}", ratio(values)])
        table = report.table(["", database.title], rows)
    print(text := f"{report.conditions()}. Medians of {args.rounds} rounds.\n\n{table}")
    report.publish("network", text, to_page=True)
