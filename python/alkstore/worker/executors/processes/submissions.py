"""The jobs that were submitted to the process executor, shared by the threads of its slots."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from ....consume.claimed_job import ClaimedJob
from ...outcomes import Outcome

Wake = Callable[[], None]  # interrupts the thread of one slot


@dataclass
class Submission:
    claimed: ClaimedJob
    timeout_s: float | None
    is_cancelled: bool = False
    is_started: bool = False  # True once a child has received the job
    wake: Wake | None = None  # of the slot that has taken it


class Submissions:
    """A job waits here until a slot takes it. That takes a while if a child is being replaced."""

    def __init__(self, on_outcome: Callable[[Outcome], None]) -> None:
        self._on_outcome = on_outcome
        self._changed = threading.Condition()  # guards the attributes below
        self.is_closed = False
        self._waiting: deque[Submission] = deque()
        self._unfinished: dict[ClaimedJob, Submission] = {}
        self._slots: set[Wake] = set()
        self._idle: dict[Wake, None] = {}  # an ordered set

    def register(self, wake: Wake) -> None:
        with self._changed:
            self._slots.add(wake)

    def unregister(self, wake: Wake) -> None:
        """After this returns, `wake` is not called again."""
        with self._changed:
            self._slots.remove(wake)
            self._idle.pop(wake, None)

    def add(self, submission: Submission) -> None:
        with self._changed:
            self._unfinished[submission.claimed] = submission
            self._waiting.append(submission)
            self._wake_idle()

    def take(self, wake: Wake) -> Submission | None:
        """Return the next job. If there is none, `wake` may be called when one arrives."""
        with self._changed:
            if not self._waiting:
                self._idle[wake] = None
                return None
            self._idle.pop(wake, None)
            submission = self._waiting.popleft()
            submission.wake = wake
            return submission

    def unavailable(self, wake: Wake) -> None:
        """Leave the waiting jobs to the other slots, until this one calls `take` again."""
        with self._changed:
            self._idle.pop(wake, None)
            if self._waiting:
                self._wake_idle()

    def finish(self, outcome: Outcome) -> None:
        self._on_outcome(outcome)
        with self._changed:
            del self._unfinished[outcome.claimed]
            if self.is_closed:
                self._changed.notify_all()

    def cancel(self, claimed: ClaimedJob) -> None:
        with self._changed:
            if submission := self._unfinished.get(claimed):
                submission.is_cancelled = True
                if submission.wake:
                    submission.wake()

    def close(self) -> None:
        """Make the slots kill the running handlers, release the other jobs, and end."""
        with self._changed:
            self.is_closed = True
            for wake in self._slots:
                wake()

    def wait_until_finished(self, timeout_s: float) -> None:
        """After `close`, wait for the outcomes of all jobs."""
        with self._changed:
            self._changed.wait_for(lambda: not self._unfinished, timeout_s)

    def _wake_idle(self) -> None:
        if self._idle:
            wake, _ = self._idle.popitem()
            wake()
