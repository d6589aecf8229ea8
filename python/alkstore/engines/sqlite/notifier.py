"""Wake-up notifications on SQLite, by polling for the commits of other connections.

Each poll reads `PRAGMA data_version`, which is cheap. Only after a commit, or when a job is due,
does the notifier query the queues that have armed consumers. Those queries are read-only, so
unrelated commits never make a consumer take the write lock.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from math import inf
from typing import Protocol, TypeVar

from ...calls import Call
from ...calls.arguments import STREAM_PREFIX
from ...calls.sqlite import last_offset, messages, next_due_s
from ..log_throttle import LogThrottle
from ..notifier import Notifier

T = TypeVar("T")


class PolledSession(Protocol):
    """The part of `SqliteSession` that the notifier uses."""

    def data_version(self) -> tuple[int, int]: ...
    def execute(self, call: Call[T]) -> T: ...


# The polling interval is this fraction of the time since work was last found: 1 ms after an idle
# second, 10 ms after ten. A busy queue gets low latency, and a quiet one costs little. The maximum,
# which also applies before the first job, keeps an idle process below 1% of a CPU core.
_INTERVAL_PER_IDLE_S = 1 / 1000
_MIN_INTERVAL_S, _MAX_INTERVAL_S = 0.0005, 0.025


class SqliteNotifier(Notifier):
    """Polls the database on one session, which all subscriptions of a store share."""

    def __init__(
        self,
        session: Callable[[], AbstractContextManager[PolledSession]],
        log_throttled: LogThrottle,
    ) -> None:
        super().__init__(log_throttled)
        self._session = session
        self._last_offsets: dict[str, int] = {}  # the last offset seen in each stream
        # The ID of the last message read, or None while there are no listeners.
        self._last_message_id: int | None = None
        self._must_recheck = False  # the subscriptions have changed

    def _serve(self) -> None:
        with self._session() as session:
            last_version: tuple[int, int] | None = None
            due_at: dict[str, float] = {}
            next_due_at = inf  # the earliest time in due_at
            last_work_at = -inf
            while True:
                version, now = session.data_version(), time.monotonic()
                # Most polls find no change, and must stay as cheap as possible.
                if version != last_version or self._must_recheck or next_due_at <= now:
                    self._must_recheck = False
                    if not self._queues(armed_only=False):
                        return
                    for queue in self._queues(armed_only=True):
                        if version == last_version and due_at.get(queue, inf) > now:
                            continue
                        due_s = self._due_s(session, queue)
                        due_at[queue] = inf if due_s is None else now + due_s
                        if due_s == 0:
                            self.wake(queue)
                            due_at[queue] = inf  # the woken consumer takes over
                            last_work_at = now
                    next_due_at = min(due_at.values(), default=inf)
                    if self._deliver_messages(session, version != last_version):
                        last_work_at = now
                    last_version = version
                if self._idle:
                    interval_s = min((now - last_work_at) * _INTERVAL_PER_IDLE_S, _MAX_INTERVAL_S)
                    time.sleep(max(_MIN_INTERVAL_S, interval_s))
                else:
                    # Every consumer is busy and needs no wake-up. Fast polling would cost them a
                    # tenth of their throughput.
                    self._became_idle.wait(_MAX_INTERVAL_S)
                    last_work_at = now

    def _due_s(self, session: PolledSession, queue: str) -> float | None:
        """Return the seconds until a queue or stream has work, or None if nothing is scheduled."""
        if not queue.startswith(STREAM_PREFIX):
            return session.execute(next_due_s(queue))
        offset = session.execute(last_offset(queue.removeprefix(STREAM_PREFIX)))
        if queue not in self._last_offsets:
            # There is no earlier offset to compare with, and an event may have been published since
            # the consumer last read.
            self.wake(queue)
        previous, self._last_offsets[queue] = self._last_offsets.get(queue, offset), offset
        return None if offset == previous else 0.0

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
