"""Runs blocking code in threads for `AsyncStore`, and cleans up after cancelled tasks."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from concurrent.futures import Executor, Future
from contextlib import AbstractContextManager, asynccontextmanager, suppress
from queue import SimpleQueue
from threading import Thread, get_ident
from typing import Any, TypeVar

from ..errors import AlkstoreError, StoreClosed
from ..stop import UntilStopped

T = TypeVar("T")


async def run_until_stopped(until_stopped: UntilStopped[T]) -> T:
    """Run a long operation in its own thread.

    Cancelling the task starts a graceful shutdown, and waits for it to finish.
    """
    with until_stopped.stop._follower() as stop, DedicatedThread() as thread:
        finished = asyncio.wrap_future(thread.submit(until_stopped.run, stop))
        try:
            return await asyncio.shield(finished)
        except asyncio.CancelledError:
            stop.set()
            await finished
            raise


async def run_in_thread(
    thread: Executor,
    function: Callable[..., T],
    *args: object,
    undo: Callable[[T], object] | None = None,
    if_skipped: Callable[[], object] | None = None,
) -> T:
    """Call a blocking function in `thread` and return its result.

    Cancellation cannot stop a function that has started. If the task is cancelled and the function
    still succeeds, `undo` is called with its result. If the function had not started, it never
    does, and `if_skipped` is called instead. Both run in `thread`.
    """
    try:
        future = thread.submit(function, *args)
    except RuntimeError as error:
        raise StoreClosed("the store is closed") from error
    loop_thread_id = get_ident()

    def undo_result(done: Future[T]) -> None:
        if undo is not None and not done.cancelled() and done.exception() is None:
            with suppress(AlkstoreError, RuntimeError):  # the store may be closing
                # If the future was already done, this callback runs in the event loop, which must
                # not block.
                if get_ident() == loop_thread_id:
                    thread.submit(undo, done.result())
                else:
                    undo(done.result())

    try:
        return await asyncio.wrap_future(future)
    except asyncio.CancelledError:
        if if_skipped is not None and future.cancel():
            with suppress(RuntimeError):  # the store may be closing
                thread.submit(if_skipped)
        future.add_done_callback(undo_result)
        raise


class DedicatedThread(Executor):
    """An executor for work that must stay in one thread, such as a transaction.

    Unlike the threads of a ThreadPoolExecutor, its thread does not keep the program from exiting.
    """

    def __init__(self) -> None:
        self._work: SimpleQueue[Callable[[], object] | None] = SimpleQueue()
        Thread(target=self._run, name="alkstore", daemon=True).start()

    def _run(self) -> None:
        while work := self._work.get():
            work()

    def submit(self, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        future: Future[T] = Future()

        def work() -> None:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(function(*args, **kwargs))
                except BaseException as error:
                    future.set_exception(error)

        self._work.put(work)
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._work.put(None)


@asynccontextmanager
async def enter_in_thread(thread: Executor, context: AbstractContextManager[T]) -> AsyncIterator[T]:
    """Adapt a blocking context manager for `async with`, entering and exiting it in `thread`."""

    def exit_cancelled() -> None:
        error = asyncio.CancelledError()
        context.__exit__(type(error), error, None)

    async def run_exit(*error: object) -> bool | None:
        return await run_in_thread(thread, context.__exit__, *error, if_skipped=exit_cancelled)

    value = await run_in_thread(thread, context.__enter__, undo=lambda _: exit_cancelled())
    try:
        yield value
    except BaseException as error:
        if not await run_exit(type(error), error, error.__traceback__):
            raise
    else:
        await run_exit(None, None, None)
