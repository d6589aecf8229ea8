"""Runs a peer in its own process: `python -m bench.peers.NAME URL WORKLOAD`.

Each line of standard input is a request in JSON, and each line of standard output is a response.
A peer provides three functions, sync or async:

    install(url)          creates the schema, and the queues in QUEUES
    producer(url, queue)  returns one(at), which enqueues a job, and many(jobs) or None
    work(url, handle)     runs a worker for QUEUES until the process is killed

A job's payload has `at`, the time at which it was enqueued. The handler calls `handle(at)`, and
has the job retried later if that raises. If `WAIT_S` is set, it first waits that long, and
the worker has `HANDLERS` handlers. Peers in the sustained run also accept `many(jobs, payload)`.
In the workload "dicts", which has no worker, `one` gets a dict in place of the time.

Only the peers of `everyday.py` support the following workloads. In "threads", the handler is sync
if the peer allows it. In "defaults", the worker has its default options, and in "defaults-4" it has
those and four handlers. These two set `DEFAULTS`: a payload can then also have `number` and
`seconds`, and the handler calls `handle(at, number)` before it sleeps that long. For such jobs, the
producer returns a third function, each(payloads), which uses a bulk enqueue if the peer has one.

The peers of `defaults.py` support "defaults" without such payloads, and "defaults-short", in which
a worker with default options waits in each job.

`protocol.js` is the equivalent for Node.js.
"""

import asyncio
import inspect
import itertools
import json
import logging
import math
import os
import random
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from queue import SimpleQueue
from typing import Any

from bench.harness import latency

URL, WORKLOAD = sys.argv[1:]
QUEUES = [f"q{number}" for number in range(20)] if WORKLOAD == "queues" else ["q"]
BATCH = 100
PAYLOAD = {"at": 0}
RETRY_DELAY_S = 3600
WAITS = {
    "waiting": (latency.JOB_S, latency.HANDLERS),
    "short": (0.005, 10),
    "threads": (0.005, 10),
    "defaults-short": (0.005, 0),
}
WAIT_S, HANDLERS = WAITS.get(WORKLOAD) or (0, int(WORKLOAD.partition("-")[2] or 0))
DEFAULTS = WORKLOAD.startswith("defaults")


async def call(function: Callable[..., Any], *arguments: object) -> Any:
    result = function(*arguments)
    return await result if inspect.isawaitable(result) else result


async def repeat(seconds: float, enqueue: Callable[..., Any], *arguments: object) -> Any:
    await call(enqueue, *arguments)  # the first call may connect or import
    calls, started_at = 0, time.monotonic()
    while time.monotonic() < started_at + seconds:
        await call(enqueue, *arguments)
        calls += 1
    return calls, time.monotonic() - started_at


