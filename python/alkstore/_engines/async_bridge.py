"""Runs blocking code in threads for `AsyncStore`, and cleans up after cancelled tasks."""

import asyncio
from collections.abc import AsyncIterator, Callable
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from contextlib import AbstractContextManager, asynccontextmanager, suppress
from functools import partial
from queue import SimpleQueue
from threading import Lock, Thread, get_ident
from typing import Any

from ..errors import AlkstoreError, Busy, StoreClosed
from ..stop import UntilStopped

_NO_THREAD = (
    "can't start new thread, so the call did not run: use fewer threads, or raise the system's "
    "limit (ulimit -u, or the container's PID or memory limit)"
)


async def run_until_stopped[T](until_stopped: UntilStopped[T]) -> T:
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


async def run_in_thread[T](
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
    loop, loop_thread_id = asyncio.get_running_loop(), get_ident()
    finished = asyncio.Event()  # cheaper than asyncio.wrap_future()

    def wake(_: Future[T]) -> None:
        if not loop.is_closed():
            loop.call_soon_threadsafe(finished.set)

    def undo_result(done: Future[T]) -> None:
        if undo is not None and not done.cancelled() and done.exception() is None:
            with suppress(AlkstoreError, RuntimeError):  # the store may be closing
                # If the future was already done, this callback runs in the event loop, which must
                # not block.
                if get_ident() == loop_thread_id:
                    thread.submit(undo, done.result())
                else:
                    undo(done.result())

    future.add_done_callback(wake)
    try:
        await finished.wait()
    except asyncio.CancelledError:
        if future.cancel() and if_skipped is not None:
            with suppress(RuntimeError):  # the store may be closing
                thread.submit(if_skipped)
        future.add_done_callback(undo_result)
        raise
    return future.result()


def catching(errors: list[BaseException], function: Callable[[], Any]) -> Any:
    """Call a function, and leave its exception in `errors`, from which the caller must pop it.

    A future would keep the exception in a reference cycle with its frames and their variables.
    """
    try:
        return function()
    except BaseException as error:
        errors.append(error)


def complete[T](future: Future[T], call: Callable[[], T]) -> None:
    """Run a call unless its future was cancelled, and store the outcome there."""
    if future.set_running_or_notify_cancel():
        try:
            future.set_result(call())
        except BaseException as error:
            future.set_exception(error)


class ThreadPool(ThreadPoolExecutor):
    """A pool that continues with the threads it has if the system refuses another.

    ThreadPoolExecutor raises in that case, but keeps the call and runs it later. This pool raises
    Busy only if it has no thread at all, and the call then never runs.
    """

    _has_thread = False

    def submit[T](self, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        submitting = Lock()
        replacement: Future[T] | None = None  # for the future that a failed submit() withholds

        def run() -> Any:
            with submitting:
                if replacement is None:
                    return function(*args, **kwargs)
                return complete(replacement, partial(function, *args, **kwargs))

        with submitting:
            try:
                future = super().submit(run)
            except RuntimeError as error:
                if "new thread" not in str(error):  # the pool has been shut down
                    raise
                future = replacement = Future()
                if not self._has_thread:
                    future.cancel()
                    raise Busy(_NO_THREAD) from error
            self._has_thread = True
        return future


class DedicatedThread(Executor):
    """An executor for work that must stay in one thread, such as a transaction.

    Unlike the threads of a ThreadPoolExecutor, its thread does not keep the program from exiting.
    """

    def __init__(self) -> None:
        self._work: SimpleQueue[Callable[[], object] | None] = SimpleQueue()
        try:
            Thread(target=self._run, name="alkstore", daemon=True).start()
        except RuntimeError as error:
            raise Busy(_NO_THREAD) from error

    def _run(self) -> None:
        while work := self._work.get():
            work()

    def submit[T](self, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        future: Future[T] = Future()
        self._work.put(partial(complete, future, partial(function, *args, **kwargs)))
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._work.put(None)


@asynccontextmanager
async def enter_in_thread[T](
    thread: Executor, context: AbstractContextManager[T]
) -> AsyncIterator[T]:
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
