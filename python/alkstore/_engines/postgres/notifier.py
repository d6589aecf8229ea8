"""Wake-up notifications on PostgreSQL, through LISTEN on a dedicated connection.

An enqueue only sends a notification if some session has requested them with `wake_channel`. That
leaves two cases in which this module polls instead.

First, a transaction that enqueued before the request and commits after it sends nothing. The
notifier records the transactions in progress at the time of the request, and wakes consumers
whenever one of them ends.

Second, PostgreSQL serializes all commits that notify, across the whole server. When such commits
queue up, the notifier mutes its busy queues, which withdraws the request, and wakes their consumers
on a timer.

A busy prefix of tenants is also muted while its workers have a backlog. With limits or serial keys,
each of their own acks would notify, and their regular listings find the other tenants. Under a
shared limit those acks notify the base queue too, which is then muted and woken on the timer.
"""

import socket
from collections.abc import Callable, Iterable
from contextlib import closing, suppress
from itertools import islice
from math import inf
from selectors import EVENT_READ, DefaultSelector
from time import monotonic

from psycopg.errors import LockNotAvailable
from psycopg.sql import SQL, Identifier

from ..._calls.reserved import TENANT_MARK
from ..notifier import Notifier
from ..retries import LogThrottle
from . import connections as pg

# After this long without traffic, the server is pinged. Otherwise a half-open connection would look
# like a quiet queue.
_PING_AFTER_S = 10.0
_PING_TIMEOUT_S = 5.0  # an unanswered ping causes a reconnect after this long
# The polling interval for jobs that come without a notification. A queue that is notified twice
# within this time counts as busy.
_POLL_INTERVAL_S = 0.1
# A muted queue is unmuted after this long without a notification. Notifications can still arrive
# while it is muted, because other sessions may be requesting them.
_UNMUTE_AFTER_S = 2.0
_BUSY_PAUSE_S = 0.05  # reading each notification at once would take the GIL from busy consumers

_IN_PROGRESS_XIDS = "SELECT pg_catalog.pg_snapshot_xip(pg_catalog.pg_current_snapshot())"
# True if commits are queuing for the server-wide lock that NOTIFY takes. A single waiter may be a
# coincidence, so it takes two.
_IS_NOTIFY_CONTENDED = """
    SELECT count(*) > 1 FROM pg_catalog.pg_locks
    WHERE classid = 'pg_catalog.pg_database'::regclass AND objid = 0 AND NOT granted"""
# Reading pg_locks takes every lock of the lock manager, and commits queue up only at high rates.
_NOTIFICATIONS_PER_CHECK = 20
# True if another session has requested the notifications of one of this session's queues.
_HAS_OTHER_LISTENERS = """
    SELECT EXISTS (
        SELECT FROM pg_catalog.pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock'
        GROUP BY database, classid, objid, objsubid
        HAVING count(*) > 1 AND bool_or(pid = pg_catalog.pg_backend_pid()))"""
_LISTENERS_CHECK_S = 10.0


class PostgresNotifier(Notifier):
    """Waits for notifications on one connection, which all subscriptions of a store share."""

    def __init__(
        self, connect: Callable[[], pg.Connection], prefix: str, log_throttled: LogThrottle
    ) -> None:
        super().__init__(log_throttled)
        self._connect = connect
        self._prefix = prefix
        self._interrupt_sender: socket.socket | None = None

    def _serve(self) -> None:
        with closing(self._connect()) as connection, DefaultSelector() as selector:
            channels = _Channels(self, connection, self._prefix)
            can_listen = self._may_listen(connection)
            # Other threads interrupt the wait through this pair, because a selector can only wait
            # for sockets.
            interrupt_receiver, self._interrupt_sender = socket.socketpair()
            with interrupt_receiver, self._interrupt_sender:
                self._interrupt_sender.setblocking(False)
                selector.register(connection, EVENT_READ)
                selector.register(interrupt_receiver, EVENT_READ)
                while wanted := self._queues():
                    new_listeners = self._listeners(is_listening=None)
                    if new_listeners:
                        # New listeners must not receive earlier messages. A round trip makes those
                        # arrive before the listeners start.
                        connection.execute("")
                    timeout_s = channels.listen(wanted) if can_listen else _PING_AFTER_S
                    for listener in new_listeners:
                        if not can_listen or channels.is_listening_for(listener.queue):
                            listener.mark_started(is_listening=can_listen)
                    events = selector.select(timeout_s)
                    if not events and timeout_s == _PING_AFTER_S:
                        pg.ping(connection, _PING_TIMEOUT_S)
                        channels.verify()
                    if any(key.fileobj is interrupt_receiver for key, _ in events):
                        interrupt_receiver.recv(4096)
                    elif events and not self._idle:  # every consumer will claim again anyway
                        self._became_idle.wait(_BUSY_PAUSE_S)

    def _may_listen(self, connection: pg.Connection) -> bool:
        """False behind a pooler in transaction mode.

        There, the LISTEN would stay on a server session that other clients use, and they would
        receive the notifications for as long as that session lives.
        """
        if not connection.behind_a_pooler:
            return True
        with closing(self._connect()) as other:
            return not pg.is_session_shared(connection, other)

    def _subscriptions_changed(self) -> None:
        self._became_idle.notify()
        if self._interrupt_sender is not None:
            # A full socket already has an interrupt pending. If it is closed, the thread reads the
            # subscriptions when it reconnects.
            with suppress(OSError):
                self._interrupt_sender.send(b"!")