class Requests:
    """Each public method answers the request of the same name."""

    def __init__(self, install: Any, producer: Any, work: Any) -> None:
        self._install, self._producer, self._work = install, producer, work
        self._latencies: list[float] = []
        self._starts: list[tuple[int, float]] = []

    def ping(self) -> None:
        pass

    async def install(self) -> None:
        await call(self._install, URL)

    async def connect(self) -> bool:
        """Return whether the peer can enqueue batches."""
        self._producers = [await call(self._producer, URL, queue) for queue in QUEUES]
        self._one, self._many, *_ = self._producers[0]
        return self._many is not None

    async def enqueue_singly(self, seconds: float, argument: object = 0) -> float:
        calls, elapsed_s = await repeat(seconds, self._one, argument)
        return calls / elapsed_s

    async def enqueue_batches(self, seconds: float) -> float:
        calls, elapsed_s = await repeat(seconds, self._many, BATCH)
        return calls * BATCH / elapsed_s

    async def enqueue_slowly(self, jobs: int, pause_s: float) -> None:
        for _ in range(jobs):
            await asyncio.sleep(random.uniform(0.5, 1.5) * pause_s)
            await call(self._one, time.monotonic())

    async def enqueue_at(self, warm_up: list[float], measured: list[float]) -> int:
        """Enqueue a job at each time. Those of the warm-up carry the time 0."""
        for number, at in enumerate(warm_up + measured):
            await asyncio.sleep(at - time.monotonic())
            await call(self._one, 0 if number < len(warm_up) else time.monotonic())
        return len(warm_up) + len(measured)

    async def enqueue_payloads(self, calls: list[tuple[float, list[object]]]) -> list[float]:
        """Enqueue each list of payloads at its time. Return the times at which the calls began."""
        _, _, each = self._producers[0]
        began = []
        for at, payloads in calls:
            await asyncio.sleep(at - time.monotonic())
            began.append(time.monotonic())
            await call(each, payloads)
        return began

    async def enqueue_steadily(
        self, start: float, end: float, interval_s: float, jobs: int, padding: int
    ) -> int:
        """Jobs carry their scheduled time, so that a late producer adds to the latency."""
        calls = 0
        while max(at := start + calls * interval_s, time.monotonic()) < end:
            await asyncio.sleep(at - time.monotonic())
            await call(self._many, jobs, {"at": at, "padding": "x" * padding})
            calls += 1
        return calls * jobs

    async def fill(self, jobs: int) -> None:
        size = BATCH if len(QUEUES) > 1 else BATCH * 100
        for number, done in enumerate(range(0, jobs, size)):
            one, many, *_ = self._producers[number % len(QUEUES)]
            count = min(size, jobs - done)
            if many:
                await call(many, count)
            else:
                for _ in range(count):
                    await call(one, 0)

    def work(self) -> None:
        record, counter = self._latencies.append, itertools.count(1)

        def handle(at: float, number: int | None = None) -> None:
            if number is not None:
                self._starts.append((number, time.monotonic()))
            record(time.monotonic() - at)

        def fail_every_tenth(at: float) -> None:
            record(time.monotonic() - at)
            if next(counter) % 10 == 0:
                raise RuntimeError("later")

        if WORKLOAD == "retries":
            logging.disable(logging.ERROR)  # some peers would write a traceback for each retry
        arguments = URL, fail_every_tenth if WORKLOAD == "retries" else handle
        if inspect.iscoroutinefunction(self._work):
            self._worker = asyncio.create_task(self._work(*arguments))
        else:
            self._worker = asyncio.create_task(asyncio.to_thread(self._work, *arguments))

    def handled(self) -> int:
        if self._worker.done():
            raise self._worker.exception() or RuntimeError("the worker has stopped")
        return len(self._latencies)

    def latencies(self) -> list[float]:
        return self._latencies

    def starts(self) -> list[tuple[int, float]]:
        """Return the number and the start time of each job that had a number."""
        return self._starts

    def take_histogram(self, buckets_per_e: int) -> Counter[int]:
        """Count the latencies by the logarithm of their seconds, and forget them."""
        taken = self._latencies[: self.handled()]
        del self._latencies[: len(taken)]
        return Counter(round(buckets_per_e * math.log(max(each, 1e-6))) for each in taken)


async def respond(requests: Requests) -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        name, *arguments = json.loads(line)
        try:
            response = {"result": await call(getattr(requests, name), *arguments)}
        except Exception as error:  # exiting would wait for the worker's threads
            response = {"error": repr(error)}
        print(json.dumps(response), flush=True)


def serve(install: Any, producer: Any, work: Any, run: Any = asyncio.run) -> None:
    run(respond(Requests(install, producer, work)))


def serve_command(install: Any, producer: Any, work: Any) -> None:
    """Like `serve`, for a worker that needs the main thread because it handles signals."""
    started: SimpleQueue[tuple[object, ...]] = SimpleQueue()

    async def start(*arguments: object) -> None:
        started.put(arguments)
        await asyncio.Future()

    def serve_and_exit() -> None:
        serve(install, producer, start)
        os._exit(0)

    threading.Thread(target=serve_and_exit, daemon=True).start()
    try:
        work(*started.get())
    except Exception as error:
        print(repr(error), file=sys.stderr, flush=True)
    finally:
        os._exit(1)  # a normal exit would wait for the thread that reads the requests
