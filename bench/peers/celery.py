"""Celery on Redis, with late acks and no results. The solo pool runs tasks without a child."""

import time

from celery import Celery

from .protocol import BATCH, HANDLERS, QUEUES, RETRY_DELAY_S, WAIT_S, serve_command


def create_app(url, queue=QUEUES[0], handle=None):
    app = Celery(broker=url)
    app.conf.update(task_acks_late=True, task_ignore_result=True, worker_redirect_stdouts=False)

    retries = {"autoretry_for": (RuntimeError,), "default_retry_delay": RETRY_DELAY_S}

    @app.task(name="job", queue=queue, shared=False, **retries)
    def job(at):
        if WAIT_S:
            time.sleep(WAIT_S)
        handle(at)

    return app, job


def producer(url, queue):
    return create_app(url, queue)[1].delay, None  # a group also sends its messages one by one


def work(url, handle):
    app, _ = create_app(url, handle=handle)
    app.Worker(
        queues=QUEUES,
        pool="threads" if WAIT_S else "solo",
        concurrency=HANDLERS or 1,
        prefetch_multiplier=BATCH,
        without_gossip=True,
        without_mingle=True,
        without_heartbeat=True,
        quiet=True,
    ).start()


serve_command(create_app, producer, work)
