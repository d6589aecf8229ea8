"""A connection that refuses statements after the transaction of its block has ended.

SQLite rolls the whole transaction back on some errors: ON CONFLICT ROLLBACK, a full disk, an
interrupt. If the block catches the error, each later statement would commit by itself.
"""

from __future__ import annotations

import re
import sqlite3
from contextlib import suppress
from typing import Any, Literal, Self

from ...errors import TransactionAborted

_BEGIN = re.compile(r"\s*BEGIN\b", re.IGNORECASE)
_COMMIT = re.compile(r"\s*(COMMIT|END)\b", re.IGNORECASE)


class SqliteTransactionAborted(TransactionAborted, sqlite3.OperationalError):
    """Also an OperationalError, which sqlite3 raises for a COMMIT without a transaction."""


class Cursor(sqlite3.Cursor):
    """Checks each statement against the transaction, and records explicit commits."""

    def execute(self, sql: str, parameters: Any = (), /) -> Self:
        connection = self._checked(sql)
        super().execute(sql, parameters)
        connection.committed = not connection.in_transaction and bool(_COMMIT.match(sql))
        return self

    def executemany(self, sql: str, parameters: Any, /) -> Self:
        self._checked(sql)
        return super().executemany(sql, parameters)

    def executescript(self, script: str, /) -> sqlite3.Cursor:
        connection = self._checked(script)
        try:
            return super().executescript(script)  # which commits first, even if the script fails
        finally:
            connection.committed = not connection.in_transaction

    def _checked(self, sql: str) -> Connection:
        connection = self.connection
        assert isinstance(connection, Connection)
        connection.check(sql)
        return connection


class Connection(sqlite3.Connection):
    __module__ = "sqlite3"  # programs recognize the engine by the module of tx.connection

    in_block = False  # inside the `with` block of Store.transaction()
    committed = False  # the caller has committed, and has not begun another transaction

    def __del__(self) -> None:
        """Close without a ResourceWarning: a store may stay open until the program ends."""
        with suppress(sqlite3.ProgrammingError):  # it could not be opened
            self.close()

    def check(self, sql: str) -> None:
        """Raise TransactionAborted if the statement would run outside the block's transaction."""
        if not self.in_block or self.in_transaction:
            return
        if not self.committed:
            raise SqliteTransactionAborted(
                "the transaction was rolled back inside its block, by an error that was caught or "
                "by a ROLLBACK: run the whole transaction again"
            )
        if not _BEGIN.match(sql):
            raise SqliteTransactionAborted(
                "the transaction was committed before the end of its block: do not use commit(), "
                "executescript() or `with` on tx.connection"
            )

    def cursor(self, factory: Any = None) -> Any:
        return super().cursor(factory or (Cursor if self.in_block else sqlite3.Cursor))

    def execute(self, sql: str, parameters: Any = (), /) -> Any:
        return self.cursor().execute(sql, parameters)

    def executemany(self, sql: str, parameters: Any, /) -> Any:
        return self.cursor().executemany(sql, parameters)

    def executescript(self, script: str, /) -> Any:
        return self.cursor().executescript(script)

    def commit(self) -> None:
        was_open = self.in_transaction
        super().commit()
        self.committed |= was_open

    def __exit__(self, *error: Any) -> Literal[False]:
        if error[0] is None and self.in_transaction:
            super().__exit__(*error)
            self.committed = True
        return super().__exit__(*error)
