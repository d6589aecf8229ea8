"""A client that makes all its calls on Django's connection, and uses atomic() for transactions."""

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import psycopg
from django.db import connection, transaction

from alkstore.django import store
from tests.torture.app_tasks import DJANGO_SCHEDULE
from tests.torture.app_workload import Client
from tests.torture.database import Driver, classify_errors
from tests.torture.django_project.tasks import DjangoApi


class DjangoClient(Client):
    api = DjangoApi()
    declared_schedule = DJANGO_SCHEDULE

    @property
    def tx(self) -> Any:
        return connection if self.journal.transaction else None

    def open_store(self) -> Any:
        return store

    def connect(self) -> Driver:
        driver = super().connect()
        driver.close()
        with driver_errors():
            connection.close()
            connection.ensure_connection()
        driver.connection = connection.connection
        if self.engine == "postgres":
            driver.script("SET lock_timeout = '10s'")
        return driver

    def call(self, name: str, action: Callable[[], Any], /, **arguments: Any) -> Any:
        return super().call(name, driver_errors()(action), **arguments)

    @contextmanager
    def transaction(self) -> Iterator[None]:
        atomic, keep = ExitStack(), False
        with classify_errors(), driver_errors():
            atomic.enter_context(transaction.atomic())
        self.journal.begin()
        try:
            yield
            keep = self.rng.random() < 0.7
        finally:
            with self.journal.end(keep=keep), classify_errors(), driver_errors(), atomic:
                if not keep:
                    transaction.set_rollback(True)


@contextmanager
def driver_errors() -> Iterator[None]:
    """Replace an error with the driver's error that caused it, which the round can classify."""
    try:
        yield
    except Exception as error:
        cause = error.__cause__
        while cause and not isinstance(cause, psycopg.Error | sqlite3.Error):
            cause = cause.__cause__
        raise cause or error from None
