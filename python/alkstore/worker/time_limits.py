"""What a worker does about handlers that outlast their time limit and cannot be interrupted."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable
from traceback import walk_stack
from types import FrameType, TracebackType
from typing import NamedTuple

from ..consume.claimed_job import ClaimedJob
from ..errors import WorkerStalled
from .completer import Completer
from .executors import Executor
from .handlers import Route
from .in_flight import InFlight
from .outcomes import outcome_of, outcome_without_lifespan, record_kill, timeout_error
from .state import Settings, Shutdown, spare_threads

log = logging.getLogger("alkstore")

_GRACE_S = 1.0  # how long a handler may clean up after its time limit
# Only a restart ends a hung handler. The worker exits when timed-out handlers have blocked all of
# its capacity or its event loop, or any part of its capacity or a serial_key, for this long.
_ALL_BLOCKED_S = 30.0
_ANY_BLOCKED_S = 300.0


class _Limit(NamedTuple):
    timeout_s: float
    overdue_at: float
    executor: Executor
    route: Route


class TimeLimits:
    """Retries the jobs of overdue handlers, replaces their threads, and detects a stall.

    A job with a `serial_key` is not retried while its handler runs, because the next job of that
    key could then overlap it. The worker keeps its claim and uses the handler's own outcome.
    """

    def __init__(
        self, settings: Settings, shutdown: Shutdown, in_flight: InFlight, completer: Completer
    ) -> None:
        self._concurrency = settings.concurrency
        self._tracebacks = settings.tracebacks
        self._lifespan = shutdown.lifespan
        self._in_flight = in_flight
        self._completer = completer
        self._limits: dict[ClaimedJob, _Limit] = {}  # any thread adds and removes entries
        self._overdue: dict[ClaimedJob, _Limit] = {}  # used only by the dispatcher, oldest first
        self._is_held_up = False  # a job would be overdue if its loop had not been blocked

    def started(self, claimed: ClaimedJob, route: Route, executor: Executor) -> None:
        assert route.timeout_s is not None
        overdue_at = time.monotonic() + route.timeout_s + _GRACE_S
        self._limits[claimed] = _Limit(route.timeout_s, overdue_at, executor, route)

    def finished(self, claimed: ClaimedJob) -> None:
        self._limits.pop(claimed, None)

    def is_overdue(self, claimed: ClaimedJob) -> bool:
        return claimed in self._overdue

    def enforce(self, on_capacity: Callable[[], None]) -> None:
        """Deal with overdue handlers. Call `on_capacity` if another job can start as a result."""
        if not self._limits and not self._overdue:
            return
        now, limits = time.monotonic(), self._limits.copy()
        self._overdue = {c: limit for c, limit in self._overdue.items() if c in limits}
        self._is_held_up = False
        for claimed, limit in limits.items():
            is_late = limit.overdue_at <= now and claimed not in self._overdue
            if is_late and claimed.job._state.is_timed:
                if limit.executor.run_s(claimed) < limit.timeout_s + _GRACE_S:
                    self._is_held_up = True
                else:
                    self._overdue[claimed] = limit._replace(overdue_at=now)
                    self._time_out(claimed, limit)
        for claimed, limit in self._overdue.items():
            if self._in_flight.holds_slot(claimed) and self._replace(claimed, limit.executor):
                on_capacity()

    def stall(self) -> WorkerStalled | None:
        """Return the error with which the worker must exit, if there is one."""
        if not self._overdue and not self._is_held_up:
            return None
        now = time.monotonic()
        for claimed, limit in self._limits.copy().items():
            if limit.executor.is_blocked(claimed):
                overdue = self._overdue.get(claimed)
                if overdue and now >= overdue.overdue_at + _ALL_BLOCKED_S:
                    return _stalled(claimed, "it blocks the event loop")
                if now >= limit.overdue_at + _ANY_BLOCKED_S:
                    return _stalled(claimed, "the event loop is blocked")
        late_s = {claimed: now - limit.overdue_at for claimed, limit in self._overdue.items()}
        in_slots = [claimed for claimed in late_s if self._in_flight.holds_slot(claimed)]
        if sum(late_s[claimed] >= _ALL_BLOCKED_S for claimed in in_slots) >= self._concurrency:
            return _stalled(in_slots[0], "no other job can start")
        for claimed in late_s:
            if late_s[claimed] >= _ANY_BLOCKED_S:
                if claimed in in_slots:
                    return _stalled(claimed, "the worker cannot use its capacity for other jobs")
                if claimed.job.serial_key is not None and not claimed.lost:
                    return _stalled(claimed, f"it blocks serial_key {claimed.job.serial_key!r}")
        return None

    def _time_out(self, claimed: ClaimedJob, limit: _Limit) -> None:
        stack = _traceback(limit.executor.frame(claimed))
        error = timeout_error(limit.timeout_s).with_traceback(stack)
        if claimed.job.serial_key is not None:
            log.warning(
                "%s: the handler took longer than %g s; its serial_key is blocked until it returns",
                claimed,
                limit.timeout_s,
                exc_info=error if stack else None,
            )
        elif self._in_flight.abandon([claimed]):
            limit.executor.abandon(claimed)
            claimed.returned_at = time.monotonic()
            # Not `error`, whose traceback the handler's thread would change by raising it.
            state = claimed.job._state
            state.timeout = state.timeout or timeout_error(limit.timeout_s)
            record_kill(limit.route, claimed, error)
            if self._lifespan.has_ended_early():
                self._completer.add(outcome_without_lifespan(claimed, error))
            else:
                self._completer.add(outcome_of(claimed, error, self._tracebacks))

    def _replace(self, claimed: ClaimedJob, executor: Executor) -> bool:
        spares = self._in_flight.detached() + 1
        return (
            spares <= spare_threads(self._concurrency)
            and executor.reserve_spares(spares)
            and self._in_flight.detach(claimed)
        )


def _traceback(innermost: FrameType | None) -> TracebackType | None:
    traceback = None
    for frame, line in walk_stack(innermost) if innermost else ():
        traceback = TracebackType(traceback, frame, frame.f_lasti, line or 0)
    return traceback


def _stalled(claimed: ClaimedJob, consequence: str) -> WorkerStalled:
    return WorkerStalled(
        f"the handler of {claimed} is still running long after its time limit, and {consequence}: "
        "restart the process, and use processes to run handlers that can hang"
    )
