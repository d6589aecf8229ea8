"""pgqueuer on asyncpg and uvloop, with its autovacuum settings and batches of 100.

An entrypoint takes the place of the queue.
"""

import asyncio
import json

import asyncpg
import uvloop
from pgqueuer import PgQueuer, Queries
from pgqueuer.db import AsyncpgDriver

from .protocol import DEFAULTS, QUEUE, WAIT_S, serve


async def driver(url):
    return AsyncpgDriver(await asyncpg.connect(url))


async def install(url):
    queries = Queries(await driver(url))
    await queries.install()
    if not DEFAULTS:
        await queries.optimize_autovacuum()


async def producer(url):
    queries = Queries(await driver(url))
    return lambda at: queries.enqueue(QUEUE, json.dumps({"at": at}).encode())


async def work(url, handle):
    worker = PgQueuer(await driver(url))

    @worker.entrypoint(QUEUE)
    async def job(job):
        if WAIT_S:
            await asyncio.sleep(WAIT_S)
        handle(json.loads(job.payload)["at"])

    options = {} if DEFAULTS else {"batch_size": 100}
    await worker.run(**options)


serve(install, producer, work, run=uvloop.run)
