"""How fast the children of a batch are acked, and how a batch's cost grows with its size.

    python -m bench batches    # about two minutes

A run on both engines rewrites the table in bench/README.md.
"""

import time
import tracemalloc
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import alkstore
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from bench.harness.rounds import interleave, ratio

WORKERS, TRANSACTION_S = 8, 0.01
SMALL, LARGE = 10_000, 100_000


def fresh_store(database: Database) -> alkstore.Store:
    database.create("batches")
    alkstore.install(database.url("batches"))
    return alkstore.open(database.url("batches"))


def enqueue(store: alkstore.Store, queue: str, jobs: int, *, as_batch: bool) -> None:
    with store.transaction() as tx:
        parent = store.queue("q").enqueue("parent", tx=tx)
        children = store.queue(queue).enqueue_batch(range(jobs), tx=tx)
        if as_batch:
            store.queue("q").add_children(parent, queue, children, tx=tx)


def seconds(work: Callable[[], object]) -> float:
    started = time.perf_counter()
    work()
    return time.perf_counter() - started


def ack_rate(database: Database, as_batch: bool) -> float:
    """Return the jobs per second of workers that hold each ack's transaction open."""
    jobs = 800 if database.engine == "PostgreSQL" else 100  # SQLite has one writer

    def work(_: int) -> None:
        while job := store.queue("q").claim_one("w"):
            with store.transaction() as tx:
                job.ack(tx=tx)
                time.sleep(TRANSACTION_S)

    with fresh_store(database) as store, ThreadPoolExecutor(WORKERS) as threads:
        enqueue(store, "q", jobs, as_batch=as_batch)
        return jobs / seconds(lambda: list(threads.map(work, range(WORKERS))))


def cost_per_child(database: Database, jobs: int) -> tuple[float, float]:
    """Return the seconds to create and run a batch, and the client's peak bytes, for each child."""
    with fresh_store(database) as store:
        tracemalloc.start()
        enqueue(store, "q", jobs, as_batch=True)
        _, peak = tracemalloc.get_traced_memory()
        tracemalloc.stop()
    with fresh_store(database) as store:
        worker = alkstore.Worker(store, {"q": lambda job: None}, concurrency=10, burst=True)
        took_s = seconds(lambda: enqueue(store, "q", jobs, as_batch=True)) + seconds(worker.run)
    return took_s / jobs, peak / jobs


def claim_rate(database: Database, as_batch: bool) -> float:
    """Return the rate of other jobs in the parent's queue, while the children wait in theirs."""
    with fresh_store(database) as store:
        enqueue(store, "parts", LARGE, as_batch=as_batch)
        store.queue("q").enqueue_batch(range(SMALL))
        worker = alkstore.Worker(store, {"q": lambda job: None}, concurrency=10, burst=True)
        return SMALL / seconds(worker.run)


def main() -> None:
    args = options.parser(__doc__, rounds=3, engine=True).parse_args()
    titles = [
        f"Children to plain jobs, with {WORKERS} workers and 10 ms ack transactions",
        f"Other jobs beside {LARGE:,} children, to beside as many plain jobs",
        f"Time per child, {LARGE:,} to {SMALL:,} children",
        f"The producer's memory per child, {LARGE:,} to {SMALL:,} children",
    ]
    header, columns = ["Ratio"], []
    with temporary_databases(args.engine) as databases:
        for database in databases:
            column = []
            for measure in (ack_rate, claim_rate):
                rates = interleave([True, False], partial(measure, database), args.rounds)
                column.append(ratio(rates[True], rates[False]))
            costs = interleave([LARGE, SMALL], partial(cost_per_child, database), args.rounds)
            for part in (0, 1):
                column.append(ratio(*([each[part] for each in costs[n]] for n in (LARGE, SMALL))))
            header.append(database.title)
            columns.append(column)
    table = report.table(header, zip(titles, *columns, strict=True))
    print(text := f"{report.conditions()}. Medians of {args.rounds} rounds.\n\n{table}")
    report.publish("batches", text, to_page=not args.engine)
