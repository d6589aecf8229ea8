"""A call on a connection or session of the caller's own, of whatever driver it is.

With SQLAlchemy it goes through SQLAlchemy, never to the driver's connection beneath: a transaction
begins there by its first statement, and a job that did not begin it would outlive the rollback.
"""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Sequence
from inspect import iscoroutinefunction
from typing import Any

from ..calls import Call, Rows
from ..calls.transaction import AsyncTransaction, Transaction

SQLITE, POSTGRES = "sqlite", "postgresql"  # as SQLAlchemy has them


def ask(tx: Any, call: Call[Any], dialect: str) -> Rows:
    """The rows that answer a call, on a connection that blocks."""
    if isinstance(tx, Transaction):
        tx = tx.connection
    if dialect == SQLITE and isinstance(tx, sqlite3.Connection):
        return sqlite_rows(tx, call)
    if getattr(tx, "vendor", None) == dialect:
        return _django_rows(tx, call)
    if not _is_awaited(tx):
        connection = tx.connection() if hasattr(tx, "get_bind") else tx  # of a Session
        if _speaks(connection, dialect):
            return _alchemy_rows(connection.exec_driver_sql(*_in_words_of(connection, call)))
        if dialect == POSTGRES:
            import psycopg

            if isinstance(tx, psycopg.Connection):
                return postgres_rows(tx, call)
    raise _stranger(tx, dialect, "a sync")


async def execute_on_async(tx: Any, call: Call[Any], dialect: str) -> Rows:
    """The same on one that is awaited."""
    if isinstance(tx, AsyncTransaction):
        rows: Rows = await tx._run(ask, tx._transaction, call, dialect)
        return rows
    if _is_awaited(tx):
        connection = await tx.connection() if hasattr(tx, "get_bind") else tx
        if _speaks(connection, dialect):
            return _alchemy_rows(await connection.exec_driver_sql(*_in_words_of(connection, call)))
        if dialect == SQLITE and hasattr(tx, "execute_fetchall"):  # aiosqlite's
            async with tx.cursor() as cursor:
                cursor.row_factory = None
                await cursor.execute(call.sql, call.values)
                rows = list(await cursor.fetchall())
                return rows if cursor.description else [(cursor.lastrowid,)]
        if dialect == POSTGRES and hasattr(tx, "is_in_transaction"):  # asyncpg's
            return list(await tx.fetch(call.sql, *call.values))
        if dialect == POSTGRES:
            import psycopg
            from psycopg.rows import tuple_row

            if isinstance(tx, psycopg.AsyncConnection):
                async with psycopg.AsyncRawCursor(tx, row_factory=tuple_row) as cursor:
                    await cursor.execute(call.sql.encode(), call.values)
                    return await cursor.fetchall()
    raise _stranger(tx, dialect, "an async")


def sqlite_rows(connection: sqlite3.Connection, call: Call[Any]) -> Rows:
    """All rows, read to the end: a half-read RETURNING would keep the write lock."""
    cursor = connection.cursor()
    cursor.row_factory = None  # plain tuples, whatever the caller's connection makes
    try:
        rows = cursor.execute(call.sql, call.values).fetchall()
        return rows if cursor.description else [(cursor.lastrowid,)]
    finally:
        cursor.close()  # or the traceback of a ctrl-C would hold it, and with it the lock


def postgres_rows(connection: Any, call: Call[Any]) -> Rows:
    from psycopg import RawCursor
    from psycopg.rows import tuple_row

    # Whatever cursors and rows the caller's connection makes.
    with RawCursor(connection, row_factory=tuple_row) as cursor:
        return cursor.execute(call.sql.encode(), call.values).fetchall()


def _django_rows(connection: Any, call: Call[Any]) -> Rows:
    """By a cursor of Django's, which opens the connection, logs, and takes `%s` on SQLite too."""
    on_sqlite = connection.vendor == SQLITE
    sql, values = (call.sql.replace("?", "%s"), call.values) if on_sqlite else _formatted(call)
    with connection.cursor() as cursor:
        cursor.execute(sql, values)
        return cursor.fetchall() if cursor.description else [(cursor.lastrowid,)]


def _alchemy_rows(result: Any) -> Rows:
    return list(result.fetchall()) if result.returns_rows else [(result.lastrowid,)]


def _is_awaited(tx: object) -> bool:
    # The connections that asyncpg's pools give out hide it; a pool has no transaction.
    return iscoroutinefunction(getattr(tx, "close", None)) or hasattr(tx, "is_in_transaction")


def _speaks(connection: Any, dialect: str) -> bool:
    """Whether it is one of SQLAlchemy's, to such a database."""
    return hasattr(connection, "exec_driver_sql") and connection.dialect.name == dialect


def _in_words_of(connection: Any, call: Call[Any]) -> tuple[str, Sequence[Any]]:
    """The statement and its values as the driver under SQLAlchemy takes them."""
    if connection.dialect.paramstyle not in ("format", "pyformat"):
        return call.sql, tuple(call.values)
    return _formatted(call)


def _formatted(call: Call[Any]) -> tuple[str, Sequence[Any]]:
    """With `%s` in place of `$1`."""
    marks = re.findall(r"\$(\d+)(?=::)", call.sql)  # with its cast, as no schema's name has it
    sql = re.sub(r"\$\d+(?=::)", "%s", call.sql.replace("%", "%%"))
    return sql, tuple(call.values[int(n) - 1] for n in marks)


def _stranger(tx: object, dialect: str, how: str) -> TypeError:
    kind = type(tx)
    engine = "SQLite" if dialect == SQLITE else "PostgreSQL"
    return TypeError(
        f"tx must be a Transaction or a connection to {engine}, and {how} store needs {how} one; "
        f"got {kind.__module__}.{kind.__qualname__}"
    )
