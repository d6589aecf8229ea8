"""The jobs that have been submitted to the child processes and have no outcome yet."""

import threading
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from ...._consume.claimed_job import ClaimedJob
from ...handlers import Route
from ...outcomes import Outcome

Wake = Callable[[], None]  # interrupts the thread of one slot


@dataclass
class Submission:
    claimed: ClaimedJob
    route: Route
    is_cancelled: bool = False
    is_started: bool = False  # True once a child has received the job
    wake: Wake | None = None  # of the slot that has taken it


class Submissions:
    """A job waits here until a slot takes it. It is released if no child is ready for it.

    `on_handlers` is told the number of ready children, and how many jobs they have left in all.
    """

    def __init__(
        self, on_outcome: Callable[[Outcome], None], on_handlers: Callable[[int, float], None]
    ) -> None:
        self._on_outcome = on_outcome
        self._on_handlers = on_handlers
        self._lock = threading.RLock()  # guards the attributes below
        self._changed = threading.Condition(self._lock)
        self.is_closed = False
        self._waiting: deque[Submission] = deque()
        self._unfinished: dict[ClaimedJob, Submission] = {}
        self._slots: set[Wake] = set()
        self._jobs_left: dict[Wake, float] = {}  # of the slots whose child is ready
        self._idle: dict[Wake, None] = {}  # an ordered set

    def register(self, wake: Wake) -> None:
        with self._lock:
            self._slots.add(wake)

    def unregister(self, wake: Wake) -> None:
        """After this returns, `wake` is not called again."""
        with self._lock:
            self._slots.remove(wake)
            self._idle.pop(wake, None)

    def add(self, submission: Submission) -> None:
        with self._lock:
            self._unfinished[submission.claimed] = submission
            self._waiting.append(submission)
            self._offer()

    def take(self, wake: Wake) -> Submission | None:
        """Return the next job. If there is none, `wake` may be called when one arrives."""
        with self._lock:
            if not self._waiting:
                self._idle[wake] = None
                return None
            self._idle.pop(wake, None)
            submission = self._waiting.popleft()
            submission.wake = wake
            return submission

    def set_jobs_left(self, wake: Wake, jobs: float) -> None:
        """Record how many more jobs a slot's child will run. With 0, the child is not ready."""
        with self._lock:
            if self._jobs_left.get(wake, 0) == jobs:
                return
            self._jobs_left[wake] = jobs
            if not jobs:
                del self._jobs_left[wake]
                self._idle.pop(wake, None)
            self._on_handlers(len(self._jobs_left), sum(self._jobs_left.values()))
            self._offer()

    def finish(self, outcome: Outcome) -> None:
        self._on_outcome(outcome)
        with self._lock:
            del self._unfinished[outcome.claimed]
            if self.is_closed:
                self._changed.notify_all()

    def cancel(self, claimed: ClaimedJob) -> None:
        with self._lock:
            if submission := self._unfinished.get(claimed):
                submission.is_cancelled = True
                if submission.wake:
                    submission.wake()

    def close(self) -> None:
        """Make the slots stop the running handlers, release the other jobs, and end."""
        with self._lock:
            self.is_closed = True
            for wake in self._slots:
                wake()

    def wait_until_finished(self, timeout_s: float) -> None:
        """After `close`, wait for the outcomes of all jobs."""
        with self._lock:
            self._changed.wait_for(lambda: not self._unfinished, timeout_s)

    def _offer(self) -> None:
        """Wake an idle slot for the waiting jobs, or release them if a child has just ended."""
        if self._waiting and self._idle:
            wake, _ = self._idle.popitem()
            wake()
        while self._waiting and not self._jobs_left:
            self.finish(Outcome(self._waiting.pop().claimed, "release"))
