"""Finds and runs the Django task that a job names, and sends Django's signals for it."""

from __future__ import annotations

import logging
from asyncio import CancelledError
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import fields
from datetime import datetime
from functools import partial
from threading import Lock
from traceback import format_exception
from typing import Any, TypeVar, cast

from django.conf import settings
from django.utils import timezone, translation

from ..calls.arguments import split_tenant
from ..calls.reserved import ARGS_KEY, BACKEND_KEY, DEBOUNCE_PREFIX, KWARGS_KEY, TASK_KEY
from ..job import Fail, JobHandle, JobRecord, Retry, Snooze
from ..taskcore.declarations import call_signature
from ..taskcore.execution.attempts import unknown_task, wait_for_deploy
from ..taskcore.execution.results import AttemptResult
from ..taskcore.execution.steps import Steps
from .connections import overwrite
from .declarations import declared_middleware, declared_task
from .framework import (
    TaskContext,
    TaskError,
    TaskResult,
    TaskResultStatus,
    is_task,
    normalize_json,
    task_backends,
)
from .job_store import join_transactions
from .lifespans import using_lifespan_loop
from .middleware import run_inside
from .return_values import ReturnValue
from .signals import send_finished, send_started

T = TypeVar("T")

_reporting = Lock()


def find_task(job: JobHandle[Any]) -> Any:
    """Return the task as enqueued. Raises Snooze or Retry if unknown."""
    name = job.payload[TASK_KEY]
    try:
        declared = declared_task(name)
    except Exception as error:
        raise unknown_task(job, name, f"the worker cannot import it ({error})") from error
    if not is_task(declared):
        raise unknown_task(job, name, "it is not declared with @task")
    return enqueued_task(declared, job)


def enqueued_task(declared: Any, job: JobHandle[Any] | JobRecord) -> Any:
    """Return a copy of a task with the options of its job."""
    queue, tenant = split_tenant(job.queue)
    is_debounced = (job.serial_key or "").startswith(DEBOUNCE_PREFIX)
    enqueued = {
        "queue_name": queue,
        "tenant": tenant,
        "priority": job.priority,
        # The caller did not pass a debounce key, and it would conflict with another debounce_s.
        "serial_key": None if is_debounced else job.serial_key,
        "max_attempts": job.max_attempts,
    }
    if job.payload.get(BACKEND_KEY) in list(task_backends):
        enqueued["backend"] = job.payload[BACKEND_KEY]
    known = ("tenant", "serial_key") if enqueued["serial_key"] else ("tenant",)
    # using() would validate the copy. A stored job must run even if its queue has left QUEUES, or
    # if it was enqueued from SQL with a priority outside Django's range.
    return copy_task(declared, **enqueued, _known=known)


def copy_task(task: T, **changes: Any) -> T:
    """Return a copy without validating it. Fields that its class does not have are ignored."""
    copy: T = object.__new__(type(task))
    for field in fields(cast(Any, task)):
        object.__setattr__(copy, field.name, changes.get(field.name, getattr(task, field.name)))
    return copy


def execute(task: Any, job: JobHandle[Any], function: Callable[..., Any]) -> None:
    """Make one attempt. `function` takes the task's arguments and runs it to the end."""
    join_transactions(job)
    with default_locale(), using_lifespan_loop():
        _DjangoSteps(task, job, function).run(job)


class _DjangoSteps(Steps):
    """Adds Django's signals to one attempt, and keeps sync middleware in the task's thread."""

    def __init__(self, task: Any, job: JobHandle[Any], function: Callable[..., Any]) -> None:
        self._result = running_result(task, job, timezone.now())
        if job._is_in_test:
            job._state.task_result = self._result
        super().__init__(
            getattr(task, "stored_name", None) or job.payload[TASK_KEY],
            partial(_call, task, function, self._result),
            declared_middleware(),
            getattr(task, "retry_on", None),
            partial(ReturnValue, task),
            on_start=partial(send_started, type(task.get_backend()), self._result),
        )

    def _call_in_middleware(self, job: JobHandle[Any], result: AttemptResult | None) -> None:
        run_inside(self.middleware, self._context(job), partial(self._call, job, result))

    def _report(self, job: JobHandle[Any], error: BaseException | None, started_at: float) -> None:
        if not isinstance(error, Snooze):  # then the task has neither failed nor finished
            finish_attempt(job, self._result, error)
        super()._report(job, error, started_at)


