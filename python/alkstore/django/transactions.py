"""`store.transaction()` on Django's connection."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from typing import Any

from django.db import Error, transaction

from ..calls.transaction import Transaction
from ..engines.adapters import POSTGRES, SQLITE
from ..engines.sqlite import errors as sqlite_errors
from ..errors import TransactionAborted, Unavailable


class _GuardedTransaction(Transaction):
    """Refuses statements after the transaction has ended, because they would run outside it."""

    __slots__ = ("_django",)

    def __init__(self, connection: Any) -> None:
        super().__init__(connection.connection)
        self._django = connection

    @property
    def connection(self) -> Any:
        connection = super().connection
        self._check_open()
        return connection

    def _guard(self, execute: Callable[..., Any], *arguments: Any) -> Any:
        self._check_open()
        return execute(*arguments)

    def _check_open(self) -> None:
        if driver_status(self._django) == "IDLE":
            raise TransactionAborted(
                "the transaction ended inside its block, by a COMMIT, a ROLLBACK or an error that "
                "was caught: raise an exception to roll back, and run the whole transaction again"
            )

    def _check_can_commit(self) -> None:
        """Raise in the cases in which `atomic()` would roll back without an error."""
        self._check_open()
        status = driver_status(self._django)
        if status == "UNKNOWN":
            raise Unavailable("the connection to the database was lost before the commit")
        if status == "INERROR" or self._django.needs_rollback:
            raise TransactionAborted(
                "the transaction was rolled back because the block caught a database error or "
                "called set_rollback(): let the error propagate, or run that statement in atomic()"
            )


@contextmanager
def joined_transaction(connection: Any) -> Iterator[Transaction]:
    """Run a block in `atomic()`, with the guarantees of `Store.transaction()`."""
    with ExitStack() as atomic:
        with errors_by_code(connection.vendor, connection):
            atomic.enter_context(transaction.atomic(using=connection.alias))
            _begin(connection)
        tx = _GuardedTransaction(connection)
        try:
            with connection.execute_wrapper(tx._guard):
                yield tx
            tx._check_can_commit()
        except BaseException as error:
            # If the whole transaction is gone, the error about its savepoint would hide the cause.
            with suppress(Error):
                atomic.__exit__(type(error), error, error.__traceback__)
            raise
        finally:
            tx._connection = None
        with errors_by_code(connection.vendor, connection):
            atomic.close()  # commits


def _begin(connection: Any) -> None:
    with connection.wrap_database_errors:
        if connection.vendor == SQLITE:
            # Take the write lock now. After a read, SQLite would fail instead of waiting for it.
            connection.connection.execute("DELETE FROM __alkstore_lock WHERE 0")
        elif driver_status(connection) == "IDLE":
            connection.connection.execute("")  # psycopg sends BEGIN with the first statement


def driver_status(connection: Any) -> str:
    """Return the transaction status of the driver's connection, by the names that libpq uses.

    It is UNKNOWN if the connection is closed, or if its driver is neither psycopg 3 nor sqlite3.
    """
    driver = connection.connection
    with suppress(AttributeError, sqlite3.ProgrammingError):
        if connection.vendor == POSTGRES:
            return str(driver.info.transaction_status.name)
        if connection.vendor == SQLITE:
            return "INTRANS" if driver.in_transaction else "IDLE"
    return "UNKNOWN"


def errors_by_code(vendor: str, tx: object) -> AbstractContextManager[None]:
    if vendor == SQLITE:
        return sqlite_errors.errors_by_code(tx)
    from ..engines.postgres import errors as postgres_errors

    return postgres_errors.errors_by_code(tx)
