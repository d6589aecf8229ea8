"""Finds the calls that an async handler has passed to other threads, which outlive a cancellation.

asyncio keeps no link from a task to such a call. But `asyncio.to_thread` and asgiref's
`sync_to_async` both go through the loop's `run_in_executor`, so the worker wraps that method.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from concurrent.futures import Executor, Future
from typing import Any

_jobs: dict[Future[Any], object] = {}  # of the calls that have not ended


def record_calls(loop: asyncio.AbstractEventLoop, current_job: Callable[[], object]) -> None:
    """Record the loop's calls for which `current_job` returns a job, and pass on the others."""
    if not isinstance(loop.run_in_executor, _RunInExecutor):
        vars(loop)["run_in_executor"] = _RunInExecutor(loop, current_job)


def running_call(job: object) -> Future[Any] | None:
    """Return one of the job's calls that has not ended."""
    return next((c for c, each in _jobs.copy().items() if each is job and not c.done()), None)


class _RunInExecutor:
    def __init__(self, loop: asyncio.AbstractEventLoop, current_job: Callable[[], object]) -> None:
        self._loop, self._original, self._current_job = loop, loop.run_in_executor, current_job

    def __call__(
        self, executor: Executor | None, func: Callable[..., Any], *args: Any
    ) -> asyncio.Future[Any]:
        if (job := self._current_job()) is None:
            return self._original(executor, func, *args)
        if executor is not None:
            call = executor.submit(func, *args)
            result = asyncio.wrap_future(call, loop=self._loop)
        else:  # the loop reveals neither its default executor nor that executor's futures
            call = Future()
            result = self._original(None, _run_as, call, func, args)
            result.add_done_callback(lambda _: call.cancel())  # unless it has started
        _jobs[call] = job
        call.add_done_callback(_jobs.pop)
        return result


def _run_as(call: Future[Any], function: Callable[..., Any], args: tuple[Any, ...]) -> Any:
    if not call.set_running_or_notify_cancel():
        return None
    try:
        return function(*args)
    finally:
        call.set_result(None)
