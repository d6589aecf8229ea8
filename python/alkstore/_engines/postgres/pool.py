"""A thread-safe connection pool without a background thread.

The thread that needs a connection opens it, so a connection error reaches the caller at once and
with its real reason.
"""

import os
import sys
import threading
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from queue import Empty, SimpleQueue
from time import monotonic, sleep
from typing import Any

import psycopg
from psycopg import pq

from ..._calls import Call, Rows
from ...errors import Busy, StoreClosed
from . import connections as pg
from .errors import is_connection_limit

_ACQUIRE_TIMEOUT_S = 30.0  # a thread that waits longer for a connection raises Busy
_MAX_IDLE_S = 600.0  # a connection idle for longer is closed when another one is returned
_GROWTH_PAUSE_S = 5.0  # after the server has refused a connection because of its limit
_RECHECK_S = 1.0  # how often a waiting thread checks whether that pause has ended
# The server also counts sessions that are ending or being refused, so one refusal is not final.
_LAST_TRY_PAUSES_S = (0.05, 0.25)
_IDLE = pq.TransactionStatus.IDLE


class Pool:
    """Holds up to `size` connections. When all are in use, threads wait in arrival order.

    At most `size` blocks of `connection()` are open. Each may be waiting for a single call, so the
    pool then opens one more connection.

    Threads also wait at the server's connection limit, if a connection of the pool can come back.
    A pooler that keeps a new connection in its queue while it serves others is such a limit.

    A connection is pinged before use and replaced if it is dead, so that a lost connection does not
    fail a call. The ping is skipped within `skip_ping_s` of the last use, unless the server has
    sent something in the meantime, as it does when it disconnects.

    The ping cannot share the call's round trip: if neither were answered, the call might have run,
    and sending it again on a new connection could enqueue a job twice.
    """

    def __init__(
        self,
        connect: Callable[[pg.WhileQueued], pg.Connection],
        size: int,
        skip_ping_s: float,
        make_room: Callable[[], bool] | None = None,
    ) -> None:
        """An empty pool calls `make_room` at the server's limit, and waits if it returns True.

        Without it, the pool does not try again, which suits callers that have their own backoff.
        """
        self.closed = False
        self._make_room = make_room
        self._connect = connect
        self._size = size
        self._skip_ping_s = skip_ping_s
        self._owner_pid = os.getpid()
        # Reentrant, because a transaction can be garbage-collected, and return its connection,
        # while the lock is held.
        self._lock = threading.RLock()
        # Used as a stack, so that surplus connections stay at the bottom and expire.
        self._idle: deque[pg.Connection] = deque()
        self._free_slots = size  # how many more connections may be opened; -1 with the extra one
        # One queue for each block, in arrival order. The first `size` may take a connection.
        self._blocks: list[SimpleQueue[None]] = []
        # One queue for each waiting thread. It receives a connection, or None for a free slot.
        self._waiting: deque[SimpleQueue[pg.Connection | None]] = deque()
        self._grow_at = 0.0  # when to try for another connection; 0 unless the server is full
        self._should_shrink = False
        # The threads in a `connection()` block, once for each block, and the threads that wait.
        self._holders: list[int] = []
        self._blocked: set[int] = set()
        self._connecting: set[int] = set()  # the threads whose slot has no connection yet
        self._served_since = 0.0  # a statement that was sent after this time has been answered
        # The time and the exception arguments of the last failed attempt to connect.
        self._connect_failed_at = 0.0
        self._connect_error_args: tuple[Any, ...] = ()

    def execute(
        self, call: Call[Any], run: Callable[..., Rows] | None = None, wait_s: float | None = None
    ) -> Rows:
        """Execute one call on a connection. This is cheaper than a `connection()` block."""
        connection = self._check_out(monotonic(), wait_s)
        try:
            rows = (run or pg.execute)(connection, call)
            self.note_served(connection)
            return rows
        except psycopg.errors.ReadOnlySqlTransaction:
            connection.close()  # after a failover, a new connection may reach the new primary
            raise
        finally:
            self._release(connection)

    @contextmanager
    def connection(self) -> Iterator[pg.Connection]:
        requested_at = monotonic()
        with self._turn():
            connection = self._check_out(requested_at)
            self._holders.append(holder := threading.get_ident())
            try:
                yield connection
            except psycopg.errors.ReadOnlySqlTransaction:
                connection.close()  # as in execute()
                raise
            finally:
                self._holders.remove(holder)
                self._release(connection)

    @contextmanager
    def _turn(self) -> Iterator[None]:
        """Wait until fewer than `size` earlier blocks remain."""
        self._replace_lock_at_exit()
        turn: SimpleQueue[None] = SimpleQueue()
        try:
            with self._lock:
                self._blocks.append(turn)
                if len(self._blocks) <= self._size or self.closed:
                    turn.put(None)
            try:
                turn.get(timeout=_ACQUIRE_TIMEOUT_S)
            except Empty:
                raise self._busy() from None
            yield
        finally:
            with self._lock:
                self._blocks.remove(turn)
                if len(self._blocks) >= self._size:
                    self._blocks[self._size - 1].put(None)

    def shrink(self) -> None:
        """Close the next free connection, unless it is the last, to make room on the server."""
        with self._lock:
            self._grow_at = monotonic() + _GROWTH_PAUSE_S
            self._should_shrink = self._open_count() > 1
            if self._should_shrink and self._idle:
                self._release(self._idle.popleft())

    def note_served(self, connection: pg.Connection) -> None:
        """Record that the first statement since the connection's last use has been answered."""
        self._served_since = connection.used_at

    def is_served_since(self, since: float) -> bool:
        """True if a statement that was sent after `since` has been answered.

        Otherwise, ping an idle connection that is due for it, so that a later call can tell.
        """
        with self._lock:
            if self._served_since > since:
                return True
            if not self._idle or monotonic() < self._idle[0].used_at + self._skip_ping_s:
                return False
            connection = self._idle.popleft()
        try:
            sent_at = monotonic()
            if self._is_alive(connection):
                self._served_since = sent_at
        finally:
            self._release(connection)
        return False

    def has_idle(self) -> bool:
        return bool(self._idle)

    def give_away(self) -> pg.Connection | None:
        """Remove an idle connection from the pool and return it, if there is one."""
        with self._lock:
            if not self._idle:
                return None
            self._free_slots += 1
            return self._idle.pop()

    def close(self) -> None:
        """Close the idle connections. Those in use finish their calls and are closed on return."""
        if os.getpid() != self._owner_pid:  # a forked child must not close its parent's sessions
            return
        self._replace_lock_at_exit()
        with self._lock:
            self.closed = True
            while self._idle:
                self._idle.pop().close()
            while self._waiting:
                self._waiting.popleft().put(None)
            for turn in self._blocks:
                turn.put(None)

    def _replace_lock_at_exit(self) -> None:
        """At exit, replace the lock, which a stopped thread may still hold.

        Python stops the threads before it closes leftover iterators.
        """
        if sys.is_finalizing():
            self._lock = threading.RLock()

    def _check_out(self, requested_at: float, wait_s: float | None = None) -> pg.Connection:
        """Return a live connection, which the caller must release."""
        self._replace_lock_at_exit()
        was_refused = False
        while True:
            connection = self._acquire(requested_at + (wait_s or _ACQUIRE_TIMEOUT_S), was_refused)
            try:
                if connection is not None and self._is_alive(connection):
                    return connection
                if opened := self._open(requested_at):
                    return opened
            except BaseException:
                self._release(connection)
                raise
            was_refused = True

    def _acquire(self, deadline: float, goes_first: bool) -> pg.Connection | None:
        """Return an idle connection, or None for a free slot, in which the caller may open one."""
        with self._lock:
            if self.closed:
                raise StoreClosed("the store is closed")
            if self._idle:
                return self._idle.pop()
            if self._take_slot():
                return None
            waiter: SimpleQueue[pg.Connection | None] = SimpleQueue()
            (self._waiting.appendleft if goes_first else self._waiting.append)(waiter)
            self._blocked.add(threading.get_ident())
        try:
            connection = self._wait(waiter, deadline)
        except BaseException as error:
            with self._lock:
                if waiter in self._waiting:
                    self._waiting.remove(waiter)
                else:  # it was served just as the wait ended
                    self._release(waiter.get())
            if isinstance(error, Empty):
                raise self._busy() from None
            raise
        finally:
            self._blocked.discard(threading.get_ident())
        if self.closed:
            self._release(connection)
            raise StoreClosed("the store is closed")
        return connection

    def _busy(self) -> Busy:
        advice = f"(pool_size={self._size}): increase pool_size"
        if self._grow_at and self._has_free_slot():
            advice = "(the server refuses more): increase its connection limit"
        return Busy(
            f"no pooled connection became free within {_ACQUIRE_TIMEOUT_S:g} s "
            f"{advice}, or shorten your transactions"
        )

    def _wait(
        self, waiter: SimpleQueue[pg.Connection | None], deadline: float
    ) -> pg.Connection | None:
        while True:
            try:
                return waiter.get(timeout=max(0, min(_RECHECK_S, deadline - monotonic())))
            except Empty:
                if monotonic() >= deadline:
                    raise
            with self._lock:
                if waiter in self._waiting and self._take_slot():
                    self._waiting.remove(waiter)
                    waiter.put(None)

    def _has_free_slot(self) -> bool:
        return self._free_slots > 0 or (self._free_slots == 0 and len(self._blocks) >= self._size)

    def _take_slot(self) -> bool:
        """Take a free slot, unless the server is full and waiting is better. Needs the lock."""
        if not self._has_free_slot():
            return False
        if self._grow_at:
            if monotonic() < self._grow_at and self._slots_to_wait_for():
                return False
            self._grow_at = monotonic() + _GROWTH_PAUSE_S  # one thread tries for all
        self._free_slots -= 1
        return True

    def _open_count(self) -> int:
        return self._size - self._free_slots - len(self._connecting)

    def _slots_to_wait_for(self) -> int:
        """Count the taken slots, except those of this thread and of threads that wait."""
        stuck = self._blocked | {threading.get_ident()}
        return self._size - self._free_slots - sum(each in stuck for each in self._holders.copy())

    def _release(self, connection: pg.Connection | None) -> None:
        """Pass a connection, or its slot if it is unusable, to the next waiter or the pool."""
        if connection is not None:
            is_idle = connection.pgconn.transaction_status == _IDLE
            if self.closed or not is_idle:
                connection.close()
            connection.used_at = monotonic()
        with self._lock:
            reusable = None if connection is None or connection.closed else connection
            if self._should_shrink and reusable is not None and self._open_count() > 1:
                reusable.close()
                self._should_shrink = False
                self._free_slots += 1
            elif self._waiting:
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

    def _attempt(self, patience_s: float) -> pg.Connection:
        try:
            self._connecting.add(threading.get_ident())
            return self._connect(partial(self._while_queued, patience_s))
        finally:
            self._connecting.discard(threading.get_ident())

    def _while_queued(self, patience_s: float, queued_s: float) -> bool:
        """Return True to wait for a connection of the pool instead, or else try to make room."""
        with self._lock:
            if self._slots_to_wait_for() > 1:  # one is this attempt's
                return queued_s >= patience_s or self.has_idle() or self._should_shrink
        if self._make_room:
            self._make_room()
        return False

    def _open(self, requested_at: float) -> pg.Connection | None:
        """Connect, or give the slot back and return None if the caller should wait instead."""
        # If an attempt failed while this thread was waiting, reuse its error. Otherwise each waiter
        # in turn would spend a full connect timeout on an unresponsive server.
        if self._connect_failed_at > requested_at:
            raise psycopg.OperationalError(*self._connect_error_args)
        # The pooler may only be slow. The pool must then still grow if sharing is even slower.
        patience_s = min(monotonic() - requested_at, _GROWTH_PAUSE_S)
        pauses_s = list(_LAST_TRY_PAUSES_S)
        while True:
            grow_at = self._grow_at
            try:
                connection = self._attempt(patience_s)
            except psycopg.OperationalError as error:
                if is_connection_limit(error):
                    with self._lock:
                        self._grow_at = monotonic() + _GROWTH_PAUSE_S
                        if self._slots_to_wait_for() > 1:  # one is this attempt's
                            self._free_slots += 1
                            return None
                    if not self._make_room:
                        raise
                    has_time = monotonic() < requested_at + _ACQUIRE_TIMEOUT_S and not self.closed
                    if has_time and not self._holders and self._make_room():
                        pauses_s.append(_RECHECK_S)
                    if pauses_s:
                        sleep(pauses_s.pop(0))
                        continue
                    if self._holders:  # the others can wait for this thread's transaction to end
                        raise
                self._connect_error_args, self._connect_failed_at = error.args, monotonic()
                raise
            with self._lock:
                if self._grow_at == grow_at:  # no other attempt was refused meanwhile
                    self._grow_at, self._should_shrink = 0.0, False
            return connection
