"""pgqueuer on asyncpg and uvloop, with its autovacuum settings and batches of 100.

Entrypoints take the place of queues.
"""

import asyncio
import json
from datetime import timedelta
from functools import partial

import asyncpg
import uvloop
from pgqueuer import PgQueuer, Queries
from pgqueuer.core.executors import DatabaseRetryEntrypointExecutor
from pgqueuer.db import AsyncpgDriver

from .protocol import DEFAULTS, HANDLERS, QUEUES, RETRY_DELAY_S, WAIT_S, WORKLOAD, serve


async def driver(url):
    return AsyncpgDriver(await asyncpg.connect(url))


async def install(url):
    queries = Queries(await driver(url))
    await queries.install()
    if not DEFAULTS:
        await queries.optimize_autovacuum()


async def producer(url, queue):
    queries = Queries(await driver(url))

    def each(payloads):
        encoded = [json.dumps(payload).encode() for payload in payloads]
        return queries.enqueue([queue] * len(encoded), encoded, [0] * len(encoded))

    return (
        lambda at: queries.enqueue(queue, json.dumps({"at": at}).encode()),
        lambda jobs: queries.enqueue([queue] * jobs, [b'{"at": 0}'] * jobs, [0] * jobs),
        each,
    )


async def work(url, handle):
    worker = PgQueuer(await driver(url))

    async def job(job):
        if WAIT_S:
            await asyncio.sleep(WAIT_S)
        handle(json.loads(job.payload)["at"])

    async def timed(job):
        payload = json.loads(job.payload)
        handle(payload["at"], payload.get("number"))
        if seconds := payload.get("seconds"):
            await asyncio.sleep(seconds)

    delay = timedelta(seconds=RETRY_DELAY_S)
    retrying = partial(DatabaseRetryEntrypointExecutor, initial_delay=delay, max_delay=delay)
    executor = retrying if WORKLOAD == "retries" else None  # the default one never retries
    handler = timed if DEFAULTS and not WAIT_S else job
    for queue in QUEUES:
        worker.entrypoint(queue, executor_factory=executor)(handler)
    if DEFAULTS and not HANDLERS:
        await worker.run()
    else:  # a limit on the running jobs must be at least twice the batch size
        await worker.run(batch_size=HANDLERS // 2 or 100, max_concurrent_tasks=HANDLERS or None)


serve(install, producer, work, run=uvloop.run)
