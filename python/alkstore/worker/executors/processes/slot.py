"""The thread that runs jobs in one child process, and replaces the child when it has ended."""

from __future__ import annotations

import logging
import os
import select
import threading
import time
from contextlib import suppress
from math import inf

from ....errors import AlkstoreError
from ...outcomes import (
    Outcome,
    outcome_of,
    outcome_of_failure,
    outcome_of_lost_claim,
    timeout_error,
)
from ...settings import Settings
from ...shutdown import Shutdown
from ..in_process import SIGNAL_DELAY_S, released_at_shutdown
from . import logs
from .messages import Finished, Logged, Ready, Settling, StartFailed, TimedOut, encode_job
from .process import ChildProcess, Exited
from .submissions import Submission, Submissions

log = logging.getLogger("alkstore")

EXIT_TIMEOUT_S = 3.0  # how long an idle child may take to exit before it is killed
_LIFESPAN_EXIT_TIMEOUT_S = 10.0  # the same with a lifespan, unless the drain period ends earlier
_CLEANUP_TIMEOUT_S = 2.0  # for an async handler and its child, after the time limit
_PROBE_INTERVAL_S = 1.0
_MAX_DEATHS_AT_START = 3  # the worker gives up when this many children in a row die while starting
_RESTART_PAUSE_S = 1.0  # before replacing a child that has not run a job


class HandlerStack(Exception):
    """The cause of a timeout, whose message says where the handler was."""