def _call(task: Any, function: Callable[..., Any], result: TaskResult, job: JobHandle[Any]) -> Any:
    args = [TaskContext(task_result=result)] if task.takes_context else []
    args += result.args
    try:
        value = function(*args, **result.kwargs)
    except TypeError as error:
        is_refused = _refused_arguments(task.func, args, result.kwargs, error)
        if is_refused and (snooze := wait_for_deploy(job, str(error))):
            raise snooze from None
        raise
    overwrite(result, _return_value=value)
    return value


def running_result(
    task: Any, job: JobHandle[Any] | JobRecord, started_at: datetime | None = None
) -> TaskResult:
    """Describe the job's latest attempt, which by default started with its claim."""
    args, kwargs = job.payload.get(ARGS_KEY) or [], job.payload.get(KWARGS_KEY) or {}
    result = new_result(task, task.backend, args, kwargs)
    started_at = started_at or django_time(job.claimed_at)
    attempts = job.attempts - job.released if isinstance(job, JobRecord) else job.counted_attempt
    overwrite(  # in place, as Django's own backends do
        result,
        id=str(job.id),
        status=TaskResultStatus.RUNNING,
        enqueued_at=django_time(job.created_at),
        started_at=started_at,
        last_attempted_at=started_at,
        # Django derives the attempt number from the length of this list.
        worker_ids=[job.worker_id or ""] * attempts,
    )
    return result


def django_time(time: datetime | None) -> datetime | None:
    return time if time is None or settings.USE_TZ else time.astimezone().replace(tzinfo=None)


def _refused_arguments(
    function: Callable[..., Any], args: list[Any], kwargs: dict[str, Any], error: TypeError
) -> bool:
    """True if the call failed before the function's body ran.

    The signature alone cannot tell, because a decorator may add or remove arguments.
    """
    try:
        call_signature(function).bind(*args, **kwargs)
    except TypeError:
        return f"{function.__name__}() " in str(error)
    return False


def new_result(
    task: Any, backend: str, args: Sequence[Any], kwargs: Mapping[str, Any]
) -> TaskResult:
    return TaskResult(
        task=task._for_result() if hasattr(task, "_for_result") else task,
        id="",
        status=TaskResultStatus.READY,
        enqueued_at=None,
        started_at=None,
        finished_at=None,
        last_attempted_at=None,
        args=args,
        kwargs=kwargs,
        backend=backend,
        errors=[],
        worker_ids=[],
    )


def finish_attempt(job: JobHandle[Any], result: TaskResult, error: BaseException | None) -> None:
    """Send task_finished once, although an overdue thread and the worker both report its end."""
    with _reporting:
        if job._state.is_reported:
            return
        job._state.is_reported = True
    if error is None:
        with suppress(Exception):  # receivers also get a value that is not valid JSON
            overwrite(result, _return_value=normalize_json(result._return_value))
        overwrite(result, status=TaskResultStatus.SUCCESSFUL, finished_at=timezone.now())
        send_finished(type(result.task.get_backend()), result)
    else:
        finish_failed(result, error, logging.INFO if _is_deliberate(job, error) else logging.ERROR)


def _is_deliberate(job: JobHandle[Any], error: BaseException) -> bool:
    """True for a retry through `Retry` or `retry_on`, a cancellation and a shutdown."""
    from ..worker.interrupted import JobInterrupted  # producers do not load the worker

    retried: tuple[type[BaseException], ...] = (Retry, *(job._state.retry_on or ()))
    if isinstance(error, retried) and not isinstance(error, Fail) and job._state.timeout is None:
        return job.counted_attempt < job.max_attempts
    is_cancelled = isinstance(error, CancelledError) and job._state.is_cancelled
    return is_cancelled or isinstance(error, JobInterrupted)


def finish_failed(
    result: TaskResult, error: BaseException, level: int, at: datetime | None = None
) -> None:
    """Send task_finished for a failure, which Django logs at this level."""
    path, traceback = f"{type(error).__module__}.{type(error).__qualname__}", error.__traceback__
    text = "".join(format_exception(error))
    result.errors.append(TaskError(exception_class_path=path, traceback=text))
    finished_at = django_time(at) or timezone.now()
    overwrite(result, status=TaskResultStatus.FAILED, finished_at=finished_at)
    try:
        raise error
    except BaseException:  # receivers read the exception from sys.exc_info()
        error.with_traceback(traceback or error.__traceback__)
        send_finished(type(result.task.get_backend()), result, level)


@contextmanager
def default_locale() -> Iterator[None]:
    """Start with the default language and time zone, and restore the caller's afterward."""
    with translation.override(None), timezone.override(None):
        translation.deactivate()  # override(None) turns translation off instead
        yield
