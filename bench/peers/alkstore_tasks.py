"""alkstore's tasks layer, which validates typed arguments, on either engine."""

import asyncio
import time

import alkstore
from alkstore.tasks import App

from . import CONCURRENCY
from .protocol import DEFAULTS, HANDLERS, QUEUES, RETRY_DELAY_S, WAIT_S, WORKLOAD, serve


def create_app(url, queue, handle=None):
    app = App(url, name="bench", synchronous="normal")

    def job(at: float) -> None:
        handle(at)

    async def waiting(at: float) -> None:
        await asyncio.sleep(WAIT_S)
        job(at)

    def blocking(at: float) -> None:
        time.sleep(WAIT_S)
        job(at)

    def timed(at: float, number: int | None = None, seconds: float = 0) -> None:
        handle(at, number)
        if seconds:
            time.sleep(seconds)

    def handle_order(order: dict) -> None: ...

    slow = blocking if WORKLOAD == "threads" else waiting
    plain = timed if DEFAULTS else job
    declare = app.task(name="job", queue=queue, backoff_base_s=RETRY_DELAY_S)
    if WORKLOAD == "dicts":
        return app, declare(handle_order)
    return app, declare(slow if WAIT_S else plain)


def producer(url, queue):
    _, job = create_app(url, queue)
    return (
        job.enqueue,
        lambda jobs: job.enqueue_batch(job.prepare(0.0) for _ in range(jobs)),
        lambda payloads: job.enqueue_batch(job.prepare(**payload) for payload in payloads),
    )


def work(url, handle):
    app, _ = create_app(url, QUEUES[0], handle)
    options = {} if DEFAULTS and not HANDLERS else {"concurrency": HANDLERS or CONCURRENCY}
    app.worker(QUEUES, **options).run()


serve(alkstore.install, producer, work)
