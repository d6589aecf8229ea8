"""The executor for sync handlers: a fixed pool of threads."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from queue import SimpleQueue

from ...consume.claimed_job import ClaimedJob
from ..handlers import check_result
from ..outcomes import Outcome
from ..settings import Settings
from ..shutdown import Shutdown
from .in_process import InProcessExecutor


class ThreadExecutor(InProcessExecutor):
    """Runs handlers in `concurrency` daemon threads.

    `concurrent.futures` would join its threads at exit, so a hung handler would keep the process
    alive after a shutdown.
    """

    def __init__(
        self, settings: Settings, shutdown: Shutdown, on_outcome: Callable[[Outcome], None]
    ) -> None:
        super().__init__(settings, shutdown, on_outcome)
        self.store = settings._store._sync_store
        self._size = settings.concurrency
        self._jobs: SimpleQueue[ClaimedJob | None] = SimpleQueue()  # None ends one thread

    @contextmanager
    def running(self) -> Iterator[None]:
        try:
            for number in range(1, self._size + 1):
                threading.Thread(target=self._run, name=f"handler {number}", daemon=True).start()
            yield
        finally:
            for _ in range(self._size):
                self._jobs.put(None)

    def submit(self, claimed: ClaimedJob) -> None:
        self._jobs.put(claimed)

    def cancel_all(self) -> None:
        """Do nothing, because Python cannot interrupt a thread."""

    def _run(self) -> None:
        while (claimed := self._jobs.get()) is not None:
            try:
                check_result(self._handlers[claimed.job.queue](claimed.job))
            except BaseException as error:  # even sys.exit() fails only the job
                self._report(claimed, error)
            else:
                self._report(claimed, None)
