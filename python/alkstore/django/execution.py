"""Finds and runs the Django task that a job names, and sends Django's signals for it."""

from __future__ import annotations

import inspect
import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import fields
from traceback import format_exception, format_exception_only
from typing import Any

from django.conf import settings
from django.utils import timezone, translation
from django.utils.module_loading import import_string

from ..calls.arguments import split_tenant
from ..job import JobHandle, Snooze, check_result
from ..runner.attempts import _current_job, attempt, log, task_name, unknown_task, wait_for_deploy
from ..runner.dead_jobs import HOOK_NAME, read_dead_job, verify_notice
from ..runner.declarations import call_signature
from . import store
from .connections import overwrite
from .framework import (
    Task,
    TaskContext,
    TaskError,
    TaskResult,
    TaskResultStatus,
    normalize_json,
    task_backends,
    task_finished,
    task_started,
)


def find_task(job: JobHandle[Any]) -> Any:
    """Return the task as enqueued. Raises Fail if malformed, and Snooze or Retry if unknown."""
    name = task_name(job)
    try:
        declared = import_string(name)
    except Exception as error:
        raise unknown_task(job, name, f"the worker cannot import it ({error})") from error
    if not issubclass(type(declared), Task):  # isinstance() would evaluate a lazy object
        raise unknown_task(job, name, "it is not declared with @task")
    queue, tenant = split_tenant(job.queue)
    enqueued = {
        "queue_name": queue,
        "tenant": tenant,
        "priority": job.priority,
        # The caller did not pass a debounce key, and it would conflict with another debounce_s.
        "serial_key": None if (job.serial_key or "").startswith("debounce=") else job.serial_key,
        "max_attempts": job.max_attempts,
    }
    if job.payload.get("backend") in list(task_backends):
        enqueued["backend"] = job.payload["backend"]
    # using() would validate the copy. A stored job must run even if its queue has left QUEUES, or
    # if it was enqueued from SQL with a priority outside Django's range.
    task = object.__new__(type(declared))
    for field in fields(task):
        object.__setattr__(
            task, field.name, enqueued.get(field.name, getattr(declared, field.name))
        )
    return task


def execute(task: Any, job: JobHandle[Any], call: Callable[..., Any]) -> None:
    """Make one attempt. `call` takes the task's arguments and runs its function to the end."""
    args, kwargs = job.payload.get("args") or [], job.payload.get("kwargs") or {}
    result, now = new_result(task, task.backend, args, kwargs), timezone.now()
    created_at = job.created_at
    overwrite(  # in place, as Django's own backends do
        result,
        id=str(job.id),
        status=TaskResultStatus.RUNNING,
        enqueued_at=created_at if settings.USE_TZ else created_at.astimezone().replace(tzinfo=None),
        started_at=now,
        last_attempted_at=now,
        # Django derives the attempt number from the length of this list.
        worker_ids=[job.worker_id] * job.counted_attempt,
    )
    context = [TaskContext(task_result=result)] if task.takes_context else []
    sender = type(task.get_backend())
    if (retry_on := getattr(task, "retry_on", None)) is not None:
        job._retry_only(retry_on)
    with attempt(job.payload["task"], job), _default_locale():
        try:
            task_started.send(sender, task_result=result)
            try:
                value = call(*context, *result.args, **result.kwargs)
            except TypeError as error:
                is_refused = _refused_arguments(task.func, [*context, *args], kwargs, error)
                if is_refused and (snooze := wait_for_deploy(job, str(error))):
                    raise snooze from None
                raise
            finally:
                if job._timeout:  # whether the task was cancelled, returned or raised
                    raise job._timeout
            check_result(value)
        except Snooze:
            raise  # the task has neither failed nor finished
        except BaseException as error:
            path = f"{type(error).__module__}.{type(error).__qualname__}"
            traceback = "".join(format_exception(error))
            result.errors.append(TaskError(exception_class_path=path, traceback=traceback))
            # Receivers read the exception from sys.exc_info(), so this belongs in the handler.
            _finish(sender, result, TaskResultStatus.FAILED)
            raise
        with suppress(Exception):  # the value is not stored, so it need not be valid JSON
            value = normalize_json(value)
        overwrite(result, _return_value=value)
        _finish(sender, result, TaskResultStatus.SUCCESSFUL)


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


def execute_hook(notice: JobHandle[Any], call: Callable[..., Any]) -> None:
    """Handle the notice of a dead job. `call` takes the dead job and runs the hook to the end."""
    with attempt(HOOK_NAME, notice), _default_locale():
        verify_notice(store, notice)
        check_result(call(read_dead_job(store, notice, _signature)))


def _signature(name: str) -> inspect.Signature | None:
    try:
        task = import_string(name)
        signature = call_signature(task.func)
        parameters = list(signature.parameters.values())
        return signature.replace(parameters=parameters[1:]) if task.takes_context else signature
    except Exception:  # the job may have died because the worker does not have its task
        return None


def new_result(
    task: Any, backend: str, args: Sequence[Any], kwargs: Mapping[str, Any]
) -> TaskResult:
    return TaskResult(
        task=task,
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


def _finish(sender: type, result: TaskResult, status: TaskResultStatus) -> None:
    """Send task_finished. A receiver that raises does not change the outcome of the attempt."""
    overwrite(result, status=status, finished_at=timezone.now())
    try:
        responses = [each for _, each in task_finished.send_robust(sender, task_result=result)]
    except Exception as error:  # Django fails to log a receiver without a name, such as a partial
        responses = [error]
    for response in responses:
        if isinstance(response, Exception):
            message = "job %s: a receiver of task_finished raised an exception"
            log.error(message, result.id, exc_info=response)


def _omit_traceback(record: logging.LogRecord) -> bool:
    """Shorten Django's message about a failed attempt, because the worker logs the traceback.

    Formatters prefer `exc_text`. Error reporters and `mail_admins` still get `exc_info`.
    """
    job, error = _current_job.get(None), record.exc_info and record.exc_info[1]
    if job and error and str(job.id) in (record.args or ()):
        record.exc_text = "".join(format_exception_only(error)).strip()
    return True


logging.getLogger("django.tasks").addFilter(_omit_traceback)
logging.getLogger("django_tasks").addFilter(_omit_traceback)


@contextmanager
def _default_locale() -> Iterator[None]:
    """Start with the default language and time zone, and restore the caller's afterward."""
    with translation.override(None), timezone.override(None):
        translation.deactivate()  # override(None) turns translation off instead
        yield
