"""Runs the task that a job names."""

from __future__ import annotations

import asyncio
import inspect
import logging
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any

from ..calls.arguments import short_repr
from ..errors import InvalidPayload
from ..job import JobHandle
from ..worker import Route
from ..worker.handlers import check_result, is_async
from ..worker.outcomes import Fail, Retry
from .middleware import TaskContext, applied
from .task import Definition

log = logging.getLogger("alkstore.tasks")

# The default backoff would use up a job's attempts in 15 seconds, long before a rolling deploy
# ends. An unknown task therefore waits longer, and longest before its last attempt.
_UNKNOWN_TASK_DELAY_S = 60
_UNKNOWN_TASK_LAST_DELAY_S = 600

_OPTIONAL_KEYS = {"args": (list, "array"), "kwargs": (dict, "object"), "metadata": (dict, "object")}

_current_job: ContextVar[JobHandle[Any]] = ContextVar("alkstore.tasks.current_job")


def current_job() -> JobHandle[Any]:
    """Return the job of the running task. In an async task, await the job's methods.

    pyright assumes a sync handle unless you write `job: AsyncJobHandle = current_job()`.

    Raises:
        RuntimeError: No task is running, for example because its function was called directly.
    """
    try:
        return _current_job.get()
    except LookupError:
        raise RuntimeError(
            "current_job() was called outside a running task: enqueue the task, and run it with a "
            "worker or alkstore.testing.drain()"
        ) from None


def route(definitions: Mapping[str, Definition], job: JobHandle[Any]) -> Route:
    """Choose the handler for a job. Raises Fail if it is malformed, and Retry if it is unknown."""
    try:
        name = task_name(job.payload)
    except InvalidPayload as error:
        log.warning("job %d in queue %r is not a task: %s", job.id, job.queue, error)
        raise Fail(str(error)) from None
    if (task := definitions.get(name)) is None:
        reason = f"unknown task {short_repr(name)}: the worker's app has no task with this name"
        log.warning("job %d in queue %r: %s", job.id, job.queue, reason)
        is_last = job.counted_attempt + 1 >= job.max_attempts
        raise Retry(reason, _UNKNOWN_TASK_LAST_DELAY_S if is_last else _UNKNOWN_TASK_DELAY_S)
    if is_async(task.function) or is_async(inspect.unwrap(task.function)):
        return Route(partial(_run_async, task), task.timeout_s)
    return Route(partial(_run, task), task.timeout_s)


def task_name(payload: Any) -> str:
    """Check the structure of a payload, and return the name of its task."""
    if not isinstance(payload, dict) or not isinstance(payload.get("task"), str):
        raise InvalidPayload(
            "invalid_payload: the payload must be a JSON object with the task's name as "
            f'"task", not {short_repr(payload)}'
        )
    for key, (kind, json_kind) in _OPTIONAL_KEYS.items():
        if payload.get(key) is not None and not isinstance(payload[key], kind):
            raise InvalidPayload(
                f'invalid_payload: "{key}" of task {short_repr(payload["task"])} must be a JSON '
                f"{json_kind}, not {short_repr(payload[key])}"
            )
    return str(payload["task"])


def _run(task: Definition, job: JobHandle[Any]) -> None:
    with _attempt(task, job):
        check_result(_bind(task, job)())


async def _run_async(task: Definition, job: JobHandle[Any]) -> None:
    with _attempt(task, job):
        call = _bind(task, job)
        # A sync decorator on a coroutine function may return the coroutine, or block to run it.
        result = call() if is_async(task.function) else await asyncio.to_thread(call)
        check_result(await result if inspect.isawaitable(result) else result)


def _bind(task: Definition, job: JobHandle[Any]) -> partial[Any]:
    try:
        args, kwargs = task.parameters.restore(job.payload_text)
    except InvalidPayload as error:
        raise Fail(str(error)) from None
    return partial(task.function, *args, **kwargs)


@contextmanager
def _attempt(task: Definition, job: JobHandle[Any]) -> Iterator[None]:
    """Set the current job, apply the middleware, and log the start and end of the block."""
    attempt = (task.name, job.id, job.counted_attempt)
    context = TaskContext(task.name, job.queue, job, dict(job.payload.get("metadata") or {}))
    log.info("task %s (job %d, attempt %d) started", *attempt)
    token, started_at = _current_job.set(job), time.monotonic()
    try:
        with applied(task.middleware, context):
            yield
    except BaseException as error:
        # The worker logs the message and the traceback, but does not know the task's name.
        level = logging.INFO if isinstance(error, Retry) else logging.WARNING
        message = "task %s (job %d, attempt %d) failed with %s after %.3f s"
        log.log(level, message, *attempt, type(error).__name__, time.monotonic() - started_at)
        raise
    else:
        duration_s = time.monotonic() - started_at
        log.info("task %s (job %d, attempt %d) succeeded in %.3f s", *attempt, duration_s)
    finally:
        _current_job.reset(token)
