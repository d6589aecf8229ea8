"""Wake-up notifications on SQLite, by polling for the commits of other connections.

Each poll reads `PRAGMA data_version`, which is cheap. Only after a commit, or when a job is due,
does the notifier query the queues that have armed consumers. One read-only query covers them
all, so unrelated commits never make a consumer take the write lock.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from math import inf
from typing import Protocol, TypeVar

from ...calls import Call
from ...calls.reserved import STREAM_PREFIX
from ...calls.sqlite import due_in_s, last_offset, messages
from ..notifier import Notifier
from ..retries import LogThrottle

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
            due_at: dict[str, float] = {}  # for the queues whose next job is due later
            next_due_at = inf  # the earliest time in due_at
            last_work_at = -inf
            while True:
                version, now = session.data_version(), time.monotonic()
                # Most polls find no change, and must stay as cheap as possible.
                if version != last_version or self._must_recheck or next_due_at <= now:
                    self._must_recheck = False
                    if not self._queues():
                        return
                    queues = self._armed_queues()
                    if version == last_version:
                        queues = [queue for queue in queues if due_at.get(queue, inf) <= now]
                        due_at = {queue: at for queue, at in due_at.items() if at > now}
                    else:
                        # A consumer that is not armed finds out for itself, with its next claim.
                        due_at = {}
                    for queue, due_s in self._due_in_s(session, queues).items():
                        if due_s == 0:
                            self.wake(queue)  # the woken consumer takes over
                            last_work_at = now
                        else:
                            due_at[queue] = now + due_s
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