class _Channels:
    """The channels that one connection listens on, and which of them are muted."""

    def __init__(self, notifier: Notifier, connection: pg.Connection, prefix: str) -> None:
        self._notifier = notifier
        self._connection = connection
        self._prefix = prefix
        self._wanted: frozenset[str] = frozenset()
        self._queues: dict[str, str] = {}  # by channel
        self._channels: dict[str, str] = {}  # by queue
        self._requested: set[str] = set()  # queues with notifications requested, so not muted
        self._muted: set[str] = set()  # the other wanted queues
        self._backlogged: set[str] = set()  # muted queues that are unmuted when their backlog ends
        self._notified_at: dict[str, float] = {}  # the last notification, by queue
        # The IDs of open transactions that may have enqueued before notifications were requested.
        self._older_xids: set[str] = set()
        self._next_poll_at = 0.0
        self._unchecked = inf  # notifications since the last check for contention
        self._listeners_check_at = 0.0

    def listen(self, wanted: frozenset[str]) -> float:
        """Listen for exactly the `wanted` queues, and wake the consumers that may have jobs.

        Returns the number of seconds to wait for notifications before the next call.
        """
        now = monotonic()
        if wanted is not self._wanted:
            self._unlisten(self._wanted - wanted)
            self._wanted, self._muted = wanted, set(wanted - self._requested)
        quiet = []
        for queue in self._muted:
            if queue in self._channels and self._has_backlog(queue):
                self._backlogged.add(queue)
                if not queue.endswith(TENANT_MARK):
                    self._notifier.wake(queue)
                continue
            if queue in self._backlogged:
                self._backlogged.remove(queue)
                self._notified_at.pop(queue, None)
            if now < self._notified_at.get(queue, -inf) + _UNMUTE_AFTER_S:
                self._notifier.wake(queue)
            else:
                quiet.append(queue)
        if quiet:
            self._request(quiet)
        busy = self._dispatch(now) & self._requested
        if (busy or self._older_xids) and now >= self._next_poll_at:
            self._next_poll_at = now + _POLL_INTERVAL_S
            if busy:
                self._check_listeners(now)
            self._poll(busy)
            return 0.0  # notifications may have arrived with the query results
        return _POLL_INTERVAL_S if self._older_xids or self._muted else _PING_AFTER_S

    def is_listening_for(self, queue: str) -> bool:
        return queue in self._channels

    def verify(self) -> None:
        """Raise ConnectionError if the channels have new names, so that the notifier reconnects.

        The names depend on a secret, which a reinstallation or a restore can replace.
        """
        for queue in islice(self._requested, 1):
            channel = self._call("wake_channel", [queue])[queue]
            self._call("mute", [queue])  # withdraws only this second request
            if channel != self._channels[queue]:
                raise ConnectionError("the channels of the database have changed")

    def _request(self, queues: list[str]) -> None:
        """Request notifications for the queues, and listen on their channels."""
        channels = self._wake_channels(queues)
        if not channels:
            return
        # A snapshot only lists transactions older than the newest completed one. Completing a
        # transaction with an ID first makes it list all that are in progress.
        self._connection.execute("SELECT pg_catalog.pg_current_xact_id()")
        self._older_xids |= self._in_progress_xids()
        self._for_each_channel("LISTEN", channels.values())
        self._channels |= channels
        self._requested.update(channels)
        self._muted.difference_update(channels)
        for queue, channel in channels.items():
            self._queues[channel] = queue
            self._notifier.wake_all(queue)  # for jobs committed before the LISTEN

    def _wake_channels(self, queues: list[str]) -> dict[str, str]:
        """Call wake_channel, and return the channel of each queue for which it succeeded."""
        # A queue that was muted may have been refused, and must not fail the statement of others.
        if len(queues) > 1 and self._notified_at.keys().isdisjoint(queues):
            try:
                return self._call("wake_channel", queues)
            except LockNotAvailable:
                # The failed statement keeps the locks that it took, and does not say which they
                # are. Withdraw all requests, and make them again one by one.
                self._connection.execute("SELECT pg_catalog.pg_advisory_unlock_all()")
                self._muted |= self._requested
                queues = [*queues, *self._requested]
                self._requested.clear()
        channels: dict[str, str] = {}
        for queue in queues:
            try:
                channels |= self._call("wake_channel", [queue])
            except LockNotAvailable:
                # Another session holds the queue's advisory lock exclusively. Treat the queue as
                # muted, so that it is polled and the other queues keep their notifications.
                self._notified_at[queue] = monotonic()
        return channels

    def _mute(self, queues: set[str]) -> None:
        """Withdraw the requests for notifications, but keep listening on the channels."""
        if queues:
            self._call("mute", list(queues))
            self._requested -= queues
            self._muted |= queues

    def _unlisten(self, queues: frozenset[str]) -> None:
        self._mute(self._requested & queues)
        self._backlogged -= queues
        channels = [self._channels.pop(queue) for queue in queues if queue in self._channels]
        for channel in channels:
            self._queues.pop(channel, None)
        for queue in queues:
            self._notified_at.pop(queue, None)
        if channels:
            self._for_each_channel("UNLISTEN", channels)

    def _for_each_channel(self, command: str, channels: Iterable[str]) -> None:
        """Run LISTEN or UNLISTEN for all the channels in one round trip."""
        statements = (SQL(command + " {}").format(Identifier(channel)) for channel in channels)
        self._connection.execute(SQL("; ").join(statements), prepare=False)

    def _dispatch(self, now: float) -> set[str]:
        """Dispatch the pending notifications, and return the queues that are busy.

        A notification with a payload is a message, unless it names a tenant of the channel.
        """
        busy = set()
        for notification in self._connection.notifies(timeout=0):
            queue = self._queues.get(notification.channel)
            payload = notification.payload
            if queue and payload and not _is_tenant_of(queue, payload):
                self._notifier.deliver(queue, payload)
            elif queue:
                if now < self._notified_at.get(queue, -inf) + _POLL_INTERVAL_S:
                    busy.add(queue)
                self._notified_at[queue] = now
                self._unchecked += 1
                if payload:
                    self._notifier.wake_tenant(queue, payload)
                else:
                    self._notifier.wake(queue)
        return busy

    def _poll(self, busy: set[str]) -> None:
        """Mute busy queues under contention, and wake consumers if an older transaction ended."""
        if busy and self._is_contended():
            self._mute(busy)
        else:
            self._backlogged.update(filter(self._has_backlog, busy))
            self._mute(busy & self._backlogged)
        if self._older_xids:
            still_open = self._older_xids & self._in_progress_xids()
            if still_open != self._older_xids:
                for queue in self._requested:
                    self._notifier.wake(queue)
            self._older_xids = still_open

    def _is_contended(self) -> bool:
        if self._unchecked < _NOTIFICATIONS_PER_CHECK:
            return False
        self._unchecked = 0
        return self._connection.execute(_IS_NOTIFY_CONTENDED).fetchone() == (True,)

    def _check_listeners(self, now: float) -> None:
        if now >= self._listeners_check_at:
            self._listeners_check_at = now + _LISTENERS_CHECK_S
            [(self._notifier.has_other_listeners,)] = self._connection.execute(_HAS_OTHER_LISTENERS)

    def _has_backlog(self, queue: str) -> bool:
        """True for a prefix with a backlog, and for its base queue once the prefix is muted."""
        prefix = queue + TENANT_MARK
        return self._notifier.has_backlog(prefix if prefix in self._muted else queue)

    def _in_progress_xids(self) -> set[str]:
        return {xid for (xid,) in self._connection.execute(_IN_PROGRESS_XIDS)}

    def _call(self, function: str, queues: list[str]) -> dict[str, str]:
        """Call a function for each queue in one statement, and return the results by queue."""
        sql = f"SELECT q, {self._prefix}{function}(q)::text FROM pg_catalog.unnest(%s::text[]) q"
        return dict(self._connection.execute(sql, (queues,)).fetchall())


def _is_tenant_of(prefix: str, payload: str) -> bool:
    """Check a payload, because any listener can notify, and an invalid name fails a claim."""
    has_prefix = prefix.endswith(TENANT_MARK) and payload.startswith(prefix)
    return has_prefix and payload != prefix and len(payload.encode()) <= 255
