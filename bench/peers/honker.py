"""honker, claiming and acking batches of 100. Its iterator waits while the queue is empty."""

import honker

from .protocol import serve


def producer(url, name):
    database = honker.open(url)
    queue = database.queue(name)

    def many(jobs):
        with database.transaction() as tx:
            for _ in range(jobs):
                queue.enqueue({"at": 0}, tx=tx)

    return lambda at: queue.enqueue({"at": at}), many


async def work(url, handle):
    queue = honker.open(url).queue("q")
    async for job in queue.claim("worker"):
        handle(job.payload["at"])
        job.ack()
        while jobs := queue.claim_batch("worker", 100):
            for job in jobs:
                handle(job.payload["at"])
            queue.ack_batch([job.id for job in jobs], "worker")


serve(lambda url: honker.open(url).queue("q"), producer, work)
