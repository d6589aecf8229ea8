"""How the worker interrupts the handler in a child process.

The worker writes the reason to shared memory and signals the child. It never sends that child
another job, so a late signal cannot reach one.
"""

import os
import threading
from collections.abc import Callable
from mmap import mmap
from typing import Any

from ....job import JobHandle
from ...interrupted import JobInterrupted, Reason
from ...outcomes import timeout_error
from . import system
from .messages import REASON_BYTE

_REASONS: tuple[Reason | None, ...] = (None, "timeout", "cancelled", "shutdown")


def set_reason(shared: mmap, reason: Reason) -> None:
    """In the worker, record why a child is about to be interrupted."""
    shared[REASON_BYTE] = _REASONS.index(reason)


class Interruptions:
    """The child's side. It raises `JobInterrupted` at most once, and only inside `call`."""

    def __init__(self, shared: mmap) -> None:
        self.on_signal: Callable[[], object] | None = None  # must be safe in a signal handler
        self._shared, self._has_raised = shared, False
        self._running: tuple[JobHandle[Any], float | None] | None = None
        self._pid, self._main_thread = os.getpid(), threading.get_ident()

    def listen(self) -> None:
        system.handle_interruptions(self._handle_signal)

    def reason(self) -> Reason | None:
        """Return why the worker wants the job to stop, if it does."""
        return _REASONS[self._shared[REASON_BYTE]]

    def call(
        self, job: JobHandle[Any], timeout_s: float | None, function: Callable[[], object]
    ) -> object:
        """In the main thread, call a function that may be interrupted."""
        try:
            self._running = job, timeout_s
            self._raise_if_requested()
            return function()
        finally:
            self._running = None

    def shield(self, function: Callable[[bytes], None], data: bytes) -> None:
        """In any thread, call `function(data)`, and postpone an interruption until it returns."""
        if self._running is None or threading.get_ident() != self._main_thread:
            function(data)
            return
        running, self._running = self._running, None
        try:
            function(data)
        finally:
            self._running = running
        self._raise_if_requested()

    def _handle_signal(self, number: int, frame: object) -> None:
        if self.on_signal:
            self.on_signal()
        self._raise_if_requested()

    def _raise_if_requested(self) -> None:
        reason = self.reason()
        if not (reason and self._running) or self._has_raised or os.getpid() != self._pid:
            return
        job, timeout_s = self._running
        if reason == "timeout" and not job._state.is_timed:
            return
        self._has_raised, interruption = True, JobInterrupted(reason)
        error = timeout_error(timeout_s or 0) if reason == "timeout" else JobInterrupted(reason)
        error.__cause__ = interruption  # shows where a handler was that has caught it
        job._state.record_stop(reason, error, is_binding=True)
        raise interruption
