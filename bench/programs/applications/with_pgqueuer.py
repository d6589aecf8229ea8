"""The application on pgqueuer, which by default does not retry. Run this module for its worker."""

import asyncio
from functools import cache

import asyncpg
import psycopg
import uvloop
from pgqueuer import PgQueuer, Queries
from pgqueuer.db import AsyncpgDriver, SyncPsycopgDriver
from pgqueuer.queries import SyncQueries

from bench.programs.applications.work import KIND, URL, Order, run


def prepare(jobs: int) -> None:
    async def install() -> None:
        queries = Queries(AsyncpgDriver(await asyncpg.connect(URL)))
        await queries.install()
        if jobs:
            await queries.enqueue(["job"] * jobs, [b"0"] * jobs, [0] * jobs)

    asyncio.run(install())


@cache
def producer() -> SyncQueries:
    return SyncQueries(SyncPsycopgDriver(psycopg.connect(URL, autocommit=True)))


def enqueue(order: Order) -> None:
    producer().enqueue("job", order.model_dump_json().encode())


async def work() -> None:
    async def job(_: object) -> None:
        run(0)

    worker = PgQueuer(AsyncpgDriver(await asyncpg.connect(URL)))
    worker.entrypoint("job", concurrency_limit=10 if KIND == "limit" else 0)(job)
    await worker.run()


if __name__ == "__main__":
    uvloop.run(work())  # as `pgq run` does
