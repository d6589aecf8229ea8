"""Measures how closely three worker processes reach a queue's limits when it has a backlog.

    build/venv/bin/python bench/limits.py    # about a minute

Workers poll only once a minute, so a lost wake-up notification would show in the result.
"""

from __future__ import annotations

import multiprocessing
import sys
import time
from multiprocessing.queues import SimpleQueue
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Timer
from typing import Any

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT), str(ROOT / "python")]

import alkstore  # noqa: E402
from bench.databases import SETTINGS, Postgres, Sqlite  # noqa: E402
from tests.harness.server import Server  # noqa: E402

WORKERS, HANDLERS = 3, 4
WARM_UP_S, MEASURED_S = 3, 10
Run = tuple[float, float]  # when a handler started and ended


def work(url: str, job_s: float, until: float, results: SimpleQueue[list[Run]]) -> None:
    runs: list[Run] = []
    stop = alkstore.StopToken()

    def handle(job: alkstore.JobHandle) -> None:
        started = time.time()
        time.sleep(job_s)
        runs.append((started, time.time()))

    with alkstore.open(url) as store:
        worker = alkstore.Worker(store, {"q": handle}, concurrency=HANDLERS, poll_s=60, stop=stop)
        Timer(until - time.time(), stop.set).start()
        worker.run()
    results.put(runs)


def measure(url: str, job_s: float, **limit: Any) -> tuple[float, float]:
    """Return the jobs started per second, and the average number of running handlers."""
    alkstore.install(url)
    with alkstore.open(url) as store:
        store.queue("q").set_limit(**limit)
        store.queue("q").enqueue_batch(range(10_000))
    start = int(time.time()) + WARM_UP_S
    end = start + MEASURED_S
    context = multiprocessing.get_context("fork")
    results = context.SimpleQueue()
    workers = [
        context.Process(target=work, args=(url, job_s, end, results)) for _ in range(WORKERS)
    ]
    for worker in workers:
        worker.start()
    runs = [run for _ in workers for run in results.get()]
    for worker in workers:
        worker.join()
    started = sum(start <= began < end for began, _ in runs)
    busy_s = sum(max(0, min(ended, end) - max(began, start)) for began, ended in runs)
    return started / MEASURED_S, busy_s / MEASURED_S


def main() -> None:
    print("| | share of a rate of 100 jobs/s | share of 4 slots busy with 100 ms jobs |")
    print("|---|--:|--:|")
    with Server(durable=True, settings=SETTINGS) as server, TemporaryDirectory() as folder:
        for name, database in ("PostgreSQL", Postgres(server)), ("SQLite", Sqlite(Path(folder))):
            database.make("rate")
            rate, _ = measure(database.url("rate"), 0.01, rate=100)
            database.make("slots")
            _, busy = measure(database.url("slots"), 0.1, concurrency=4)
            print(f"| {name} {database.version} | {rate / 100:.0%} | {busy / 4:.0%} |")


if __name__ == "__main__":
    main()
