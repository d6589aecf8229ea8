"""The executor for async handlers: one asyncio task for each job."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import wait
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from typing import Any

from ...calls import Call
from ...calls.transaction import AsyncTx
from ...consume.claimed_job import ClaimedJob
from ...engines.base_store import BaseStore
from ...engines.interface import Engine
from ...job import JobHandle
from ..handlers import check_result
from ..outcomes import Outcome, timeout_error
from ..routes import Route
from ..settings import Caller, Settings
from ..shutdown import Shutdown
from .in_process import InProcessExecutor

_CLEANUP_TIMEOUT_S = 1.0  # how long to wait for cancelled handlers


class CoroutineExecutor(InProcessExecutor):
    """Runs handlers in the caller's event loop or, if there is none, in a background loop."""

    def __init__(
        self,
        settings: Settings,
        shutdown: Shutdown,
        caller: Caller,
        on_outcome: Callable[[Outcome], None],
    ) -> None:
        super().__init__(settings, shutdown, caller, on_outcome)
        self._store = as_async_store(settings._store)
        self._callers_loop = caller.loop
        self._tasks: dict[ClaimedJob, asyncio.Task[None]] = {}
        self._done_callbacks: dict[ClaimedJob, Callable[[asyncio.Task[None]], None]] = {}
        self._loop_thread: int | None = None  # known once the loop has created a task

    @contextmanager
    def running(self) -> Iterator[None]:
        loop = self._callers_loop
        with _background_loop() if loop is None else nullcontext(loop) as self._loop:
            yield

    def submit(self, claimed: ClaimedJob, route: Route) -> None:
        claimed.job._bind(self._store)
        # Most jobs are submitted by the loop itself, when the previous one has finished. The
        # thread-safe call would cost each of them a write to the loop's socket. A task factory may
        # start tasks eagerly, though, and each job would then run inside the previous one.
        if threading.get_ident() != self._loop_thread:
            self._loop.call_soon_threadsafe(self._create_task, claimed, route)
        elif self._loop.get_task_factory() is None:
            run, name = self._run(claimed, route), f"job {claimed.job.id}"
            context = self._context.copy()
            self._watch(claimed, asyncio.Task(run, loop=self._loop, name=name, context=context))
        else:
            self._loop.call_soon(self._create_task, claimed, route)

    def cancel(self, claimed: ClaimedJob) -> None:
        with suppress(RuntimeError):  # the loop is closed, so it has no tasks
            self._loop.call_soon_threadsafe(self._cancel_task, claimed)

    def cancel_all(self) -> None:
        if not self._loop.is_closed():
            cancelling = asyncio.run_coroutine_threadsafe(self._cancel_tasks(), self._loop)
            wait([cancelling], _CLEANUP_TIMEOUT_S)

    async def _cancel_tasks(self) -> None:
        for task in self._tasks.values():
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks.values(), timeout=_CLEANUP_TIMEOUT_S)

    def _cancel_task(self, claimed: ClaimedJob) -> None:
        # A second cancellation would interrupt the handler's cleanup.
        if (task := self._tasks.get(claimed)) and not task.cancelling():
            task.cancel()

    def _create_task(self, claimed: ClaimedJob, route: Route) -> None:
        self._loop_thread = threading.get_ident()
        run, name = self._run(claimed, route), f"job {claimed.job.id}"
        # Not create_task(context=), which task factories written before Python 3.11 do not accept.
        self._watch(claimed, self._context.copy().run(self._loop.create_task, run, name=name))

    def _watch(self, claimed: ClaimedJob, task: asyncio.Task[None]) -> None:
        self._tasks[claimed] = task
        on_done = self._done_callbacks[claimed] = partial(self._on_task_done, claimed)
        task.add_done_callback(on_done)

    def _on_task_done(self, claimed: ClaimedJob, task: asyncio.Task[None]) -> None:
        del self._tasks[claimed], self._done_callbacks[claimed]
        if task.cancelled():  # it was cancelled before it started, so _run() reported nothing
            self._report(claimed, asyncio.CancelledError(), cancelled=True)

    async def _run(self, claimed: ClaimedJob, route: Route) -> None:
        try:
            if route.timeout_s is None:
                check_result(await route.handler(claimed.job))
            else:
                check_result(await _call_with_timeout(route, route.timeout_s, claimed.job))
        except asyncio.CancelledError as error:
            # A closing event loop cancels all tasks at once, including the one that awaits the
            # worker. Report on the next iteration, after that task has requested the shutdown.
            self._loop.call_soon(partial(self._report, claimed, error, cancelled=True))
        except BaseException as error:
            self._report(claimed, error)
        else:
            self._report(claimed, None)
        finally:
            # The job is reported, so the callback is not needed. An eager task has none yet.
            if task := self._tasks.pop(claimed, None):
                task.remove_done_callback(self._done_callbacks.pop(claimed))


async def _call_with_timeout(route: Route, timeout_s: float, job: JobHandle[AsyncTx]) -> object:
    try:
        async with asyncio.timeout(timeout_s) as limit:
            return await route.handler(job)
    except TimeoutError as error:
        if not limit.expired():
            raise  # the handler raised this TimeoutError itself
        raise timeout_error(timeout_s) from error


@contextmanager
def _background_loop() -> Iterator[asyncio.AbstractEventLoop]:
    """Run an event loop in a new thread for the duration of the block."""
    loop = asyncio.new_event_loop()

    def run() -> None:
        with asyncio.Runner(loop_factory=lambda: loop) as runner:
            runner.get_loop().run_forever()

    thread = threading.Thread(target=run, name="handler loop", daemon=True)
    thread.start()
    try:
        yield loop
    finally:
        loop.call_soon_threadsafe(loop.stop)
        thread.join(_CLEANUP_TIMEOUT_S)  # a handler that ignores cancellation is left running


def as_async_store(store: BaseStore[Any]) -> Any:
    """Return a store whose jobs have async methods, wrapping `store` if it is sync."""
    return _AsyncAdapter(store) if store is store._sync_store else store


class _AsyncAdapter:
    """Runs a sync store's calls in a thread, so that they do not block the event loop."""

    def __init__(self, store: BaseStore[Any]) -> None:
        self._store = store
        self._calls = store._calls

    @property
    def _engine(self) -> Engine:
        return self._store._engine

    async def _execute(self, describe: Callable[[], Call[Any]]) -> Any:
        call, engine = describe(), self._engine
        if call.tx is None:
            return await asyncio.to_thread(engine.execute, call)
        return await engine.execute_async(call)
