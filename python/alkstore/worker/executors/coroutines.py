"""The executor for async handlers: one asyncio task for each job."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import wait
from contextlib import contextmanager, nullcontext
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
from ..settings import Settings
from ..shutdown import Shutdown
from .in_process import InProcessExecutor

_CLEANUP_TIMEOUT_S = 1.0  # how long to wait for cancelled handlers


class CoroutineExecutor(InProcessExecutor):
    """Runs handlers in the caller's event loop or, if `loop` is None, in a background loop."""

    def __init__(
        self,
        settings: Settings,
        shutdown: Shutdown,
        on_outcome: Callable[[Outcome], None],
        loop: asyncio.AbstractEventLoop | None,
    ) -> None:
        super().__init__(settings, shutdown, on_outcome)
        self.store = as_async_store(settings._store)
        self._timeout_s = settings.timeout_s
        self._callers_loop = loop
        self._tasks: set[asyncio.Task[None]] = set()

    @contextmanager
    def running(self) -> Iterator[None]:
        loop = self._callers_loop
        with _background_loop() if loop is None else nullcontext(loop) as self._loop:
            yield

    def submit(self, claimed: ClaimedJob) -> None:
        self._loop.call_soon_threadsafe(self._create_task, claimed)

    def cancel_all(self) -> None:
        if not self._loop.is_closed():
            cancelling = asyncio.run_coroutine_threadsafe(self._cancel_tasks(), self._loop)
            wait([cancelling], _CLEANUP_TIMEOUT_S)

    async def _cancel_tasks(self) -> None:
        for task in self._tasks:
            task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=_CLEANUP_TIMEOUT_S)

    def _create_task(self, claimed: ClaimedJob) -> None:
        task = self._loop.create_task(self._run(claimed), name=f"job {claimed.job.id}")
        self._tasks.add(task)
        task.add_done_callback(partial(self._on_task_done, claimed))

    def _on_task_done(self, claimed: ClaimedJob, task: asyncio.Task[None]) -> None:
        self._tasks.remove(task)
        if task.cancelled():  # it was cancelled before it started, so _run() reported nothing
            self._report(claimed, asyncio.CancelledError(), cancelled=True)

    async def _run(self, claimed: ClaimedJob) -> None:
        try:
            check_result(await self._call(self._handlers[claimed.job.queue], claimed.job))
        except asyncio.CancelledError as error:
            # A closing event loop cancels all tasks at once, including the one that awaits the
            # worker. Report on the next iteration, after that task has requested the shutdown.
            self._loop.call_soon(partial(self._report, claimed, error, cancelled=True))
        except BaseException as error:
            self._report(claimed, error)
        else:
            self._report(claimed, None)

    async def _call(self, handler: Any, job: JobHandle[AsyncTx]) -> object:
        try:
            async with asyncio.timeout(self._timeout_s) as limit:
                return await handler(job)
        except TimeoutError as error:
            if self._timeout_s is None or not limit.expired():
                raise  # the handler raised this TimeoutError itself
            raise timeout_error(self._timeout_s) from error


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
