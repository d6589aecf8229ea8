"""alkstore's tasks layer, which validates typed arguments, on either engine."""

import asyncio
from itertools import batched

import alkstore
from alkstore.tasks import App

from .protocol import DEFAULTS, QUEUE, RETRY_DELAY_S, WAIT_S, serve


def create_app(url, handle=None):
    # On SQLite, commits do not wait for the disk. Huey's program has the same setting.
    app = App(url, name="bench", synchronous="normal")

    def job(at: float) -> None:
        handle(at)

    async def waiting(at: float) -> None:
        await asyncio.sleep(WAIT_S)
        job(at)

    declare = app.task(name="job", queue=QUEUE, backoff_base_s=RETRY_DELAY_S)
    return app, declare(waiting if WAIT_S else job)


def producer(url):
    _, job = create_app(url)
    return job.enqueue


def fill(url, jobs):
    _, job = create_app(url)
    for batch in batched(range(jobs), 10_000, strict=False):
        job.enqueue_batch(job.prepare(0.0) for _ in batch)


def work(url, handle):
    app, _ = create_app(url, handle)
    options = {} if DEFAULTS else {"concurrency": 10}
    app.worker([QUEUE], **options).run()


serve(alkstore.install, producer, work, fill)
