"""Runs the task that a job names."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import Any

from ..errors import InvalidPayload
from ..job import JobHandle
from ..runner.attempts import attempt, task_name, unknown_task
from ..worker import Route
from ..worker.handlers import check_result, is_async
from ..worker.outcomes import Fail
from .middleware import TaskContext, applied
from .task import Definition

_NO_MIDDLEWARE = nullcontext()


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
    with attempt(task.name, job), _middleware(task, job):
        check_result(_bind(task, job)())


async def _run_async(task: Definition, is_coroutine: bool, job: JobHandle[Any]) -> None:
    with attempt(task.name, job), _middleware(task, job):
        call = _bind(task, job)
        # A sync decorator on a coroutine function may return the coroutine, or block to run it.
        result = call() if is_coroutine else await asyncio.to_thread(call)
        check_result(await result if inspect.isawaitable(result) else result)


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
