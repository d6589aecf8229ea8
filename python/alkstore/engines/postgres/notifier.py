"""Wakes on PostgreSQL: LISTEN, on a connection of its own.

Enqueues notify only those who have asked. What was added before, in a transaction that commits
later, comes without a wake: we look when such transactions end. And commits that notify wait for
each other: when they queue up, it is cheaper to ask for no wakes for a while, and to look.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import closing, suppress
from math import inf
from selectors import EVENT_READ, DefaultSelector
from time import monotonic
from typing import Any

from psycopg.errors import LockNotAvailable
from psycopg.sql import SQL, Identifier

from ..log_throttle import LogThrottle
from ..notifier import Notifier
from . import connections as pg

_LOOK_AFTER_S = 10.0  # of silence, whether the server is still there
_CHECK_S = 5.0
_WATCH_S = 0.1  # how often to look for what comes without a wake
_MUTE_S = 2.0  # of silence, before we ask again: others may have gone on asking

_UNDER_WAY = b"SELECT pg_catalog.pg_snapshot_xip(pg_catalog.pg_current_snapshot())"
# PostgreSQL has one lock on notifying for the whole server. One commit that waits may be chance.
_QUEUE_UP = b"""
    SELECT count(*) > 1 FROM pg_catalog.pg_locks
    WHERE classid = 'pg_catalog.pg_database'::regclass AND objid = 0 AND NOT granted"""


class PostgresNotifier(Notifier):
    def __init__(
        self, connect: Callable[[], pg.Connection], prefix: str, log_throttled: LogThrottle
    ) -> None:
        super().__init__(log_throttled)
        self._connect = connect
        self._prefix = prefix
        self._knocks: socket.socket | None = None

    def _serve(self) -> None:
        with closing(self._connect()) as connection, DefaultSelector() as selector:
            channels = _Channels(self, connection, self._prefix)
            listens = self._may_listen(connection)
            door, self._knocks = socket.socketpair()  # what a selector can wait for
            with door, self._knocks:
                self._knocks.setblocking(False)
                selector.register(connection, EVENT_READ)
                selector.register(door, EVENT_READ)
                while wanted := self._queues(looking=False):
                    beginning = self._listeners(hear=None)
                    if beginning:  # what was sent earlier is not for them: it comes before this
                        connection.execute("")
                    pause_s = channels.listen(wanted) if listens else _LOOK_AFTER_S
                    for listener in beginning:
                        if not listens or channels.hear(listener.queue):
                            listener.begin(is_listening=listens)
                    events = selector.select(pause_s)
                    if not events and pause_s == _LOOK_AFTER_S:
                        pg.check(connection, _CHECK_S)
                    if any(key.fileobj is door for key, _ in events):
                        door.recv(4096)

    def _may_listen(self, connection: pg.Connection) -> bool:
        """Not behind a pooler in transaction mode: others would hear it, for as long as it runs."""
        if not connection.behind_a_pooler:
            return True
        with closing(self._connect()) as for_other_thread:
            return not pg.shares_its_session(connection, for_other_thread)

    def _changed(self) -> None:
        if self._knocks is not None:
            with suppress(OSError):  # it is full of knocks, or closed and looks anyway
                self._knocks.send(b"!")


class _Channels:
    """What one connection listens to."""

    def __init__(self, wakes: Notifier, connection: pg.Connection, prefix: str) -> None:
        self._notifier = wakes
        self._connection = connection
        self._prefix = prefix
        self._queues: dict[str, str] = {}  # by channel
        self._asked: set[str] = set()  # the queues that are not muted
        self._heard_at: dict[str, float] = {}  # by queue
        self._older: set[str] = set()  # transactions that may have enqueued before we asked
        self._watch_at = 0.0

    def listen(self, wanted: set[str]) -> float:
        """Wake whom there may be something for; how long there is nothing to do but listen."""
        now = monotonic()
        for channel in [c for c, queue in self._queues.items() if queue not in wanted]:
            self._leave(channel)
        for queue in wanted - self._asked:
            if now < self._heard_at.get(queue, -inf) + _MUTE_S:
                self._notifier.wake(queue)
            else:
                self._ask(queue)
        often = self._hear(now) & self._asked
        if (often or self._older) and now >= self._watch_at:
            self._watch_at = now + _WATCH_S
            self._watch(often)
            return 0.0  # wakes may have come with the answers
        return _WATCH_S if self._older or self._asked != wanted else _LOOK_AFTER_S

    def hear(self, queue: str) -> bool:
        return queue in self._queues.values()

    def _ask(self, queue: str) -> None:
        try:
            channel = self._call("wake_channel", queue)
        except LockNotAvailable:  # a stranger has it: the other queues must not suffer
            self._heard_at[queue] = monotonic()  # so we look, and ask later
            return
        # A snapshot lists those that are older than one which has ended: this one.
        self._connection.execute("SELECT pg_catalog.pg_current_xact_id()")
        self._older |= self._under_way()
        self._connection.execute(SQL("LISTEN {}").format(Identifier(channel)))
        self._queues[channel] = queue
        self._asked.add(queue)
        self._notifier.wake_all(queue)  # for what was committed before

    def _mute(self, queue: str) -> None:
        self._call("mute", queue)
        self._asked.remove(queue)

    def _leave(self, channel: str) -> None:
        queue = self._queues.pop(channel)
        if queue in self._asked:
            self._mute(queue)
        self._heard_at.pop(queue, None)
        self._connection.execute(SQL("UNLISTEN {}").format(Identifier(channel)))

    def _hear(self, now: float) -> set[str]:
        """The queues that were woken twice in a short time."""
        often = set()
        for notification in self._connection.notifies(timeout=0):
            queue = self._queues.get(notification.channel)
            if queue and notification.payload:
                self._notifier.tell(queue, notification.payload)
            elif queue:
                if now < self._heard_at.get(queue, -inf) + _WATCH_S:
                    often.add(queue)
                self._heard_at[queue] = now
                self._notifier.wake(queue)
        return often

    def _watch(self, often: set[str]) -> None:
        if often and self._connection.execute(_QUEUE_UP).fetchone() == (True,):
            for queue in often:
                self._mute(queue)
        if self._older:
            still = self._older & self._under_way()
            if still != self._older:
                for queue in self._asked:
                    self._notifier.wake(queue)
            self._older = still

    def _under_way(self) -> set[str]:
        return {xid for (xid,) in self._connection.execute(_UNDER_WAY)}

    def _call(self, call: str, queue: str) -> Any:
        [(answer,)] = self._connection.execute(
            f"SELECT {self._prefix}{call}(%s::text)".encode(), (queue,)
        )
        return answer
