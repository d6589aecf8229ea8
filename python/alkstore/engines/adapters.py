"""Executes calls on the caller's own connection or session, for every supported driver.

With SQLAlchemy, a call never uses the underlying driver connection. SQLAlchemy begins a transaction
at the first statement that it sees, so a job enqueued past it could survive a rollback.
"""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Sequence
from inspect import iscoroutinefunction
from typing import Any

from ..calls import Call, Rows
from ..calls.transaction import AsyncTransaction, Transaction

SQLITE, POSTGRES = "sqlite", "postgresql"  # the names that SQLAlchemy and Django use


def execute_on(tx: Any, call: Call[Any], dialect: str) -> Rows:
    """Execute a call on a sync connection, session or `Transaction`, and return its rows."""
    if isinstance(tx, Transaction):
        tx = tx.connection
    if dialect == SQLITE and isinstance(tx, sqlite3.Connection):
        return sqlite_rows(tx, call)
    if getattr(tx, "vendor", None) == dialect:
        return _django_rows(tx, call)
    if not _is_async(tx):
        connection = tx.connection() if hasattr(tx, "get_bind") else tx  # unwrap a Session
        if _is_sqlalchemy(connection, dialect):
            return _sqlalchemy_rows(
                connection.exec_driver_sql(*_in_driver_paramstyle(connection, call))
            )
        if dialect == POSTGRES:
            import psycopg

            if isinstance(tx, psycopg.Connection):
                return postgres_rows(tx, call)
    raise _unsupported_tx(tx, dialect, "a sync")


async def execute_on_async(tx: Any, call: Call[Any], dialect: str) -> Rows:
    """Execute a call on an async connection, session or transaction, and return its rows."""
    if isinstance(tx, AsyncTransaction):
        rows: Rows = await tx._run(execute_on, tx._transaction, call, dialect)
        return rows
    if _is_async(tx):
        connection = await tx.connection() if hasattr(tx, "get_bind") else tx
        if _is_sqlalchemy(connection, dialect):
            return _sqlalchemy_rows(
                await connection.exec_driver_sql(*_in_driver_paramstyle(connection, call))
            )
        if dialect == SQLITE and hasattr(tx, "execute_fetchall"):  # aiosqlite
            async with tx.cursor() as cursor:
                cursor.row_factory = None
                await cursor.execute(call.sql, call.values)
                rows = list(await cursor.fetchall())
                return rows if cursor.description else [(cursor.lastrowid,)]
        if dialect == POSTGRES and hasattr(tx, "is_in_transaction"):  # asyncpg
            return list(await tx.fetch(call.sql, *call.values))
        if dialect == POSTGRES:
            import psycopg
            from psycopg.rows import tuple_row

            if isinstance(tx, psycopg.AsyncConnection):
                async with psycopg.AsyncRawCursor(tx, row_factory=tuple_row) as cursor:
                    await cursor.execute(call.sql.encode(), call.values)
                    return await cursor.fetchall()
    raise _unsupported_tx(tx, dialect, "an async")


def sqlite_rows(connection: sqlite3.Connection, call: Call[Any]) -> Rows:
    """Return the rows of a call, or its last row ID if the statement has no result set.

    All rows are fetched, because a partly read RETURNING clause would keep the write lock.
    """
    cursor = connection.cursor()
    cursor.row_factory = None  # override the row factory of the caller's connection
    try:
        rows = cursor.execute(call.sql, call.values).fetchall()
        return rows if cursor.description else [(cursor.lastrowid,)]
    finally:
        # Otherwise the traceback of a Ctrl-C would keep the cursor, and its lock, alive.
        cursor.close()


def postgres_rows(connection: Any, call: Call[Any]) -> Rows:
    from psycopg import RawCursor
    from psycopg.rows import tuple_row

    if call.meanwhile:  # a cursor sends and waits in one step
        call.meanwhile()
    # Override the cursor and row factories of the caller's connection.
    with RawCursor(connection, row_factory=tuple_row) as cursor:
        return cursor.execute(call.sql.encode(), call.values).fetchall()


def read_committed_rows(connection: Any, call: Call[Any]) -> Rows:
    """Like `postgres_rows`, but at READ COMMITTED whatever the session's default is.

    The statements of one query form an implicit transaction, so this takes one round trip and works
    in every pool mode. Such a query cannot have parameters, so psycopg quotes the values.
    """
    from psycopg import ClientCursor

    if call.meanwhile:
        call.meanwhile()
    sql, values = _in_format_paramstyle(call)
    with ClientCursor(connection) as cursor:
        cursor.execute(f"SET TRANSACTION ISOLATION LEVEL READ COMMITTED; {sql}".encode(), values)
        cursor.nextset()
        return cursor.fetchall()


def _django_rows(connection: Any, call: Call[Any]) -> Rows:
    """Use a Django cursor, which connects on demand, logs queries, and always takes `%s`."""
    on_sqlite = connection.vendor == SQLITE
    sql, values = (
        (call.sql.replace("?", "%s"), call.values) if on_sqlite else _in_format_paramstyle(call)
    )
    with connection.cursor() as cursor:
        cursor.execute(sql, values)
        return cursor.fetchall() if cursor.description else [(cursor.lastrowid,)]


def _sqlalchemy_rows(result: Any) -> Rows:
    return list(result.fetchall()) if result.returns_rows else [(result.lastrowid,)]


def _is_async(tx: object) -> bool:
    # The proxies that an asyncpg pool returns do not expose `close` as a coroutine function. They
    # are recognized by `is_in_transaction`, which the pool itself does not have.
    return iscoroutinefunction(getattr(tx, "close", None)) or hasattr(tx, "is_in_transaction")


def _is_sqlalchemy(connection: Any, dialect: str) -> bool:
    """True for an SQLAlchemy connection to a database of this dialect."""
    return hasattr(connection, "exec_driver_sql") and connection.dialect.name == dialect


def _in_driver_paramstyle(connection: Any, call: Call[Any]) -> tuple[str, Sequence[Any]]:
    """Return the statement and values in the parameter style of SQLAlchemy's driver."""
    if connection.dialect.paramstyle not in ("format", "pyformat"):
        return call.sql, tuple(call.values)
    return _in_format_paramstyle(call)


def _in_format_paramstyle(call: Call[Any]) -> tuple[str, Sequence[Any]]:
    """Convert `$1` placeholders to `%s`, and order the values to match."""
    # Every placeholder has a cast, which distinguishes it from a `$1` in a schema name.
    positions = re.findall(r"\$(\d+)(?=::)", call.sql)
    sql = re.sub(r"\$\d+(?=::)", "%s", call.sql.replace("%", "%%"))
    return sql, tuple(call.values[int(n) - 1] for n in positions)


def _unsupported_tx(tx: object, dialect: str, mode: str) -> TypeError:
    kind = type(tx)
    engine = "SQLite" if dialect == SQLITE else "PostgreSQL"
    return TypeError(
        f"tx must be a Transaction or a connection to {engine}, and {mode} store needs {mode} one; "
        f"got {kind.__module__}.{kind.__qualname__}"
    )
