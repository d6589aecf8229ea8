"""A thread-safe connection pool without a background thread.

The thread that needs a connection opens it, so a connection error reaches the caller at once and
with its real reason.
"""

from __future__ import annotations

import os
import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from queue import Empty, SimpleQueue
from time import monotonic
from typing import Any

import psycopg
from psycopg import pq

from ...calls import Call, Rows
from ...errors import Busy, StoreClosed
from . import connections as pg

_ACQUIRE_TIMEOUT_S = 30.0  # a thread that waits longer for a connection raises Busy
_MAX_IDLE_S = 600.0  # a connection idle for longer is closed when another one is returned
_IDLE = pq.TransactionStatus.IDLE


class Pool:
    """Holds up to `size` connections. When all are in use, threads wait in arrival order.

    A connection is pinged before use and replaced if it is dead, so that a lost connection does not
    fail a call. The ping is skipped within `skip_ping_s` of the last use, unless the server has
    sent something in the meantime, as it does when it disconnects.

    The ping cannot share the call's round trip: if neither were answered, the call might have run,
    and sending it again on a new connection could enqueue a job twice.
    """

    def __init__(self, connect: Callable[[], pg.Connection], size: int, skip_ping_s: float) -> None:
        self.closed = False
        self._connect = connect
        self._size = size
        self._skip_ping_s = skip_ping_s
        self._owner_pid = os.getpid()
        # Reentrant, because a transaction can be garbage-collected, and return its connection,
        # while the lock is held.
        self._lock = threading.RLock()
        # Used as a stack, so that surplus connections stay at the bottom and expire.
        self._idle: deque[pg.Connection] = deque()
        self._free_slots = size  # how many more connections may be opened
        # One queue for each waiting thread. It receives a connection, or None for a free slot.
        self._waiting: deque[SimpleQueue[pg.Connection | None]] = deque()
        # The time and the exception arguments of the last failed attempt to connect.
        self._connect_failed_at = 0.0
        self._connect_error_args: tuple[Any, ...] = ()

    def execute(self, call: Call[Any], run: Callable[..., Rows] | None = None) -> Rows:
        """Execute one call on a connection. This is cheaper than a `connection()` block."""
        connection = self._check_out()
        try:
            return (run or pg.execute)(connection, call)
        except psycopg.errors.ReadOnlySqlTransaction:
            connection.close()  # after a failover, a new connection may reach the new primary
            raise
        finally:
            self._release(connection)

    @contextmanager
    def connection(self) -> Iterator[pg.Connection]:
        connection = self._check_out()
        try:
            yield connection
        except psycopg.errors.ReadOnlySqlTransaction:
            connection.close()  # as in execute()
            raise
        finally:
            self._release(connection)

    def close(self) -> None:
        """Close the idle connections. Those in use finish their calls and are closed on return."""
        if os.getpid() != self._owner_pid:  # a forked child must not close its parent's sessions
            return
        with self._lock:
            self.closed = True
            while self._idle:
                self._idle.pop().close()
            while self._waiting:
                self._waiting.popleft().put(None)

    def _check_out(self) -> pg.Connection:
        """Return a live connection, which the caller must release."""
        requested_at = monotonic()
        connection = self._acquire()
        try:
            if connection is None or not self._is_alive(connection):
                return self._open(requested_at)
            return connection
        except BaseException:
            self._release(connection)
            raise

    def _acquire(self) -> pg.Connection | None:
        """Return an idle connection, or None for a free slot, in which the caller may open one."""
        with self._lock:
            if self.closed:
                raise StoreClosed("the store is closed")
            if self._idle:
                return self._idle.pop()
            if self._free_slots:
                self._free_slots -= 1
                return None
            waiter: SimpleQueue[pg.Connection | None] = SimpleQueue()
            self._waiting.append(waiter)
        try:
            connection = waiter.get(timeout=_ACQUIRE_TIMEOUT_S)
        except BaseException as error:
            with self._lock:
                if waiter in self._waiting:
                    self._waiting.remove(waiter)
                else:  # it was served just as the wait ended
                    self._release(waiter.get())
            if isinstance(error, Empty):
                raise Busy(
                    f"no pooled connection became free within {_ACQUIRE_TIMEOUT_S:g} s "
                    f"(pool_size={self._size}): increase pool_size, or shorten your transactions"
                ) from None
            raise
        if self.closed:
            self._release(connection)
            raise StoreClosed("the store is closed")
        return connection

    def _release(self, connection: pg.Connection | None) -> None:
        """Pass a connection, or its slot if it is unusable, to the next waiter or the pool."""
        if connection is not None:
            is_idle = connection.pgconn.transaction_status == _IDLE
            if self.closed or not is_idle:
                connection.close()
            connection.used_at = monotonic()
        with self._lock:
            reusable = None if connection is None or connection.closed else connection
            if self._waiting:
                self._waiting.popleft().put(reusable)
            elif reusable is None:
                self._free_slots += 1
            else:
                self._idle.append(reusable)
                if self._idle[0].used_at < monotonic() - _MAX_IDLE_S:
                    self._idle.popleft().close()
                    self._free_slots += 1

    def _is_alive(self, connection: pg.Connection) -> bool:
        recently_used = monotonic() < connection.used_at + self._skip_ping_s
        try:
            if not recently_used or pg.has_pending_input(connection):
                pg.ping(connection, pg.PING_TIMEOUT_S)
        except psycopg.OperationalError:
            connection.close()
            return False
        return True

    def _open(self, requested_at: float) -> pg.Connection:
        # If an attempt failed while this thread was waiting, reuse its error. Otherwise each waiter
        # in turn would spend a full connect timeout on an unresponsive server.
        if self._connect_failed_at > requested_at:
            raise psycopg.OperationalError(*self._connect_error_args)
        try:
            return self._connect()
        except psycopg.OperationalError as error:
            self._connect_error_args, self._connect_failed_at = error.args, monotonic()
            raise
