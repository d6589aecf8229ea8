"""alkstore's Queue and Worker, on either engine."""

import alkstore

from . import CONCURRENCY
from .protocol import PAYLOAD, QUEUES, RETRY_DELAY_S, serve

# The durability that the other SQLite queues have by default.
OPTIONS = {"synchronous": "normal"}


def producer(url, name):
    queue = alkstore.open(url, **OPTIONS).queue(name)
    return (
        lambda at: queue.enqueue({"at": at}),
        lambda jobs, payload=PAYLOAD: queue.enqueue_batch([payload] * jobs),
    )


def work(url, handle):
    def handler(job):
        if handle(job.payload["at"]):
            raise alkstore.Retry("later", delay_s=RETRY_DELAY_S)

    with alkstore.open(url, **OPTIONS) as store:
        alkstore.Worker(store, dict.fromkeys(QUEUES, handler), concurrency=CONCURRENCY).run()


serve(alkstore.install, producer, work)
