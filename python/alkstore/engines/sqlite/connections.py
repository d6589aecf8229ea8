"""Connections to SQLite, and what goes wrong on them as the package's errors, by code alone."""

from __future__ import annotations

import os
import sqlite3
import time
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import quote

from ...errors import BY_CODE, AlkstoreError, Busy, Unavailable, driver_error
from ..inspection import Inspection
from ..installers import installer
from ..lost_connections import is_lost, unavailable
from .objects import inspect, preparation
from .transaction_guard import Connection

_FILE_FAILS = {
    sqlite3.SQLITE_READONLY,
    sqlite3.SQLITE_IOERR,
    sqlite3.SQLITE_CORRUPT,
    sqlite3.SQLITE_FULL,
    sqlite3.SQLITE_CANTOPEN,
    sqlite3.SQLITE_NOTADB,
}

# It fails where the schema is not as it was.
_UNCHANGED = """
SELECT json_extract('{{}}', 'the schema has changed meanwhile') FROM pragma_schema_version
WHERE schema_version <> {};
"""


def has_wal_reset_bug(version: tuple[int, ...]) -> bool:
    """True for the SQLite releases in which a checkpoint can race with a write and lose data."""
    backported = (3, 44, 6) <= version < (3, 45) or (3, 50, 7) <= version < (3, 51)
    return version < (3, 51, 3) and not backported


@contextmanager
def connected(path: str, busy_timeout_s: float, *, create: bool = True) -> Iterator[Connection]:
    """A new connection, closed again if anything in the block fails, with that told as one line.

    create: create the file where it is not there.
    """
    if sqlite3.sqlite_version_info < (3, 38):
        raise Unavailable(
            f"SQLite 3.38 or later is required, but this Python uses {sqlite3.sqlite_version}"
        )
    # Never mode=ro, which would leave the files of the WAL behind.
    file = path if create else f"file:{quote(os.fsencode(path))}?mode=rw"
    connection: Connection | None = None
    try:
        with errors_by_code():
            connection = sqlite3.connect(
                file,
                uri=not create,
                timeout=busy_timeout_s,
                isolation_level=None,
                check_same_thread=False,
                factory=Connection,
            )
            # Text that is not UTF-8, as any client can store it, must not stop a claim.
            connection.text_factory = lambda text: text.decode("utf-8", "surrogateescape")
            # On macOS a plain fsync leaves the data in the drive's cache. No effect elsewhere.
            connection.execute("PRAGMA fullfsync = ON")
            yield connection
    except BaseException as error:
        if connection is not None:
            connection.close()
        cause = error.__cause__ if isinstance(error, Unavailable) else error
        if isinstance(cause, sqlite3.Error):
            reason = _reason(path, cause)
            raise Unavailable(f"cannot open {path} as an SQLite database: {reason}") from cause
        raise


def _reason(path: str, error: sqlite3.Error) -> str:
    """What SQLite says, or why, where it says no more than that it is unable to open the file."""
    folder = os.path.dirname(path)
    if primary_code(error) == sqlite3.SQLITE_CANTOPEN:
        if os.path.isdir(path):
            return "it is a directory"
        if folder and not os.path.exists(folder):
            return f"the directory {folder} does not exist"
    return str(error)


def switch_to_wal(connection: sqlite3.Connection, busy_timeout_s: float) -> None:
    """Turn WAL on. SQLite does not wait for others here as it does elsewhere, so we do."""
    give_up_at = time.monotonic() + busy_timeout_s
    while True:
        try:
            connection.execute("PRAGMA journal_mode = WAL").fetchall()
        except sqlite3.OperationalError as error:
            if not is_busy(error) or time.monotonic() >= give_up_at:
                raise
            time.sleep(0.005)
        else:
            return


def install(connection: sqlite3.Connection, *, accept_data_loss: bool = False) -> Inspection:
    """Install, upgrade or repair, and return what was there before. Raises MissingObjects."""
    while True:
        seen = _schema_version(connection)
        found = inspect(connection)
        if not found.needs_install:
            return found
        # Who has waited for the lock may find that somebody else was first. All in one script:
        # a connection keeps in memory what it executes by itself.
        begin = "BEGIN IMMEDIATE;\n"
        first = _UNCHANGED.format(seen) + preparation(connection, found, accept_data_loss)
        try:
            connection.executescript(installer("sqlite").replace(begin, begin + first, 1))
            return found
        except sqlite3.Error as error:
            if connection.in_transaction:
                connection.execute("ROLLBACK")
            if found.missing and primary_code(error) == sqlite3.SQLITE_READONLY:
                raise found.error() from error
            if _schema_version(connection) == seen:
                raise


def _schema_version(connection: sqlite3.Connection) -> int:
    """Something that differs once anything was created or dropped."""
    [(number,)] = connection.execute("PRAGMA schema_version").fetchall()
    return int(number)


@contextmanager
def errors_by_code(tx: object = None) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        raise_by_code(error, tx)
        raise


def raise_by_code(raised: Exception, tx: object = None) -> None:
    """Raise the package's error for one of SQLite's; return where there is none."""
    if isinstance(raised, AlkstoreError):
        return
    error = driver_error(raised)
    if tx is not None and is_lost(raised, tx):
        raise unavailable(f"the SQLite connection is closed: {error}", raised) from error
    if not isinstance(error, sqlite3.Error):
        return
    code, _, text = str(error).partition(" ")
    if code in BY_CODE:
        raise BY_CODE[code](text) from error
    if is_busy(error):
        raise Busy(str(error)) from error
    if primary_code(error) in _FILE_FAILS:
        raise Unavailable(f"the SQLite file cannot be used: {error}") from error


def is_busy(error: sqlite3.Error) -> bool:
    return primary_code(error) in (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED)


def primary_code(error: sqlite3.Error) -> int:
    return int(getattr(error, "sqlite_errorcode", 0)) & 0xFF
