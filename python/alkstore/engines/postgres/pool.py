"""Connections for many threads: each is made by the caller who needs it, and so hears why not."""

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

from ...errors import Busy, StoreClosed
from . import connections as pg

_TURN_WITHIN_S = 30.0
_UNUSED_S = 600.0  # after which a connection is closed


class Pool:
    """Up to `size` connections. Who comes when all are in use waits for his turn.

    trusted_for_s: so long after its last use a connection is not asked whether it is still good,
    unless something has come on it unasked, as when the server hung up.
    """

    def __init__(
        self, connect: Callable[[], pg.Connection], size: int, trusted_for_s: float = 0.0
    ) -> None:
        self.closed = False
        self._connect = connect
        self._size = size
        self._trusted_for_s = trusted_for_s
        self._owner = os.getpid()
        self._lock = threading.RLock()  # a transaction may be collected, and end, at any point
        self._idle: deque[pg.Connection] = deque()  # the last used one last, and taken first
        self._to_make = size
        self._waiting: deque[SimpleQueue[pg.Connection | None]] = deque()
        self._refused_at = 0.0
        self._refusal: tuple[Any, ...] = ()

    @contextmanager
    def connection(self) -> Iterator[pg.Connection]:
        came_at = monotonic()
        connection = self._take()
        try:
            if connection is None or not self._is_good(connection):
                connection = self._made(came_at)
            yield connection
        except psycopg.errors.ReadOnlySqlTransaction:
            if connection is not None:  # after a failover another server may take what this refuses
                connection.close()
            raise
        finally:
            self._give_back(connection)

    def close(self) -> None:
        """A call under way in another thread still ends as it would have."""
        if os.getpid() != self._owner:  # a fork would hang up on its parent's server
            return
        with self._lock:
            self.closed = True
            while self._idle:
                self._idle.pop().close()
            while self._waiting:
                self._waiting.popleft().put(None)

    def _take(self) -> pg.Connection | None:
        """A connection, or None for the right to make one."""
        with self._lock:
            if self.closed:
                raise StoreClosed("the store is closed")
            if self._idle:
                return self._idle.pop()
            if self._to_make:
                self._to_make -= 1
                return None
            turn: SimpleQueue[pg.Connection | None] = SimpleQueue()
            self._waiting.append(turn)
        try:
            connection = turn.get(timeout=_TURN_WITHIN_S)
        except BaseException as error:
            with self._lock:
                if turn in self._waiting:
                    self._waiting.remove(turn)
                else:
                    self._give_back(turn.get())
            if isinstance(error, Empty):
                raise Busy(
                    f"no pooled connection became free within {_TURN_WITHIN_S:g} s "
                    f"(pool_size={self._size}): increase pool_size, or shorten your transactions"
                ) from None
            raise
        if self.closed:
            self._give_back(connection)
            raise StoreClosed("the store is closed")
        return connection

    def _give_back(self, connection: pg.Connection | None) -> None:
        if connection is not None:
            in_order = connection.info.transaction_status == pq.TransactionStatus.IDLE
            if self.closed or not in_order:
                connection.close()
            connection.used_at = monotonic()
        with self._lock:
            good = None if connection is None or connection.closed else connection
            if self._waiting:
                self._waiting.popleft().put(good)
            elif good is None:
                self._to_make += 1
            else:
                self._idle.append(good)
                if self._idle[0].used_at < monotonic() - _UNUSED_S:
                    self._idle.popleft().close()
                    self._to_make += 1

    def _is_good(self, connection: pg.Connection) -> bool:
        trusted = monotonic() < connection.used_at + self._trusted_for_s
        try:
            if not trusted or pg.has_news(connection):
                pg.check(connection, pg.ALIVE_WITHIN_S)
        except psycopg.OperationalError:
            connection.close()
            return False
        return True

    def _made(self, came_at: float) -> pg.Connection:
        # What somebody else has found while we waited for him need not take as long again.
        if self._refused_at > came_at:
            raise psycopg.OperationalError(*self._refusal)
        try:
            return self._connect()
        except psycopg.OperationalError as error:
            self._refusal, self._refused_at = error.args, monotonic()
            raise
