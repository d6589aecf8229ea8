"""The executor that hands jobs to a fixed number of child processes."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from ....consume.claimed_job import ClaimedJob
from ...outcomes import Outcome
from ...routes import Route
from ...settings import Settings
from ...shutdown import Shutdown
from .. import base
from .child import refuse_in_child
from .messages import encode
from .preparation import setup_for
from .slot import Slot
from .submissions import Submission, Submissions

_STARTUP_CHECK_S = 0.1
# SIGKILL is not instant: a process may have much memory to free, or be waiting for a disk.
_KILL_TIMEOUT_S = 3.0


class ProcessExecutor(base.Executor):
    """Runs sync and async handlers in `processes` children, each served by a `Slot`."""

    always_ends_handlers = True

    def __init__(
        self,
        settings: Settings,
        shutdown: Shutdown,
        on_outcome: Callable[[Outcome], None],
        on_handlers: Callable[[int, float], None],
    ) -> None:
        refuse_in_child()
        self._settings = settings
        self._shutdown = shutdown
        self._setup = encode(setup_for(settings))
        self._submissions = Submissions(on_outcome, on_handlers)
        self._slots: list[Slot] = []

    @contextmanager
    def running(self) -> Iterator[None]:
        """Wait until all children are ready, so that no job is claimed if one cannot start."""
        threads = []
        try:
            for number in range(1, self._settings.concurrency + 1):
                slot = Slot(self._settings, self._shutdown, self._setup, self._submissions)
                thread = threading.Thread(target=slot.run, name=f"handler {number}", daemon=True)
                thread.start()
                self._slots.append(slot)
                threads.append(thread)
            for slot in self._slots:
                while not (self._shutdown.is_requested() or slot.ready.wait(_STARTUP_CHECK_S)):
                    pass
            if self._shutdown.error is not None:
                raise self._shutdown.error
            yield
        finally:
            self._submissions.close()
            closed_at = time.monotonic()
            for slot, thread in zip(self._slots, threads, strict=True):
                deadline = slot.exit_deadline(closed_at) + _KILL_TIMEOUT_S
                thread.join(max(0.0, deadline - time.monotonic()))

    def submit(self, claimed: ClaimedJob, route: Route) -> None:
        self._submissions.add(Submission(claimed, route.timeout_s, route._is_async))

    def cancel(self, claimed: ClaimedJob) -> None:
        self._submissions.cancel(claimed)

    def is_stuck(self) -> bool:
        now = time.monotonic()
        able_at = max((slot.able_at for slot in self._slots), default=now)
        return now - able_at >= base.STUCK_S and not self._submissions.is_closed

    def cancel_all(self) -> None:
        self._submissions.close()
        self._submissions.wait_until_finished(_KILL_TIMEOUT_S)
