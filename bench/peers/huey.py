"""Huey on either engine, with ten threads and no results. A killed worker loses its jobs."""

import time

import huey
from huey.storage import PostgresStorage, SqliteStorage

from .protocol import DEFAULTS, HANDLERS, RETRY_DELAY_S, WAIT_S, serve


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
    queue = huey.Huey("q", results=DEFAULTS, **storage)

    def job(at):
        if WAIT_S:
            time.sleep(WAIT_S)
        handle(at)

    def timed(at, number=None, seconds=0):
        handle(at, number)
        if seconds:
            time.sleep(seconds)

    declare = queue.task(name="job", retries=1, retry_delay=RETRY_DELAY_S)
    return queue, declare(timed if DEFAULTS and not WAIT_S else job)


def producer(url, _queue):
    _, job = create_huey(url)
    return job, None, lambda payloads: [job(**payload) for payload in payloads]


def work(url, handle):
    options = {} if DEFAULTS else {"workers": 10, "periodic": False}
    if HANDLERS:
        options["workers"] = HANDLERS
    consumer = create_huey(url, handle)[0].create_consumer(**options)
    consumer._set_signal_handlers = lambda: None  # they need the main thread
    consumer.run()


serve(create_huey, producer, work)
