"""Huey on either engine, with ten threads and no results. A killed worker loses its jobs."""

import time

import huey
from huey.storage import PostgresStorage, SqliteStorage

from .protocol import HANDLERS, RETRY_DELAY_S, WAIT_S, WORKLOAD, serve


class NormalSqliteStorage(SqliteStorage):
    """Has the same durability as the other SQLite queues."""

    def _create_connection(self):
        connection = super()._create_connection()
        connection.execute("PRAGMA synchronous = NORMAL")
        return connection


def create_huey(url, handle=None):
    if url.startswith("postgresql:"):
        storage = {"storage_class": PostgresStorage, "dsn": url}
    else:
        storage = {"storage_class": NormalSqliteStorage, "filename": url, "timeout": 30}
    queue = huey.Huey("q", results=False, **storage)

    @queue.task()
    def job(at):
        if WAIT_S:
            time.sleep(WAIT_S)
        if handle(at):
            raise huey.RetryTask(delay=RETRY_DELAY_S)

    return queue, job


def producer(url, _queue):
    return create_huey(url)[1], None


def work(url, handle):
    options = {} if WORKLOAD == "defaults" else {"workers": HANDLERS or 10, "periodic": False}
    consumer = create_huey(url, handle)[0].create_consumer(**options)
    consumer._set_signal_handlers = lambda: None  # they need the main thread
    consumer.run()


serve(create_huey, producer, work)
