"""Check-ins and sweeps, in a background thread so that claims never wait for them."""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from math import inf

from ..calls import batches
from ..engines.interface import Engine, Session
from ..engines.wakeup import Wakeup
from ..errors import Busy, StoreClosed, Unavailable
from .activity import QueueActivity

_INITIAL_DELAY_S = 1.0  # a worker that exits sooner checks in only if it has run jobs
_CHECK_IN_INTERVAL_S = 10.0
# After an error such as a missing privilege. Each attempt adds a line to the server's log.
_REFUSED_INTERVAL_S = 600.0
_AGGREGATE_INTERVAL_S = 1.0
_JOIN_TIMEOUT_S = 1.0  # how long a shutdown waits for the last check-in


class Maintenance:
    """A context manager that runs the maintenance thread of one worker or consume() loop.

    Args:
        session: The session that the worker claims on. The thread derives its own from it.
        handlers: The worker's concurrency, across all queues.
        activity: The counters of each queue that the worker serves.
        check_in: Whether to send check-ins.
        sweep_s: The interval between sweeps, or None for no sweeps.
    """

    def __init__(
        self,
        engine: Engine,
        session: Session,
        worker_id: str,
        handlers: int,
        activity: dict[str, QueueActivity],
        *,
        check_in: bool = True,
        sweep_s: float | None = None,
    ) -> None:
        self._log_throttled = engine.log_throttled
        self._session = session
        self._worker_id = worker_id
        self._handlers = handlers
        self._activity = activity
        if check_in:
            for counters in activity.values():
                counters.enable()
        self._sends_check_ins = check_in
        self._sweep_s = sweep_s
        self._has_checked_in = False
        self._failure_logged = False  # so that each outage is logged once
        self._wakeup = Wakeup()
        self._stopping = False
        self._thread = threading.Thread(target=self._run, name="maintenance", daemon=True)

    def __enter__(self) -> Maintenance:
        self._thread.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._stopping = True
        self._wakeup.notify()
        # The garbage collector may close a consume() generator in the maintenance thread itself,
        # and a thread cannot join itself.
        with suppress(RuntimeError):
            self._thread.join(_JOIN_TIMEOUT_S)

    def _run(self) -> None:
        first_at = time.monotonic() + _INITIAL_DELAY_S
        check_in_at = first_at if self._sends_check_ins else inf
        sweep_at = inf if self._sweep_s is None else first_at
        sweeps: deque[Iterator[object]] = deque()
        with suppress(StoreClosed), self._session.for_other_thread() as session:
            while not self._stopping:
                now = time.monotonic()
                if now >= check_in_at:
                    check_in_at = now + self._check_in(session)
                if self._sweep_s is not None and now >= sweep_at and not sweeps:
                    sweep_at = now + self._sweep_s
                    sweeps.extend(self._sweep(session, queue) for queue in self._activity)
                if sweeps:
                    # One batch at a time, so that a large backlog does not delay check-ins, the
                    # sweeps of other queues or a shutdown.
                    sweep = sweeps.popleft()
                    if next(sweep, None) is not None:
                        sweeps.append(sweep)
                else:
                    wake_at = min(check_in_at, sweep_at, now + _AGGREGATE_INTERVAL_S)
                    self._wakeup.wait(wake_at - time.monotonic())
                self._aggregate()
            if self._sends_check_ins:
                self._check_out(session)

    def _aggregate(self) -> None:
        for counters in self._activity.values():
            counters.aggregate()

    def _check_in(self, session: Session) -> float:
        """Check in for each queue, and return the seconds until the next check-in.

        Counts that could not be sent are kept, and included in the next check-in.
        """
        for queue, counters in list(self._activity.items()):
            report = counters.check_in(self._worker_id, queue, self._handlers)
            try:
                session.execute(session.calls.check_in(report))
            except StoreClosed:
                raise
            except Exception as error:
                # Try this queue last next time, so that it cannot block the others.
                self._activity[queue] = self._activity.pop(queue)
                self._failure_logged = self._failure_logged or self._log_throttled(
                    "queue %r: check-in failed: %s; jobs are not affected", queue, error
                )
                is_transient = isinstance(error, Busy | Unavailable)
                return _CHECK_IN_INTERVAL_S if is_transient else _REFUSED_INTERVAL_S
            counters.clear()
            self._has_checked_in = True
        self._failure_logged = False
        return _CHECK_IN_INTERVAL_S

    def _check_out(self, session: Session) -> None:
        """Send the remaining counts, and remove the worker from the `workers` view."""
        self._aggregate()
        if self._has_checked_in or any(counters.calls for counters in self._activity.values()):
            self._check_in(session)
        if self._has_checked_in:
            with suppress(Exception):  # the view drops a worker that stops checking in
                session.execute(session.calls.boolean("check_out", worker_id=self._worker_id))

    def _sweep(self, session: Session, queue: str) -> Iterator[object]:
        """Sweep the queue, yielding after each batch."""
        try:
            yield from batches.sweep(session.calls, session.execute, queue)
        except StoreClosed:
            raise
        except Exception as error:
            self._log_throttled(
                "queue %r: sweep failed: %s; trying again at the next interval", queue, error
            )
