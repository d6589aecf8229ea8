"""The SQLite of a store: one connection for all its threads, and sessions with their own.

SQLite has one writer at a time, so threads share one connection under a lock: they take turns
fairly, and `:memory:` works like a file.
"""

from __future__ import annotations

import logging
import sqlite3
import threading
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from typing import Any, TypeVar
from weakref import WeakSet

from ...calls import Call, Operation, Rows, sqlite
from ...errors import AlkstoreError, Busy, StoreClosed, Unavailable
from ..adapters import SQLITE, ask, execute_on_async
from ..engine import Engine, Session, check_version
from ..inspection import Inspection, missing_objects
from ..log_throttle import LogThrottle
from . import forks
from .connections import connected, errors_by_code, install, raise_by_code, switch_to_wal
from .notifier import SqliteNotifier
from .transaction_guard import Connection

T = TypeVar("T")

log = logging.getLogger("alkstore")

# SQLite looks at a locked file after longer and longer pauses: who has waited for long would hardly
# get a turn beside those who have just come. So after this time the pauses begin anew.
_WAIT_MS = 20
# Without a limit the WAL keeps the largest size it ever had. This is twice the size at which it is
# checkpointed, so that it is not truncated and extended again in normal operation.
_WAL_LIMIT_BYTES = 32 * 2**20


class SqliteSession(Session):
    """A connection, which is made when needed, and anew when it is of no use."""

    calls = sqlite

    def __init__(self, path: str, busy_timeout_s: float, synchronous: str) -> None:
        self.path = path
        self._busy_timeout_s = busy_timeout_s
        self._synchronous = synchronous
        self._lock = threading.RLock()
        self._closed = False
        self._connection: Connection | None = None
        self._opened = 0
        if path != ":memory:":  # which no other process has, and which closing would lose
            forks.register(self)

    def _open(self) -> Connection:
        if forks.is_inherited(self.path):
            raise Unavailable(
                f"{self.path} cannot be opened in this process, which was forked while its parent "
                "had a transaction open on the file: fork outside transactions, or use the "
                "'spawn' start method"
            )
        with connected(self.path, self._busy_timeout_s) as connection:
            switch_to_wal(connection, self._busy_timeout_s)
            connection.execute(f"PRAGMA synchronous = {self._synchronous}")
            connection.execute("PRAGMA wal_autocheckpoint = 4000")  # each waits for the disk
            connection.execute(f"PRAGMA journal_size_limit = {_WAL_LIMIT_BYTES}")
            found = install(connection)
            if found.missing:
                log.warning("%s: recreated %s", self.path, missing_objects(found.missing))
            elif found.version is not None and not found.needs_install:
                check_version(found.version)
            wait_ms = min(int(self._busy_timeout_s * 1000), _WAIT_MS)
            connection.execute(f"PRAGMA busy_timeout = {wait_ms}")
            self._opened += 1
            return connection

    def execute(self, call: Call[T]) -> T:
        if call.tx is not None:
            return call.read(_rows(call.tx, call))
        with self as connection:
            rows = self._ask(connection, call)
        return call.read(rows)

    def atomically(self, steps: Operation[T]) -> T:
        with self._transaction() as tx:
            return steps(lambda call: self.execute(call.within(tx)))

    @contextmanager
    def transaction(self) -> Iterator[sqlite3.Connection]:
        with self._transaction() as connection:
            try:
                connection.in_block = True
                yield connection
                connection.check("COMMIT")
            finally:
                connection.in_block = connection.committed = False

    @contextmanager
    def _transaction(self) -> Iterator[Connection]:
        with self as connection:
            try:
                # In here: a ctrl-C during the wait for the lock is raised once it is taken.
                self._ask(connection, Call("BEGIN IMMEDIATE", (), list))
                yield connection
                with errors_by_code():
                    connection.execute("COMMIT")
            except BaseException:
                if connection.in_transaction:
                    connection.execute("ROLLBACK")
                raise

    def _ask(self, connection: sqlite3.Connection, call: Call[Any]) -> Rows:
        """Wait while others write."""
        give_up_at = time.monotonic() + self._busy_timeout_s
        while True:
            try:
                return _rows(connection, call)
            except Busy:
                if time.monotonic() >= give_up_at:
                    raise
                time.sleep(0.001)  # for some locks SQLite does not wait

    def data_version(self) -> tuple[int, int]:
        """Something that differs once another connection has committed."""
        with self as connection:
            if self.path == ":memory:":  # there is no other
                return self._opened, connection.total_changes
            try:
                [(version,)] = connection.execute("PRAGMA data_version")
            except sqlite3.Error as error:
                raise_by_code(error)
                raise
            return self._opened, version

    def close(self) -> None:
        self._closed = True
        if self._lock.acquire(timeout=self._busy_timeout_s):  # else who has it disconnects
            self._disconnect()
            self._lock.release()

    def close_for_fork(self) -> bool:
        if not self._lock.acquire(timeout=self._busy_timeout_s):
            return False
        if self._connection is not None and self._connection.in_transaction:
            self._lock.release()
            return False
        self._disconnect()
        return True

    def after_fork(self) -> None:
        self._lock.release()

    def _disconnect(self) -> None:
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    # Not by contextmanager(), which would cost a watcher, and each call, as much as the question.
    def __enter__(self) -> Connection:
        """The connection, for this thread alone."""
        if not self._lock.acquire(timeout=self._busy_timeout_s):
            raise Busy(
                "another thread has had a transaction open on this store for longer than "
                f"busy_timeout_s ({self._busy_timeout_s:g} s): shorten it, or increase the timeout"
            )
        try:
            if self._closed:
                raise StoreClosed("the store is closed")
            if self._connection is None:  # closed for a fork
                self._connection = self._open()
            if self._connection.in_transaction:  # only ever this thread's, since it has the lock
                raise AlkstoreError(
                    "this thread already has a transaction open on this store: "
                    "pass tx= to make the call inside that transaction"
                )
            return self._connection
        except BaseException as error:
            self.__exit__(type(error))
            raise

    def __exit__(self, error: type[BaseException] | None, *_: object) -> None:
        # What was opened while the file was read-only stays read-only. One in memory would be lost.
        useless = error is not None and issubclass(error, Unavailable) and self.path != ":memory:"
        if self._closed or useless:
            self._disconnect()
        self._lock.release()


