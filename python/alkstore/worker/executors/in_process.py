"""What the executors that run handlers in the worker's own process have in common."""

from __future__ import annotations

import logging
import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import NoReturn

from ...consume.claimed_job import ClaimedJob
from ..outcomes import Fail, Outcome, Retry, Snooze, outcome_of, outcome_of_lost_claim
from ..settings import Caller, Settings
from ..shutdown import Shutdown
from .base import Executor

log = logging.getLogger("alkstore")

SIGNAL_DELAY_S = 1.0  # how much later than its descendants the worker may notice a signal
# The return codes after SIGHUP, SIGINT and SIGTERM, directly and as a shell reports them.
_SIGNAL_CODES = (-1, -2, -15, 129, 130, 143)


class InProcessExecutor(Executor):
    """Converts a handler's return or exception to an outcome."""

    def __init__(
        self,
        settings: Settings,
        shutdown: Shutdown,
        caller: Caller,
        on_outcome: Callable[[Outcome], None],
    ) -> None:
        self._settings = settings
        self._context = caller.context
        self._shutdown = shutdown
        self._on_outcome = on_outcome
        self._pid = os.getpid()

    def _report(
        self, claimed: ClaimedJob, error: BaseException | None, cancelled: bool = False
    ) -> None:
        """Report that a handler returned, or raised `error`.

        If the handler forked, its child returns here too. The job belongs to the parent, so the
        child exits instead of reporting.
        """
        if os.getpid() != self._pid:
            exit_forked_child(claimed, error)
        if error is None:
            outcome = Outcome(claimed, "ack")
        elif cancelled and claimed.lost:
            outcome = outcome_of_lost_claim(claimed)
        elif cancelled and self._shutdown.is_requested():
            outcome = released_at_shutdown(claimed)
        elif is_from_signal(error) and self._start_waiting_for_signal(claimed, error):
            return
        else:
            outcome = outcome_of(claimed, error, self._settings.tracebacks)
        self._on_outcome(outcome)

    def _start_waiting_for_signal(self, claimed: ClaimedJob, error: BaseException) -> bool:
        """Release the job if the worker gets the signal too. Waiting must not block a loop."""

        def report() -> None:
            if self._shutdown.is_requested() or self._shutdown.stop.wait(SIGNAL_DELAY_S):
                self._on_outcome(released_at_shutdown(claimed))
            else:
                self._on_outcome(outcome_of(claimed, error, self._settings.tracebacks))

        with suppress(RuntimeError):  # the system refused another thread
            threading.Thread(target=report, name="signal", daemon=True).start()
            return True
        return False


def is_from_signal(error: BaseException) -> bool:
    """True if an error or its cause says, like CalledProcessError, that a stop ended a command."""
    errors = [error]
    with suppress(BaseException):  # an exception's attributes can run its own code
        for each in errors:
            if getattr(each, "returncode", None) in _SIGNAL_CODES:
                return not isinstance(error, Snooze)
            causes = [each.__cause__, None if isinstance(each, Fail | Retry) else each.__context__]
            causes += each.exceptions if isinstance(each, BaseExceptionGroup) else ()
            errors += [cause for cause in causes if cause is not None and cause not in errors]
    return False


def released_at_shutdown(claimed: ClaimedJob) -> Outcome:
    log.warning("%s: the handler was cancelled at shutdown; releasing the job", claimed)
    return Outcome(claimed, "release")


def exit_forked_child(claimed: ClaimedJob, error: BaseException | None) -> NoReturn:
    """End a process that a handler forked, without the cleanup code that it has inherited."""
    status = 0 if error is None else 1
    if isinstance(error, SystemExit):
        status = error.code if isinstance(error.code, int) else int(bool(error.code))
    elif error is not None:
        outcome_of(claimed, error, settles=False)  # logs it
    for stream in (sys.stdout, sys.stderr):
        with suppress(Exception):
            stream.flush()
    os._exit(status)
