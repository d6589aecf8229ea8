"""The process that `bench/workloads.py` measures. It also runs with earlier releases.

python -m bench.programs.workload fill|work URL WORKLOAD JOBS SECONDS
"""

import os
import sys
import threading
import time
from typing import Any

import alkstore

QUEUES = {"queues": 20, "idle": 2000}
SERIAL_KEYS = 1000


def queue_names(workload: str) -> list[str]:
    return [f"q{number}" for number in range(QUEUES.get(workload, 1))]


def fill(store: alkstore.Store, workload: str, jobs: int) -> None:
    queues = [store.queue(name) for name in queue_names(workload)]
    if workload in ("serial", "prefetched"):
        with store.transaction() as tx:
            for number in range(jobs):
                queues[0].enqueue(number, tx=tx, serial_key=f"k{number % SERIAL_KEYS}")
    else:
        # Small batches, so that the queues' jobs are mixed in the table.
        size = 10 if len(queues) > 1 else 1000
        with store.transaction() as tx:
            for number in range(jobs // size):
                queues[number % len(queues)].enqueue_batch(range(size), tx=tx)


def start_worker(store: alkstore.Store, workload: str, handler: Any, concurrency: int) -> Any:
    handlers = dict.fromkeys(queue_names(workload), handler)
    options: dict[str, Any] = {"prefetch_keys": True} if workload == "prefetched" else {}
    worker = alkstore.Worker(store, handlers, concurrency=concurrency, **options)
    thread = threading.Thread(target=worker.run, daemon=True)
    thread.start()
    return thread


def jobs_per_s(store: alkstore.Store, workload: str, jobs: int, seconds: float) -> float:
    """Measure after a warm-up, for `seconds` or until the backlog is nearly empty."""
    handled: list[int] = []

    def plain(job: Any) -> None:
        handled.append(job.payload)

    def retrying(job: Any) -> None:
        handled.append(job.payload)
        if job.payload % 10 == 0:
            raise alkstore.Retry("later", delay_s=3600)

    async def coroutine(job: Any) -> None:
        handled.append(job.payload)

    def wait_for(count: float, at_most_s: float) -> tuple[float, int]:
        deadline = time.monotonic() + at_most_s
        while len(handled) < count and time.monotonic() < deadline and thread.is_alive():
            time.sleep(0.02)
        return time.monotonic(), len(handled)

    handler = {"retries": retrying, "coroutines": coroutine}.get(workload, plain)
    thread = start_worker(store, workload, handler, 10)
    wait_for(1, 60)
    started_at, first = wait_for(jobs * 0.1, seconds / 4)
    ended_at, last = wait_for(jobs * 0.9, seconds)
    if last == first:
        ended_at, last = wait_for(first + 1, 10)
    if last == first or not thread.is_alive():
        raise SystemExit(f"the worker stopped after {last} jobs")
    return (last - first) / (ended_at - started_at)


def idle_share(store: alkstore.Store, seconds: float) -> float:
    """Return the share of a core that a worker uses while its queues are empty."""
    thread = start_worker(store, "idle", print, 4)
    time.sleep(seconds / 2)
    before = time.process_time()
    time.sleep(seconds)
    if not thread.is_alive():
        raise SystemExit("the worker stopped")
    return (time.process_time() - before) / seconds


def main(action: str, url: str, workload: str, jobs: str, seconds: str) -> None:
    if action == "fill":
        alkstore.install(url)
        with alkstore.open(url, synchronous="normal") as store:
            fill(store, workload, int(jobs))
        return
    if workload == "idle":
        result = idle_share(alkstore.open(url), float(seconds))
    else:
        store = alkstore.open(url, synchronous="normal")
        result = jobs_per_s(store, workload, int(jobs), float(seconds))
    print(result, flush=True)
    os._exit(0)  # the database is discarded, so a graceful shutdown would only take time


if __name__ == "__main__":
    main(*sys.argv[1:])
