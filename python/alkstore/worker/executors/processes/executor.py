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
from ..base import Executor
from .child import refuse_in_child
from .messages import encode
from .preparation import setup_for
from .slot import EXIT_TIMEOUT_S, Slot
from .submissions import Submission, Submissions

_STARTUP_CHECK_S = 0.1
# SIGKILL is not instant: a process may have much memory to free, or be waiting for a disk.
_KILL_TIMEOUT_S = 3.0


class ProcessExecutor(Executor):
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

    @contextmanager
    def running(self) -> Iterator[None]:
        """Wait until all children are ready, so that no job is claimed if one cannot start."""
        slots, threads = [], []
        try:
            for number in range(1, self._settings.concurrency + 1):
                slot = Slot(self._settings, self._shutdown, self._setup, self._submissions)
                thread = threading.Thread(target=slot.run, name=f"handler {number}", daemon=True)
                thread.start()
                slots.append(slot)
                threads.append(thread)
            for slot in slots:
                while not (self._shutdown.is_requested() or slot.ready.wait(_STARTUP_CHECK_S)):
                    pass
            if self._shutdown.error is not None:
                raise self._shutdown.error
            yield
        finally:
            self._submissions.close()
            deadline = time.monotonic() + EXIT_TIMEOUT_S + _KILL_TIMEOUT_S
            for thread in threads:
                thread.join(max(0.0, deadline - time.monotonic()))

    def submit(self, claimed: ClaimedJob, route: Route) -> None:
        self._submissions.add(Submission(claimed, route.timeout_s))

    def cancel(self, claimed: ClaimedJob) -> None:
        self._submissions.cancel(claimed)

    def cancel_all(self) -> None:
        self._submissions.close()
        self._submissions.wait_until_finished(_KILL_TIMEOUT_S)
