"""Runs a peer in its own process: `python -m bench.peers.NAME URL WORKLOAD`.

Each line of standard input is a request in JSON, and each line of standard output is a response.
A peer provides these functions, sync or async:

    install(url)       creates the schema, and the queue QUEUE
    producer(url)      returns enqueue(at), which enqueues a job
    work(url, handle)  runs a worker until the process is killed
    fill(url, jobs)    enqueues a backlog; needed only if SQL cannot create one

A job's payload is a time, `at`. Its handler waits for `WAIT_S`, and then calls `handle(at)`.

    plain           the queue is configured for speed
    defaults        it has its default options
    defaults-short  the same, and each job waits for 5 ms

`protocol.js` is the equivalent for Node.js.
"""

import asyncio
import inspect
import json
import sys
import time
from collections.abc import Callable
from typing import Any

URL, WORKLOAD = sys.argv[1:]
QUEUE = "q"
RETRY_DELAY_S = 3600
WAIT_S = 0.005 if WORKLOAD == "defaults-short" else 0
DEFAULTS = WORKLOAD.startswith("defaults")


async def call(function: Callable[..., Any], *arguments: object) -> Any:
    result = function(*arguments)
    return await result if inspect.isawaitable(result) else result


class Requests:
    """Each public method answers the request of the same name."""

    def __init__(self, install: Any, producer: Any, work: Any, fill: Any) -> None:
        self._install, self._producer, self._work, self._fill = install, producer, work, fill
        self._ages: list[float] = []  # of the handled jobs

    def ping(self) -> None:
        pass

    async def install(self) -> None:
        await call(self._install, URL)

    async def connect(self) -> None:
        self._enqueue = await call(self._producer, URL)

    async def enqueue_singly(self, seconds: float) -> float:
        """Return the calls per second."""
        await call(self._enqueue, 0)  # the first call may connect or import
        calls, started_at = 0, time.monotonic()
        while time.monotonic() < started_at + seconds:
            await call(self._enqueue, 0)
            calls += 1
        return calls / (time.monotonic() - started_at)

    async def enqueue_at(self, warm_up: list[float], measured: list[float]) -> None:
        """Enqueue a job at each time. Those of the warm-up carry the time 0."""
        for number, at in enumerate(warm_up + measured):
            await asyncio.sleep(at - time.monotonic())
            await call(self._enqueue, 0 if number < len(warm_up) else time.monotonic())

    async def fill(self, jobs: int) -> None:
        await call(self._fill, URL, jobs)

    def work(self) -> None:
        record = self._ages.append

        def handle(at: float) -> None:
            record(time.monotonic() - at)

        if inspect.iscoroutinefunction(self._work):
            self._worker = asyncio.create_task(self._work(URL, handle))
        else:
            self._worker = asyncio.create_task(asyncio.to_thread(self._work, URL, handle))

    def handled(self) -> int:
        if self._worker.done():
            raise self._worker.exception() or RuntimeError("the worker has stopped")
        return len(self._ages)


async def respond(requests: Requests) -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        name, *arguments = json.loads(line)
        try:
            response = {"result": await call(getattr(requests, name), *arguments)}
        except Exception as error:  # exiting would wait for the worker's threads
            response = {"error": repr(error)}
        print(json.dumps(response), flush=True)


def serve(install: Any, producer: Any, work: Any, fill: Any = None, run: Any = asyncio.run) -> None:
    run(respond(Requests(install, producer, work, fill)))