def _rows(tx: object, call: Call[Any]) -> Rows:
    try:  # errors_by_code() would cost each call more
        return ask(tx, call, SQLITE)
    except Exception as error:
        raise_by_code(error, tx)
        raise


class SqliteEngine(SqliteSession, Engine):
    def __init__(self, path: str, busy_timeout_s: float, synchronous: str) -> None:
        super().__init__(path, busy_timeout_s, synchronous)
        self._sessions: WeakSet[SqliteSession] = WeakSet()  # which end with the store
        self.log_throttled = LogThrottle()
        self.notifier = SqliteNotifier(self.session, self.log_throttled)
        with self._lock:
            self._connection = self._open()

    @staticmethod
    def install(path: str, accept_data_loss: bool) -> Inspection:
        with connected(path, busy_timeout_s=5.0) as connection, closing(connection):
            return install(connection, accept_data_loss=accept_data_loss)

    def close(self) -> None:
        super().close()
        for session in list(self._sessions):
            session.close()
        self.notifier.close()

    async def execute_async(self, call: Call[T]) -> T:
        with errors_by_code(call.tx):
            rows = await execute_on_async(call.tx, call, SQLITE)
        return call.read(rows)

    @contextmanager
    def session(self, worker_id: str = "") -> Iterator[SqliteSession]:
        """The calls on another connection, for threads of our own."""
        if self.path == ":memory:":
            yield self
            return
        with closing(SqliteSession(self.path, self._busy_timeout_s, self._synchronous)) as session:
            self._sessions.add(session)
            if self._closed:  # else close() sees the session
                raise StoreClosed("the store is closed")
            yield session

    def for_other_thread(self) -> AbstractContextManager[SqliteSession]:
        return self.session()

    def claiming_session(self, worker_id: str) -> AbstractContextManager[SqliteSession]:
        """What consumers claim by: among the threads of a store they take turns with the others."""
        return nullcontext(self)
