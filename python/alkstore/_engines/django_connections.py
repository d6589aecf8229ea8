"""What the binding knows about Django: its connections as `tx`, and their open transactions.

This is not in `alkstore.django`, because an App's tasks can use the ORM without importing that.
"""

import os
import sys
import weakref
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from .._calls import Call, Execute, Operation, Rows, no_result_set
from .sqlite.files import refuse_mount_point


def dialect_of(tx: object) -> str | None:
    """Return the dialect of a Django connection, or None for any other `tx`."""
    return getattr(tx, "vendor", None)


def driver_of(tx: Any, *, connects: bool = False) -> Any:
    """Return the driver's connection behind a Django connection, or any other `tx` itself."""
    if not dialect_of(tx):
        return tx
    if connects:
        tx.ensure_connection()
    return tx.connection


def file_of(tx: object, default: str = "") -> str:
    """Return the SQLite file of a Django connection."""
    return str(getattr(tx, "settings_dict", {}).get("NAME", default))


def was_closed_in_transaction(tx: object) -> bool:
    return bool(getattr(tx, "closed_in_transaction", False))


def fetch(connection: Any, call: Call[Any], sql: str, values: Sequence[Any]) -> Rows:
    """Use a Django cursor, which connects on demand, logs queries, and always takes `%s`."""
    if connection.vendor == "sqlite":
        refuse_mount_point(connection.settings_dict["NAME"])  # a web process may open no store
    with connection.cursor() as cursor:
        cursor.execute(sql, values)
        if call.read is no_result_set:
            return []
        return cursor.fetchall() if cursor.description else [(cursor.lastrowid,)]


class DjangoTransaction(NamedTuple):
    """The open transaction of a Django connection. It has the same members as a `Block`."""

    connection: Any

    @property
    def database(self) -> object:
        """On PostgreSQL, no store is known to share the database of this connection."""
        is_sqlite = self.connection.vendor == "sqlite"
        return os.path.realpath(file_of(self.connection)) if is_sqlite else self

    @property
    def is_lasting(self) -> bool:
        """False if no `atomic()` will commit: in a `TestCase`, or if autocommit is off."""
        connection = self.connection
        is_test = any(block._from_testcase for block in connection.atomic_blocks)
        return bool(connection.in_atomic_block and connection.commit_on_exit and not is_test)

    def run(self, operation: Operation[Any], execute: Execute) -> Any:
        return operation(lambda call: execute(call.within(self.connection)))

    def at_end(self, function: Callable[[], object]) -> None:
        """Call a function after the commit, or after the current `atomic()` has rolled back."""
        self.connection.on_commit(_CalledOrDropped(function))
        callbacks = self.connection.run_on_commit
        callbacks.insert(0, callbacks.pop())  # the application's callbacks may need the same lock


class _CalledOrDropped:
    """Django has no hook for a rollback, but drops the callbacks of `on_commit()` then."""

    def __init__(self, function: Callable[[], object]) -> None:
        pid = os.getpid()  # a forked child drops the callbacks when it closes its connections
        self._once = weakref.finalize(self, lambda: os.getpid() == pid and function())
        self._once.atexit = False

    def __call__(self) -> None:
        self._once()


def django_transactions() -> list[DjangoTransaction]:
    """Return the open transactions of this thread's connections, without importing Django."""
    connections = getattr(sys.modules.get("django.db"), "connections", None)
    if connections is None or not sys.modules["django.conf"].settings.configured:
        return []
    return [
        DjangoTransaction(each)
        for each in connections.all(initialized_only=True)
        if each.in_atomic_block or (each.connection is not None and not each.get_autocommit())
    ]
