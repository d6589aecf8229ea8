"""What the executors that run handlers in the worker's own process have in common."""

from __future__ import annotations

import logging
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import NoReturn

from ...consume.claimed_job import ClaimedJob
from ..outcomes import Outcome, outcome_of, outcome_of_lost_claim
from ..settings import Caller, Settings
from ..shutdown import Shutdown
from .base import Executor

log = logging.getLogger("alkstore")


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
            log.warning("%s: the handler was cancelled at shutdown; releasing the job", claimed)
            outcome = Outcome(claimed, "release")
        else:
            outcome = outcome_of(claimed, error, self._settings.tracebacks)
        self._on_outcome(outcome)


def exit_forked_child(claimed: ClaimedJob, error: BaseException | None) -> NoReturn:
    """End a process that a handler forked, without the cleanup code that it has inherited."""
    status = 0 if error is None else 1
    if isinstance(error, SystemExit):
        status = error.code if isinstance(error.code, int) else int(bool(error.code))
    elif error is not None:
        outcome_of(claimed, error)  # logs it
    for stream in (sys.stdout, sys.stderr):
        with suppress(Exception):
            stream.flush()
    os._exit(status)
