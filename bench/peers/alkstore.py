"""alkstore's Queue and Worker, on either engine."""

import asyncio

import alkstore

from . import CONCURRENCY
from .protocol import HANDLERS, PAYLOAD, QUEUES, RETRY_DELAY_S, WAIT_S, serve

# The durability that the other SQLite queues have by default.
OPTIONS = {"synchronous": "normal"}


def producer(url, name):
    queue = alkstore.open(url, **OPTIONS).queue(name, backoff_base_s=RETRY_DELAY_S)
    return (
        lambda at: queue.enqueue({"at": at}),
        lambda jobs, payload=PAYLOAD: queue.enqueue_batch([payload] * jobs),
    )


def work(url, handle):
    def handler(job):
        handle(job.payload["at"])

    async def waiting(job):
        await asyncio.sleep(WAIT_S)
        handler(job)

    with alkstore.open(url, **OPTIONS) as store:
        handlers = dict.fromkeys(QUEUES, waiting if WAIT_S else handler)
        alkstore.Worker(store, handlers, concurrency=HANDLERS or CONCURRENCY).run()


serve(alkstore.install, producer, work)
