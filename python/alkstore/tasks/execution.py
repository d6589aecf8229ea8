"""Runs the task that a job names."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Mapping
from contextlib import nullcontext
from functools import partial
from typing import Any, TypeAlias

from ..errors import InvalidPayload
from ..job import Fail, JobHandle, check_result, is_async
from ..taskcore.deploy.settings import QueueSettings
from ..taskcore.execution.attempts import (
    attempt,
    attempt_context,
    call_timeout_s,
    raise_if_stopped,
    task_name,
    unknown_task,
    wait_for_deploy,
)
from ..taskcore.execution.dead_jobs import (
    HOOK_NAME,
    FindSignature,
    hook_function,
    is_notice,
    read_dead_job,
    verify_notice,
)
from ..taskcore.execution.middleware import applied, applied_async, is_async_middleware
from ..taskcore.execution.results import AttemptResult, restoring_children
from ..taskcore.execution.threads import call_sync
from ..taskcore.schedules.periodic import is_timer_job, run_timer_job
from ..worker import Route
from ..worker.executors.coroutines import in_task_thread
from .arguments import WrongType
from .orm import check_django_connections
from .task import Definition

_AsyncCall: TypeAlias = Callable[[Callable[[], Any], JobHandle[Any]], Awaitable[Any]]

_NO_MIDDLEWARE = nullcontext()


def route(
    tasks: Mapping[str, Definition],
    cache: dict[str, Route],
    settings: QueueSettings,
    job: JobHandle[Any],
) -> Route:
    """Choose the handler for a job. Raises Fail if malformed, and Snooze or Retry if unknown."""
    check_django_connections()
    if is_timer_job(job):
        return Route(run_timer_job)._named("(timer)")
    if is_notice(job):
        hook = hook_function(settings.hook, job)
        return _hook_route(hook, partial(_signature, tasks))._named("(on_dead)")
    name = task_name(job)
    if (found := cache.get(name)) is None:
        if name not in tasks:
            raise unknown_task(job, name, "the worker's app has no task with this name")
        found = cache[name] = _route_of(tasks[name], tasks)._named(tasks[name].name)
    return found._with_timeout(timeout_s) if (timeout_s := call_timeout_s(job)) else found


def _route_of(task: Definition, tasks: Mapping[str, Definition]) -> Route:
    """Return the handler and time limit for the jobs of a task."""
    codecs = {name: each.result for name, each in tasks.items() if each.result}
    restoring = partial(restoring_children, codecs) if codecs else None
    call: _AsyncCall
    if is_async(task.function):
        call = _await
    elif is_async(inspect.unwrap(task.function)):
        call = _call_decorated
    elif any(map(is_async_middleware, task.middleware)):
        call = call_sync
    else:
        return Route(partial(_run, task, restoring), task.timeout_s)
    return Route(partial(_run_async, task, restoring, call), task.timeout_s)


def _hook_route(hook: Callable[..., Any], find: FindSignature) -> Route:
    """Return the handler for a notice of a dead job. Middleware applies only to tasks."""

    def run(notice: JobHandle[Any]) -> None:
        with attempt(HOOK_NAME, notice):
            verify_notice(notice._store, notice)
            check_result(hook(read_dead_job(notice._store, notice, find)))

    async def run_async(notice: JobHandle[Any]) -> None:
        call = _await if is_async(hook) else _call_decorated
        with attempt(HOOK_NAME, notice):
            await verify_notice(notice._store, notice)
            dead = await read_dead_job(notice._store, notice, find)
            check_result(await call(partial(hook, dead), notice))

    return Route(run_async if is_async(hook) or is_async(inspect.unwrap(hook)) else run)


def _signature(tasks: Mapping[str, Definition], name: str) -> inspect.Signature | None:
    return tasks[name].parameters.signature if name in tasks else None


def _run(task: Definition, restoring: object, job: JobHandle[Any]) -> None:
    if restoring:
        job.__dict__["_restoring"] = restoring
    kept = task.result and AttemptResult(job, task.name, task.result)
    with (
        attempt(task.name, job, task.retry_on),
        applied(task.middleware, attempt_context(task.name, job))
        if task.middleware
        else _NO_MIDDLEWARE,
    ):
        try:
            check_result(value := _bind(task, job)())
        finally:
            raise_if_stopped(job)
        if kept:
            kept.returned(value)
    if kept:
        kept.store(job)


async def _run_async(
    task: Definition, restoring: object, call: _AsyncCall, job: JobHandle[Any]
) -> None:
    if restoring:
        job.__dict__["_restoring"] = restoring
    kept = task.result and AttemptResult(job, task.name, task.result)
    with attempt(task.name, job, task.retry_on):
        if not task.middleware:
            check_result(value := await call(_bind(task, job), job))
            if kept:
                kept.returned(value)
        else:
            async with applied_async(task.middleware, attempt_context(task.name, job)):
                try:
                    check_result(value := await call(_bind(task, job), job))
                except asyncio.CancelledError as error:
                    if (timeout := job._timeout) is None:
                        raise
                    # Middleware would not take a cancellation for a failure.
                    raise timeout from error
                finally:
                    if "_interruption" in job.__dict__:
                        raise_if_stopped(job)
                if kept:
                    kept.returned(value)
    if kept:
        await kept.astore(job)


def _await(function: Callable[[], Any], job: JobHandle[Any]) -> Any:
    return function()


async def _call_decorated(function: Callable[[], Any], job: JobHandle[Any]) -> Any:
    """A sync decorator on a coroutine function may return the coroutine, or block to run it."""
    result = await in_task_thread(function)
    return await result if inspect.isawaitable(result) else result


def _bind(task: Definition, job: JobHandle[Any]) -> partial[Any]:
    payload = None if task.middleware else job.payload  # middleware may have changed it
    try:
        args, kwargs = task.parameters.restore(job.payload_text, payload)
    except WrongType as error:
        raise Fail(str(error)) from None
    except InvalidPayload as error:
        raise wait_for_deploy(job, str(error)) or Fail(str(error)) from None
    return partial(task.function, *args, **kwargs)
