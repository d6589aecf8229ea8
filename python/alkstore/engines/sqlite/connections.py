"""Opens and configures SQLite connections."""

from __future__ import annotations

import os
import sqlite3
import time
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import quote

from ...errors import Unavailable
from .errors import errors_by_code, is_busy, primary_code
from .transaction_guard import Connection


def has_wal_reset_bug(version: tuple[int, ...]) -> bool:
    """True for the SQLite releases in which a checkpoint can race with a write and lose data."""
    backported = (3, 44, 6) <= version < (3, 45) or (3, 50, 7) <= version < (3, 51)
    return version < (3, 51, 3) and not backported


@contextmanager
def connected(path: str, busy_timeout_s: float, *, create: bool = True) -> Iterator[Connection]:
    """Open a connection for the block to set up. It stays open unless the block raises.

    SQLite errors become a one-line Unavailable. With `create=False`, a missing file is an error.
    """
    if sqlite3.sqlite_version_info < (3, 38):
        raise Unavailable(
            f"SQLite 3.38 or later is required, but this Python uses {sqlite3.sqlite_version}"
        )
    # Not mode=ro, because a read-only connection leaves the -wal and -shm files behind.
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
            # Any client can store text that is not valid UTF-8, and it must not fail a claim.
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
    """Return the message of an error, or a more specific cause for "unable to open"."""
    directory = os.path.dirname(path)
    if primary_code(error) == sqlite3.SQLITE_CANTOPEN:
        if os.path.isdir(path):
            return "it is a directory"
        if directory and not os.path.exists(directory):
            return f"the directory {directory} does not exist"
    return str(error)


def switch_to_wal(connection: sqlite3.Connection, busy_timeout_s: float) -> None:
    """Enable WAL mode. SQLite's busy timeout does not cover this change, so it is retried here."""
    deadline = time.monotonic() + busy_timeout_s
    while True:
        try:
            connection.execute("PRAGMA journal_mode = WAL").fetchall()
        except sqlite3.OperationalError as error:
            if not is_busy(error) or time.monotonic() >= deadline:
                raise
            time.sleep(0.005)
        else:
            return
