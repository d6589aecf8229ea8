"""Runs the task that a job names."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext
from contextvars import ContextVar
from functools import partial
from typing import Any

from ..errors import InvalidPayload
from ..job import JobHandle
from ..runner.attempts import logged_attempt, task_name, unknown_task
from ..worker import Route
from ..worker.handlers import check_result, is_async
from ..worker.outcomes import Fail
from .middleware import TaskContext, applied
from .task import Definition

_current_job: ContextVar[JobHandle[Any]] = ContextVar("alkstore.tasks.current_job")
_NO_MIDDLEWARE = nullcontext()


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


def route(routes: Mapping[str, Route], job: JobHandle[Any]) -> Route:
    """Choose the handler for a job. Raises Fail if it is malformed, and Retry if it is unknown."""
    name = task_name(job)
    if (found := routes.get(name)) is None:
        raise unknown_task(job, name, "the worker's app has no task with this name")
    return found


def route_of(task: Definition) -> Route:
    """Return the handler and time limit for the jobs of a task."""
    is_coroutine = is_async(task.function)
    if is_coroutine or is_async(inspect.unwrap(task.function)):
        return Route(partial(_run_async, task, is_coroutine), task.timeout_s)
    return Route(partial(_run, task), task.timeout_s)


def _run(task: Definition, job: JobHandle[Any]) -> None:
    token = _current_job.set(job)
    try:
        with logged_attempt(task.name, job), _middleware(task, job):
            check_result(_bind(task, job)())
    finally:
        _current_job.reset(token)


async def _run_async(task: Definition, is_coroutine: bool, job: JobHandle[Any]) -> None:
    token = _current_job.set(job)
    try:
        with logged_attempt(task.name, job), _middleware(task, job):
            call = _bind(task, job)
            # A sync decorator on a coroutine function may return the coroutine, or block to run it.
            result = call() if is_coroutine else await asyncio.to_thread(call)
            check_result(await result if inspect.isawaitable(result) else result)
    finally:
        _current_job.reset(token)


def _bind(task: Definition, job: JobHandle[Any]) -> partial[Any]:
    payload = None if task.middleware else job.payload  # middleware may have changed it
    try:
        args, kwargs = task.parameters.restore(job.payload_text, payload)
    except InvalidPayload as error:
        raise Fail(str(error)) from None
    return partial(task.function, *args, **kwargs)


def _middleware(task: Definition, job: JobHandle[Any]) -> AbstractContextManager[None]:
    if not task.middleware:
        return _NO_MIDDLEWARE
    context = TaskContext(task.name, job.queue, job, dict(job.payload.get("metadata") or {}))
    return applied(task.middleware, context)
