"""Huey on either engine, with ten threads and no results. A killed worker loses its jobs."""

import time

import huey
from huey.storage import PostgresStorage, SqliteStorage

from .protocol import DEFAULTS, QUEUE, RETRY_DELAY_S, WAIT_S, serve


class NormalSqliteStorage(SqliteStorage):
    """Has the same durability as alkstore has here."""

    def _create_connection(self):
        connection = super()._create_connection()
        connection.execute("PRAGMA synchronous = NORMAL")
        return connection


def create_huey(url, handle=None):
    if url.startswith("postgresql:"):
        storage = {"storage_class": PostgresStorage, "dsn": url}
    else:
        storage = {"storage_class": NormalSqliteStorage, "filename": url, "timeout": 30}
    queue = huey.Huey(QUEUE, results=DEFAULTS, **storage)

    def job(at):
        if WAIT_S:
            time.sleep(WAIT_S)
        handle(at)

    declare = queue.task(name="job", retries=1, retry_delay=RETRY_DELAY_S)
    return queue, declare(job)


def producer(url):
    _, job = create_huey(url)
    return job


def work(url, handle):
    options = {} if DEFAULTS else {"workers": 10, "periodic": False}
    consumer = create_huey(url, handle)[0].create_consumer(**options)
    consumer._set_signal_handlers = lambda: None  # they need the main thread
    consumer.run()


serve(create_huey, producer, work)
