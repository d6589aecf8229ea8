"""Wake-up notifications on SQLite, by polling for the commits of other connections.

Each poll reads `PRAGMA data_version`, which is cheap. Only after a commit, or when a job is due,
does the notifier query the queues that have armed consumers. Its queries only read, so unrelated
commits never make a consumer take the write lock. On Linux, the polls almost stop while nothing
writes to the file.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from math import inf
from typing import Protocol

from ..._calls import Call
from ..._calls.arguments import split_tenant
from ..._calls.reserved import STREAM_PREFIX, TENANT_MARK
from ..._calls.sqlite import due_in_s, last_offset, messages, waiting_tenants
from ..notifier import Notifier, Subscription
from ..retries import LogThrottle
from ..target.sqlite import MEMORY
from .wal_watch import MAX_INTERVAL_S, MIN_INTERVAL_S, WalWatch, watching


class PolledSession(Protocol):
    """The part of `SqliteSession` that the notifier uses."""

    def data_version(self) -> tuple[int, int]: ...
    def execute[T](self, call: Call[T]) -> T: ...
    def __enter__(self) -> object: ...
    def __exit__(self, error: type[BaseException] | None, /, *_: object) -> None: ...


# Without a trusted watch, the polling interval is this fraction of the time since work was last
# found. A busy queue gets low latency, and a quiet one costs little. The maximum, which also
# applies before the first job, keeps an idle process below 1% of a CPU core.
_INTERVAL_PER_IDLE_S = 1 / 10
# After a commit, the notifier *rests*: it ignores writes, so that those of the application and of
# other workers cost it at most one query in this time.
_MAX_REST_S = 0.05
_MIN_REST_S = 0.002  # a shorter rest would only add a poll
_MAX_CREDIT_S = 0.25  # unused time is saved up, so that a few commits in a row cause no rest
# A rest is at most this fraction of the time since work was last found. The process that gets the
# jobs therefore stays prompt, and the others stop racing it.
_REST_PER_IDLE_S = 1 / 2
# A commit causes a check of this many tenants of a queue. If they are all paused or at their
# limits, the worker's next listing finds the others.
_MAX_CHECKED_TENANTS = 16


def _bounded(interval_s: float) -> float:
    return min(max(MIN_INTERVAL_S, interval_s), MAX_INTERVAL_S)


class SqliteNotifier(Notifier):
    """Polls the database on one session, which all subscriptions of a store share."""

    def __init__(
        self,
        session: Callable[[], AbstractContextManager[PolledSession]],
        log_throttled: LogThrottle,
        path: str,
    ) -> None:
        super().__init__(log_throttled)
        self._session = session
        self._path = path
        self._watch: WalWatch | None = None
        self._last_offsets: dict[str, int] = {}  # the last offset seen in each stream
        # The ID of the last message read, or None while there are no listeners.
        self._last_message_id: int | None = None
        self._must_recheck = False  # the subscriptions have changed
        self._last_work_at = -inf  # a due job counts only if a consumer of this store gets it
        self._paid_until = -inf  # when enough time will have passed for the queries so far

    def report_claim(self, subscription: Subscription, found_jobs: bool) -> None:
        if found_jobs:
            self._last_work_at = time.monotonic()
        super().report_claim(subscription, found_jobs)

    def _serve(self) -> None:
        with self._watched_session() as session:
            last_version: tuple[int, int] | None = None
            due_at: dict[str, float] = {}  # for the queues whose next job is due later
            next_due_at = inf  # the earliest time in due_at
            while True:
                version, now = self._poll(session), time.monotonic()
                has_changed = version != last_version
                # Most polls find no change, and must stay as cheap as possible.
                if has_changed or self._must_recheck or next_due_at <= now:
                    self._must_recheck = False
                    if not self._queues():
                        return
                    queues = self._armed_queues()
                    if not has_changed:
                        queues = [queue for queue in queues if due_at.get(queue, inf) <= now]
                        due_at = {queue: at for queue, at in due_at.items() if at > now}
                    else:
                        # A consumer that is not armed finds out for itself, with its next claim.
                        due_at = {}
                        self._wake_tenants(session, queues)
                    due_at |= self._wake_due(session, queues, now)
                    next_due_at = min(due_at.values(), default=inf)
                    if self._deliver_messages(session, has_changed):
                        self._last_work_at = now
                    last_version = version
                if self._idle:
                    self._sleep(now - self._last_work_at, next_due_at - now, has_changed)
                else:
                    # Every consumer is busy and needs no wake-up. Fast polling would cost them a
                    # tenth of their throughput.
                    self._became_idle.wait(MAX_INTERVAL_S)
                    self._last_work_at = now

    @contextmanager
    def _watched_session(self) -> Iterator[PolledSession]:
        with ExitStack() as stack, self._session() as session:
            if self._path != MEMORY:
                with session:  # delays forks, whose children would inherit an unfinished import
                    self._watch = stack.enter_context(watching(self._path))
            try:
                yield session
            finally:
                self._watch = None

    def _poll(self, session: PolledSession) -> tuple[int, int]:
        if self._watch and self._watch.is_inherited():  # gevent's threads survive a fork
            self._watch = None
        if self._watch is None:
            return session.data_version()
        self._watch.read_writes()
        version = session.data_version()
        self._watch.record_poll(version)
        return version

    def _sleep(self, idle_s: float, due_s: float, has_changed: bool) -> None:
        """Sleep until the next poll. Work was last found `idle_s` ago, and is due in `due_s`."""
        due_s = max(due_s, MIN_INTERVAL_S)
        owed_s = self._charge_query() if has_changed else 0.0
        rest_s = min(owed_s, idle_s * _REST_PER_IDLE_S, due_s)
        interval_s = min(_bounded(idle_s * _INTERVAL_PER_IDLE_S), due_s)
        if rest_s > _MIN_REST_S:
            self._became_idle.wait(rest_s)  # a woken consumer ends the rest when it is done
        elif self._watch is None:
            time.sleep(interval_s)
        else:
            self._watch.wait(due_s if self._watch.is_trusted() else interval_s)

    def _charge_query(self) -> float:
        """Count a query, and return the seconds of rest that are owed, which may be negative."""
        now = time.monotonic()
        self._paid_until = min(max(self._paid_until, now - _MAX_CREDIT_S), now) + _MAX_REST_S
        return self._paid_until - now

    def _wake_due(self, session: PolledSession, names: list[str], now: float) -> dict[str, float]:
        """Wake a consumer of each queue or stream with work, and return when the others are due."""
        due_at = {}
        for name, due_s in self._due_in_s(session, names).items():
            if due_s == 0:
                self.wake(name)  # the woken consumer takes over
                if name.startswith(STREAM_PREFIX):  # no claim will report its events
                    self._last_work_at = now
            else:
                due_at[name] = now + due_s
        return due_at

    def _wake_tenants(self, session: PolledSession, bases: list[str]) -> None:
        """Pass the tenants that have a job to claim to the workers of these base queues."""
        prefixes = [base + TENANT_MARK for base in bases if base + TENANT_MARK in self._by_prefix]
        if not prefixes:
            return
        queues = session.execute(waiting_tenants(prefixes, _MAX_CHECKED_TENANTS))
        for queue, due_s in self._due_in_s(session, queues).items():
            if due_s == 0:
                self.wake_tenant(split_tenant(queue)[0] + TENANT_MARK, queue)

    def _due_in_s(self, session: PolledSession, names: list[str]) -> dict[str, float]:
        """Return the seconds until each queue or stream has work, if any is scheduled."""
        streams = [name for name in names if name.startswith(STREAM_PREFIX)]
        due_s = session.execute(due_in_s(names)) if len(names) > len(streams) else {}
        return due_s | {name: 0.0 for name in streams if self._has_new_events(session, name)}

    def _has_new_events(self, session: PolledSession, queue: str) -> bool:
        offset = session.execute(last_offset(queue.removeprefix(STREAM_PREFIX)))
        if queue not in self._last_offsets:
            # There is no earlier offset to compare with, and an event may have been published since
            # the consumer last read.
            self.wake(queue)
        previous, self._last_offsets[queue] = self._last_offsets.get(queue, offset), offset
        return offset != previous

    def _deliver_messages(self, session: PolledSession, changed: bool) -> bool:
        """Deliver new messages and start new listeners. Return True if there were new messages.

        Listeners start after the delivery, so that they receive no earlier messages.
        """
        new_listeners = self._listeners(is_listening=None)
        if not (new_listeners or self._listeners(is_listening=True)):
            self._last_message_id = None
            return False
        previous = self._last_message_id
        sent = session.execute(messages(previous)) if new_listeners or changed else []
        for self._last_message_id, channel, message in sent:
            self.deliver(channel, message)
        self._last_message_id = self._last_message_id or 0
        for listener in new_listeners:
            listener.mark_started(is_listening=True)
        return previous is not None and len(sent) > 0

    def _subscriptions_changed(self) -> None:
        self._must_recheck = True
        if watch := self._watch:
            watch.interrupt()
