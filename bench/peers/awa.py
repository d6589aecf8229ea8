"""awa, whose engine is written in Rust. Batches are enqueued with COPY."""

import asyncio
from dataclasses import make_dataclass

import awa

from .protocol import HANDLERS, QUEUES, WAIT_S, serve

# awa binds each job type to one queue.
JOB_TYPES = {queue: make_dataclass(f"Job{n}", [("at", float)]) for n, queue in enumerate(QUEUES)}


async def install(url):
    client = awa.AsyncClient(url)
    await client.migrate()
    await client.install_queue_storage()


def producer(url, queue):
    client, job_type = awa.AsyncClient(url), JOB_TYPES[queue]
    return (
        lambda at: client.insert(job_type(at), queue=queue),
        lambda jobs: client.enqueue_many_copy([job_type(0)] * jobs, queue=queue),
    )


async def work(url, handle):
    client = awa.AsyncClient(url, max_connections=24)

    async def job(job):
        if WAIT_S:
            await asyncio.sleep(WAIT_S)
        handle(job.args.at)

    for queue in QUEUES:
        client.task(JOB_TYPES[queue], queue=queue)(job)
    await client.start([(queue, HANDLERS or 100) for queue in QUEUES])
    await asyncio.Event().wait()


serve(install, producer, work)
