"""Wakes on SQLite: a look, again and again, at whether another connection has committed."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from math import inf
from typing import Protocol, TypeVar

from ...calls import Call
from ...calls.arguments import STREAM
from ...calls.sqlite import last_offset, messages, next_due_s
from ..log_throttle import LogThrottle
from ..notifier import Notifier

T = TypeVar("T")


class Watching(Protocol):
    def data_version(self) -> tuple[int, int]: ...
    def execute(self, call: Call[T]) -> T: ...


# The pause between two looks is this part of the time since there last was work: what a job waits
# is a matter of how long ago the one before it was. The least pause is for busy times, the longest,
# which is also the first, for an idle process to use less than a hundredth of a core.
_PAUSE_OF_IDLE = 1 / 1000
_SHORTEST_S, _LONGEST_S = 0.0005, 0.025


class SqliteNotifier(Notifier):
    def __init__(
        self, session: Callable[[], AbstractContextManager[Watching]], log_throttled: LogThrottle
    ) -> None:
        super().__init__(log_throttled)
        self._session = session
        self._ends: dict[str, int] = {}  # of streams, when somebody last looked
        self._heard: int | None = None  # the last message, as long as anybody listens
        self._news = False  # whether somebody has come or gone

    def _serve(self) -> None:
        with self._session() as session:
            seen: tuple[int, int] | None = None
            due_at: dict[str, float] = {}
            next_at = inf  # the least of these
            worked_at = -inf
            while True:
                version, now = session.data_version(), time.monotonic()
                # Mostly there is no more to do, which must cost as little as can be.
                if version != seen or self._news or next_at <= now:
                    self._news = False
                    if not self._queues(looking=False):
                        return
                    for queue in self._queues(looking=True):
                        if version == seen and due_at.get(queue, inf) > now:
                            continue
                        # Read-only: only what has work for him wakes somebody into taking the lock.
                        due_s = self._due_s(session, queue)
                        due_at[queue] = inf if due_s is None else now + due_s
                        if due_s == 0:
                            self.wake(queue)
                            due_at[queue] = inf  # whoever was woken sees to it
                            worked_at = now
                    next_at = min(due_at.values(), default=inf)
                    if self._hear(session, version != seen):
                        worked_at = now
                    seen = version
                if self._idle:
                    pause_s = min((now - worked_at) * _PAUSE_OF_IDLE, _LONGEST_S)
                    time.sleep(max(_SHORTEST_S, pause_s))
                else:  # quick looks would cost those who work a tenth of their speed
                    self._became_idle.wait(_LONGEST_S)
                    worked_at = now

    def _due_s(self, session: Watching, queue: str) -> float | None:
        """In how many seconds there is something for who waits; None: time alone brings nothing."""
        if not queue.startswith(STREAM):
            return session.execute(next_due_s(queue))
        end = session.execute(last_offset(queue.removeprefix(STREAM)))
        if queue not in self._ends:
            self.wake(queue)  # it may have come since he looked
        before, self._ends[queue] = self._ends.get(queue, end), end
        return None if end == before else 0.0

    def _hear(self, session: Watching, changed: bool) -> bool:
        """Tell what was sent. True when there was something."""
        beginning = self._listeners(hear=None)
        if not (beginning or self._listeners(hear=True)):
            self._heard = None
            return False
        before = self._heard
        sent = session.execute(messages(before)) if beginning or changed else []
        for self._heard, channel, message in sent:
            self.tell(channel, message)
        self._heard = self._heard or 0
        for listener in beginning:
            listener.begin(is_listening=True)
        return before is not None and len(sent) > 0

    def _changed(self) -> None:
        self._news = True
