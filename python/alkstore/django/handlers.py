"""The handlers with which `alkstore_worker` runs sync and async tasks."""

from __future__ import annotations

import asyncio
import inspect
import sys
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import copy_context
from functools import partial
from typing import Any

from asgiref.sync import async_to_sync

from ..job import JobHandle
from ..worker import Route
from .database import fresh_connections
from .execution import execute, find_task

# The worker limits the concurrency. Threads are reused so that their connections can persist.
_threads = ThreadPoolExecutor(sys.maxsize, "async task")


def route(job: JobHandle[Any]) -> Route:
    task = find_task(job)
    timeout_s = getattr(task, "timeout_s", None)
    if inspect.iscoroutinefunction(task.func):
        return Route(partial(_run_async, task), timeout_s)
    return Route(partial(_run, task, task.call), timeout_s)


def _run(task: Any, call: Callable[..., Any], job: JobHandle[Any]) -> None:
    with fresh_connections():
        execute(task, job, call)


async def _run_async(task: Any, job: JobHandle[Any]) -> None:
    """Run an async task as `Task.call` does, and pass the worker's cancellation on to it.

    The task gets its own event loop, and a thread for its ORM calls. In the worker's loop, all
    tasks would share one thread and one connection.
    """
    stop: Future[None] = Future()  # cancelling it cancels the task

    async def call(*args: Any, **kwargs: Any) -> Any:
        stopped, running = asyncio.wrap_future(stop), asyncio.current_task()
        assert running is not None

        def cancel(_: object) -> None:
            running.cancel()

        stopped.add_done_callback(cancel)
        try:
            return await task.func(*args, **kwargs)
        finally:
            stopped.remove_done_callback(cancel)
            stopped.cancel()  # detaches it from this loop, which is about to close

    run = partial(copy_context().run, _run, task, async_to_sync(call), job)
    finished = asyncio.wrap_future(_threads.submit(run))
    try:
        await asyncio.shield(finished)
    except asyncio.CancelledError:
        stop.cancel()
        await finished
