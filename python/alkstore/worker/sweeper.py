"""A worker's sweeps: at intervals, and at the start and the end of a burst."""

import threading
import time
from collections import deque
from collections.abc import Iterator

from .._calls import chunks
from .._engines.interface import Session
from .._engines.retries import Backoff
from .._engines.sqlite.errors import is_file_error
from ..errors import Busy, StoreClosed, Unavailable
from .state import Settings, Shutdown

_MAX_FAILURES = 3  # so that a sweep that always times out cannot keep a burst from running jobs


class Sweeper:
    """Sweeps a worker's queues. Errors are logged, so a role that may not sweep can run jobs."""

    def __init__(self, settings: Settings, interval_s: float) -> None:
        self._queues = list(dict.fromkeys([*settings.handlers, *settings._also_swept]))
        self._interval_s = interval_s
        self._health = settings._health
        self._log_throttled = settings.store._engine.log_throttled
        # Held during a sweep. A burst's last sweep would otherwise skip the jobs that a periodic
        # one has locked, and the worker would exit just before their parents became ready.
        self._lock = threading.Lock()
        self._due_at = 0.0
        self._unfinished: deque[tuple[str, Iterator[object]]] = deque()

    def step(self, session: Session) -> float:
        """Run a batch of the periodic sweep if it is due. Return when to call this again.

        A single batch keeps a large backlog from delaying check-ins, other queues or a shutdown.
        """
        if not self._lock.acquire(blocking=False):
            return time.monotonic() + self._interval_s
        try:
            if not self._unfinished and time.monotonic() >= self._due_at:
                self._start(session)
            if self._unfinished:
                self._run_batch(session)
            return 0.0 if self._unfinished else self._due_at
        finally:
            self._lock.release()

    def sweep_all(self, session: Session, shutdown: Shutdown) -> bool:
        """Sweep every queue in the dispatcher's thread. Return False if the database is down."""
        backoff, failures = Backoff(), 0
        with self._lock:
            self._start(session)
            while self._unfinished and not shutdown.is_requested():
                self._health.start_round()
                if error := self._run_batch(session, retries=True):
                    if (failures := failures + 1) == _MAX_FAILURES:
                        self._unfinished.clear()
                        if is_file_error(error):
                            shutdown.fail(error)
                        return not isinstance(error, Unavailable)
                    shutdown.stop.wait(backoff.next_s())
            self._unfinished.clear()
        return True

    def _start(self, session: Session) -> None:
        self._due_at = time.monotonic() + self._interval_s
        self._unfinished.clear()
        for queue in self._queues:
            self._add(session, queue)

    def _add(self, session: Session, queue: str) -> None:
        self._unfinished.append((queue, chunks.sweep(session.calls, session.execute, queue)))

    def _run_batch(self, session: Session, retries: bool = False) -> Exception | None:
        """Give the next queue a turn. With `retries`, requeue it at a transient error.

        Returns:
            That error, if the queue was requeued.
        """
        queue, sweep = self._unfinished.popleft()
        try:
            if next(sweep, None) is not None:
                self._unfinished.append((queue, sweep))
        except StoreClosed:
            raise
        except Exception as error:
            self._log_throttled(
                "queue %r: sweep failed: %s; trying again at the next interval", queue, error
            )
            if retries and isinstance(error, Busy | Unavailable):
                self._add(session, queue)
                return error
        return None