class Slot:
    """One unit of the worker's concurrency. All waiting for a child happens in its thread."""

    def __init__(
        self, settings: Settings, shutdown: Shutdown, setup: bytes, submissions: Submissions
    ) -> None:
        self.ready = threading.Event()  # set when the first child is ready
        self.able_at = time.monotonic()  # when the slot was last known not to be stuck
        self._probe_at = 0.0
        self._settings = settings
        self._max_jobs = settings.max_jobs_per_process or inf
        self._start_timeout_s = settings.start_timeout_s or inf
        self._shutdown = shutdown
        self._setup = setup
        self._submissions = submissions
        self._current: Submission | None = None
        self._deaths_at_start = 0
        self._transient_retries = 3.0  # unlimited once a child has started
        self._interrupt, self._interrupter = os.pipe()
        os.set_blocking(self._interrupter, False)

    def run(self) -> None:
        self._submissions.register(self._wake)
        try:
            while not self._submissions.is_closed and not self._shutdown.is_requested():
                self._use_child()
        except BaseException as error:
            self._shutdown.fail(error)
        finally:
            self._release_until_closed()
            self._submissions.unregister(self._wake)
            os.close(self._interrupt)
            os.close(self._interrupter)

    def exit_deadline(self, requested_at: float) -> float:
        """Return when to kill a child that was asked to exit at `requested_at`."""
        extended = requested_at + (_LIFESPAN_EXIT_TIMEOUT_S if self._settings.lifespan else 0)
        return max(requested_at + EXIT_TIMEOUT_S, min(extended, self._shutdown.drain_deadline()))

    def _wake(self) -> None:
        with suppress(BlockingIOError):  # the thread has plenty of wake-ups pending
            os.write(self._interrupter, b"\0")

    def _release_until_closed(self) -> None:
        """Release the jobs that arrive, because no child is started during a shutdown."""
        poll = select.poll()
        poll.register(self._interrupt, select.POLLIN)
        while True:
            while submission := self._current or self._submissions.take(self._wake):
                self._finish(Outcome(submission.claimed, "release"))
            if self._submissions.is_closed:
                return
            poll.poll()
            os.read(self._interrupt, 4096)

    def _use_child(self) -> None:
        """Start a child, and run jobs in it until it ends."""
        try:
            child = ChildProcess(self._interrupt)
        except OSError as error:
            raise _start_error(str(error)) from error
        try:
            if self._start(child):
                self._submissions.set_jobs_left(self._wake, self._max_jobs)
                self.ready.set()
                jobs = self._serve(child)
                self._submissions.set_jobs_left(self._wake, 0)
                if child.exited and not jobs and not self._submissions.is_closed:
                    self._shutdown.stop.wait(_RESTART_PAUSE_S)
                self._let_exit(child)
            elif self._settings.lifespan and self._submissions.is_closed:
                self._let_exit(child)  # it may have entered the lifespan already
        finally:
            self._kill(child)

    def _start(self, child: ChildProcess) -> bool:
        """Return True when the child is ready, or False if it died or is no longer needed."""
        child.send(self._setup)
        deadline = time.monotonic() + self._start_timeout_s
        while not self._submissions.is_closed:
            if time.monotonic() >= deadline:
                log.warning(
                    "a child process did not start in %g s; replacing it", self._start_timeout_s
                )
                self._start_timeout_s *= 2  # so that an application that is only slow still starts
                break
            match self._receive(child, deadline):
                case Ready(pid):
                    child.pid, self.able_at = pid, time.monotonic()
                    self._deaths_at_start, self._transient_retries = 0, inf
                    return True
                # A replacement outlasts an outage. For a first child, the URL may just be wrong.
                case StartFailed(reason, is_transient=True) if self._transient_retries > 0:
                    self._transient_retries -= 1
                    self.able_at = time.monotonic()  # restarting the worker would not help
                    log.warning("%s; trying again", _start_error(reason.partition("\n")[0]))
                    self._shutdown.stop.wait(_RESTART_PAUSE_S)
                    break
                case StartFailed(reason):
                    raise _start_error(reason)
                case Exited() as exited:
                    self._deaths_at_start += 1
                    if (deaths := self._deaths_at_start) == _MAX_DEATHS_AT_START:
                        raise _start_error(f"{deaths} died in a row, and the last one {exited}")
                    _log_idle_death(exited)
                    break
        return False

    def _serve(self, child: ChildProcess) -> int:
        """Run jobs until the child has ended or is due to exit, and return their number."""
        jobs = 0
        while jobs < self._max_jobs and not (child.exited or self._submissions.is_closed):
            if submission := self._submissions.take(self._wake):
                self._current = submission
                outcome = self._run(child, submission)
                jobs += submission.is_started
                # This comes first, because an outcome makes the worker start its next job.
                jobs_left = 0 if child.exited else self._max_jobs - jobs
                self._submissions.set_jobs_left(self._wake, jobs_left)
                self._finish(outcome)
                is_idle = not submission.is_started and not self._must_stop(submission)
            else:
                self._receive(child, inf)
                is_idle = True
            if child.exited and is_idle:
                _log_idle_death(child.exited)
        return jobs

    def _run(self, child: ChildProcess, submission: Submission) -> Outcome:
        """Run a job. If it has to be stopped, return only after its processes are gone."""
        claimed = submission.claimed
        if self._must_stop(submission):
            return Outcome(claimed, "release")
        try:
            child.send(encode_job(claimed.job))
        except MemoryError:
            return outcome_of_failure(
                claimed, "the worker has no memory to send the payload to a child"
            )
        deadline = time.monotonic() + (submission.timeout_s or inf)
        deadline += _CLEANUP_TIMEOUT_S * submission.is_async
        is_killed, awaiting = False, ""
        while not isinstance(end := self._receive(child, deadline), Finished | Exited):
            if isinstance(end, TimedOut):
                awaiting, deadline = end.stack, time.monotonic() + _CLEANUP_TIMEOUT_S
            if submission.is_cancelled and (claimed.job._is_settling or child.has_unread(Settling)):
                submission.is_cancelled = False  # the handler itself has ended the claim
            if not child.exited and (self._must_stop(submission) or time.monotonic() >= deadline):
                if not self._must_stop(submission):
                    child.dump_stacks()
                child.kill()
                is_killed = True
        if awaiting:  # cancelling a handler does not end its threads and subprocesses
            child.request_exit()
            while not (child.exited or self._must_stop(submission)) and time.monotonic() < deadline:
                self._receive(child, deadline)
            child.kill()
        submission.is_started = child.take_receipt()
        if isinstance(end, Finished):
            return self._outcome_of_handler(submission, end)
        if not submission.is_started:
            return Outcome(claimed, "release")
        if is_killed:
            return self._outcome_of_kill(submission, awaiting + child.stacks)
        return outcome_of_failure(submission.claimed, f"the handler's process {end}")

    def _must_stop(self, submission: Submission) -> bool:
        return submission.is_cancelled or self._submissions.is_closed

    def _outcome_of_handler(self, submission: Submission, finished: Finished) -> Outcome:
        if finished.interrupted and self._shutdown.stop.wait(SIGNAL_DELAY_S):
            # The signal has probably ended one of the handler's subprocesses.
            return released_at_shutdown(submission.claimed)
        return Outcome(submission.claimed, finished.call, finished.error, finished.delay_s)

    def _outcome_of_kill(self, submission: Submission, stacks: str) -> Outcome:
        if submission.is_cancelled:
            return outcome_of_lost_claim(submission.claimed)
        if self._submissions.is_closed or submission.timeout_s is None:
            return released_at_shutdown(submission.claimed)
        error = timeout_error(submission.timeout_s)
        error.__cause__ = HandlerStack(f"\n{stacks}") if stacks else None
        return outcome_of(submission.claimed, error, self._settings.tracebacks)

    def _finish(self, outcome: Outcome) -> None:
        self._current = None
        self._submissions.finish(outcome)

    def _let_exit(self, child: ChildProcess) -> None:
        """Give an idle child time to leave the lifespan and run its exit handlers."""
        child.request_exit()
        requested_at = time.monotonic()
        while not child.exited:
            if time.monotonic() >= (deadline := self.exit_deadline(requested_at)):
                waited_s = round(deadline - requested_at, 1)
                log.warning("a child process did not exit in %g s; killing it", waited_s)
                return
            self._receive(child, deadline)

    def _kill(self, child: ChildProcess) -> None:
        child.kill()
        while not isinstance(self._receive(child, inf), Exited):  # its last log records
            pass

    def _receive(self, child: ChildProcess, deadline: float) -> object | None:
        """Receive a message, and deal with the kinds that can arrive at any time."""
        message = child.receive(min(deadline, self._probe_at))
        if (now := time.monotonic()) >= self._probe_at:
            self._probe_at = now + _PROBE_INTERVAL_S
            if child.is_responsive(has_job=self._current is not None):
                self.able_at = now
        if isinstance(message, Logged):
            with suppress(Exception):  # a faulty log filter or handler must not end the worker
                logs.emit(message)
        elif isinstance(message, Settling) and self._current:
            claimed = self._current.claimed
            if claimed.key == (message.job_id, message.attempt):
                vars(claimed.job)["_is_settling"] = True
                if message.call:
                    claimed.job._record_settled(message.call, True)
        return message


def _log_idle_death(exited: Exited) -> None:
    log.warning("an idle child process %s; replacing it", exited)


def _start_error(reason: str) -> AlkstoreError:
    return AlkstoreError(f"a child process could not start: {reason}")
