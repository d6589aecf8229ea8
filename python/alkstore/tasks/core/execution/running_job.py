"""The running job, the structure of its payload, and waiting for a deploy that can run it."""

import logging
import mmap
import os
from contextvars import ContextVar
from typing import Any

from ...._calls.arguments import short_repr
from ...._calls.reserved import ARGS_KEY, KWARGS_KEY, METADATA_KEY, TASK_KEY
from ....errors import InvalidPayload
from ....handlers import Decline, Retry, Snooze
from ....job import JobHandle

log = logging.getLogger("alkstore.tasks")

_scope: ContextVar[JobScope] = ContextVar("alkstore.tasks.current_job")

# A job that another version of the application may accept is declined until it is this old. The
# delay grows with its age, so that workers do not spin on the jobs of a version that has gone.
_DEPLOY_S = 3600
_MIN_RELEASES = 10  # for a job that is already older at its first claim, as after a delay
_MIN_DEPLOY_DELAY_S, _MAX_DEPLOY_DELAY_S = 5, 60
_MAX_CROWDED_DELAY_S = 600
# After that, attempts count. The default backoff would use them up in 15 seconds,
# so an unknown task waits longer, and longest before its last attempt.
_UNKNOWN_TASK_DELAY_S = 60
_UNKNOWN_TASK_LAST_DELAY_S = 600

_OPTIONAL_KEYS = (
    (ARGS_KEY, list, "array"),
    (KWARGS_KEY, dict, "object"),
    (METADATA_KEY, dict, "object"),
)


class JobScope:
    """Makes a job the current one until `close()`.

    An asyncio task, a thread or a forked process keeps its copy of the context after that, and may
    then work for other jobs. They see the close through this object or, after a fork, through a
    byte of shared memory.
    """

    _is_closed = False
    _closed_flag: mmap.mmap | None = None  # created at the first fork, because few tasks need it

    def __init__(self, job: JobHandle[Any]) -> None:
        self.job = job
        self._pid = os.getpid()
        self._token = _scope.set(self)

    def close(self) -> None:
        self._is_closed = True  # first, for a process that another thread is forking now
        if self._closed_flag is not None and self._pid == os.getpid():
            self._closed_flag[0] = 1
        _scope.reset(self._token)

    def is_closed(self) -> bool:
        return self._is_closed or (self._closed_flag is not None and self._closed_flag[0] == 1)

    @staticmethod
    def before_fork() -> None:
        if (scope := _scope.get(None)) and scope._closed_flag is None:
            # Threads that fork at the same time must get the same flag.
            vars(scope).setdefault("_closed_flag", mmap.mmap(-1, 1))


if hasattr(os, "register_at_fork"):  # Windows has no fork
    os.register_at_fork(before=JobScope.before_fork)


def current_job() -> JobHandle[Any]:
    """Return the job of the running task. In an async task, await the job's methods.

    To have a type checker find a missing `await`, write `job: AsyncJobHandle = current_job()`.

    Raises:
        RuntimeError: No task is running, for example because its function was called directly.
            A thread that a task starts does not inherit the job, so pass it to the thread.
    """
    try:
        return _scope.get().job
    except LookupError:
        raise RuntimeError(
            "current_job() was called outside a running task: run the task with a worker or "
            "alkstore.testing.drain(), and pass the job to any thread that it starts"
        ) from None


def running_job() -> JobHandle[Any] | None:
    """Return the job of the running task or hook, if there is one."""
    return scope.job if (scope := _scope.get(None)) else None


def unfinished_job() -> JobHandle[Any] | None:
    """Like `running_job`, but None if its attempt has ended."""
    scope = _scope.get(None)
    return scope.job if scope and not scope.is_closed() else None


def name_in(payload: Any) -> str:
    """Check the structure of a payload, and return the name of its task."""
    if not isinstance(payload, dict) or not isinstance(name := payload.get(TASK_KEY), str):
        found = "an object without one" if isinstance(payload, dict) else type(payload).__name__
        raise InvalidPayload(
            "invalid_payload: the payload must be a JSON object with the task's name as "
            f'"task", not {found}'
        )
    for key, kind, json_kind in _OPTIONAL_KEYS:
        if key in payload and not isinstance(value := payload[key], kind) and value is not None:
            raise InvalidPayload(
                f'invalid_payload: "{key}" of task {short_repr(name)} must be a JSON '
                f"{json_kind}, not {type(value).__name__}"
            )
    return name


def unknown_task(job: JobHandle[Any], name: str, explanation: str) -> Snooze | Retry:
    """Log that this worker does not have a task, and return the exception to raise."""
    return missing_handler(job, f"unknown task {short_repr(name)}: {explanation}")


def missing_handler(job: JobHandle[Any], reason: str) -> Snooze | Retry:
    """Log that this worker has no function for a job, and return the exception to raise."""
    if snooze := wait_for_deploy(job, reason):
        return snooze
    log.warning("job %d in queue %r: %s", job.id, job.queue, reason)
    # Doctor goes on reporting an error that continues a decline's reason.
    if not job._state.has_no_worker:
        reason += "; no other version has run the job"
    is_last = job.counted_attempt + 1 >= job.max_attempts
    return Retry(reason, _UNKNOWN_TASK_LAST_DELAY_S if is_last else _UNKNOWN_TASK_DELAY_S)


def wait_for_deploy(job: JobHandle[Any], reason: str) -> Snooze | None:
    """Return the exception that leaves a job to another version, or None if it must fail now.

    `reason` appears in the job's status and in `doctor`. It names the task, and quotes no argument.
    """
    age_s = abs(int((job.claimed_at - job.created_at).total_seconds()))  # the clock may go back
    has_waited = age_s >= _DEPLOY_S and job.attempt - job.counted_attempt >= _MIN_RELEASES
    if has_waited or job._state.has_no_worker:
        return None
    message = "job %d in queue %r: %s; it waits for another version of the application"
    log.warning(message, job.id, job.queue, reason)
    delay_s = min(max(age_s // 4, _MIN_DEPLOY_DELAY_S), _MAX_DEPLOY_DELAY_S)
    if delay_s == _MAX_DEPLOY_DELAY_S and job.attempt > job.counted_attempt:
        # If declining all such jobs takes longer than their delay, they are claimed late. Without a
        # longer delay, jobs of a lower priority would never run, and a burst worker would not exit.
        late_s = max(int((job.claimed_at - job.run_at).total_seconds()), 0)
        delay_s = min(delay_s + 2 * late_s, _MAX_CROWDED_DELAY_S)
    return Decline(delay_s, reason)
