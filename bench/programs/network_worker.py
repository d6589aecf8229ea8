"""The worker of `python -m bench network`. Prints the share of its handlers that were busy."""

import asyncio
import sys
import time
from collections.abc import Callable
from math import inf
from typing import Any

import alkstore
from bench.harness.latency import HANDLERS, JOB_S

WARM_UP_S, MEASURED_S = 1, 3
JOBS = int((WARM_UP_S + MEASURED_S + 1) * HANDLERS / JOB_S)

# The options of a job, by its number.
OPTIONS: dict[str, Callable[[int], dict[str, Any]]] = {
    "plain": lambda number: {},
    "once": lambda number: {"max_attempts": 1},
    "keys": lambda number: {"serial_key": f"key {number % 500}"},
}


def fill(url: str, case: str) -> list[str]:
    """Enqueue a backlog, and return the names of its queues."""
    with alkstore.open(url) as store, store.transaction() as tx:
        if case in OPTIONS:
            for number in range(JOBS):
                store.queue("q").enqueue(number, tx=tx, **OPTIONS[case](number))
            return ["q"]
        names = [f"q{number}" for number in range(500)]
        for queue in map(store.queue, names):
            queue.set_limit(concurrency=3, tx=tx)
            queue.enqueue_batch([0] * (2 * JOBS // len(names)), tx=tx)
        return names


def busy_share(url: str, queues: list[str]) -> float:
    start, busy_s, stop = inf, 0.0, alkstore.StopToken()

    async def handle(job: object) -> None:
        nonlocal start, busy_s
        started = time.perf_counter()
        start = min(start, started + WARM_UP_S)
        await asyncio.sleep(JOB_S)
        busy_s += max(0, min(time.perf_counter(), start + MEASURED_S) - max(started, start))
        if started > start + MEASURED_S:
            stop.set()

    with alkstore.open(url) as store:
        alkstore.Worker(store, dict.fromkeys(queues, handle), concurrency=HANDLERS, stop=stop).run()
    return busy_s / MEASURED_S / HANDLERS


if __name__ == "__main__":
    case, direct_url, distant_url = sys.argv[1:]
    print(busy_share(distant_url, fill(direct_url, case)))
