"""AsyncStore: an open database for asyncio.

In a transaction of the caller's, a call is awaited on its connection. Otherwise a thread makes it
by the store beneath, so that both kinds of callers have the same connections, with all that these
have learned of forks, poolers and silent networks.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Generator
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    asynccontextmanager,
    suppress,
)
from functools import partial
from queue import SimpleQueue
from threading import Thread, get_ident
from typing import Any, TypeAlias, TypeVar

from .calls import Call, Steps
from .calls.durations import Duration
from .calls.transaction import AsyncTransaction, Awaited, Transaction
from .engines.engine import Engine
from .errors import AlkstoreError, StoreClosed
from .job import JobHandle
from .outbox import Outbox
from .queue import Queue
from .stop import UntilStopped
from .store import DEFAULT_BUSY_TIMEOUT_S, Store, StoreCalls, open
from .stream import Stream
from .target import Target

T = TypeVar("T")
_END = object()

AsyncJobHandle: TypeAlias = JobHandle[Awaited]
AsyncQueue: TypeAlias = Queue[Awaited]
AsyncOutbox: TypeAlias = Outbox[Awaited]
AsyncStream: TypeAlias = Stream[Awaited]


def open_async(
    target: Target,
    *,
    busy_timeout_s: Duration = DEFAULT_BUSY_TIMEOUT_S,
    synchronous: str = "full",
    schema: str = "alkstore",
    pool_size: int = 10,
) -> Opening:
    """Open a store for asyncio: `async with alkstore.open_async(url) as store:`.

    Or without a block, `store = await alkstore.open_async(url)`, up to `await store.close()`.
    Arguments and errors are those of open().
    """
    return Opening(
        partial(
            open,
            target,
            busy_timeout_s=busy_timeout_s,
            synchronous=synchronous,
            schema=schema,
            pool_size=pool_size,
        ),
        pool_size,
    )


class Opening:
    """A store that is still to be opened, by `async with` or by `await`."""

    def __init__(self, open: Callable[[], Store], threads: int) -> None:
        self._open = open
        self._threads = threads

    async def __aenter__(self) -> AsyncStore:
        with _Thread() as thread:
            store = await _run(thread, self._open, undo=Store.close)
        self._store = AsyncStore(store, self._threads)
        return self._store

    async def __aexit__(self, *error: object) -> None:
        await self._store.close()

    def __await__(self) -> Generator[Any, None, AsyncStore]:
        return self.__aenter__().__await__()


class AsyncStore(StoreCalls[Awaited]):
    """An open database for asyncio. Made by alkstore.open_async().

    Its calls, and those of its queues and handles, are the ones of a Store, awaited. `tx` is an
    AsyncTransaction, or a connection or session of your own that is awaited as well.

    A call that is cancelled may still take place, but nothing stays behind: what a claim has taken
    is released, and a transaction is rolled back. What goes on until a stop, as a worker does, is
    given the stop, and waited for.
    """

    def __init__(self, store: Store, threads: int = 10) -> None:
        self._beneath = store
        self._calls = store._calls
        self._number = threads
        self._executors: dict[int, Executor] = {}  # by process: a fork inherits no threads
        self._closed = False

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[AsyncTransaction]:
        """A transaction for business rows and queue calls together.

        Commits at the end of the block, rolls back when it raises. Pass `tx` to the calls, and run
        statements of your own by `await tx.execute(sql, values)`. On SQLite it holds the write lock
        from the start, and a call without `tx` waits for its end.

        Raises TransactionAborted (see Store.transaction), Busy, Unavailable, StoreClosed.
        """
        with _Thread() as thread:
            async with _entered(thread, self._beneath.transaction()) as tx:
                yield AsyncTransaction(tx, partial(_run, thread))

    async def close(self) -> None:
        """Close the connections, after the calls under way. Harmless when closed already."""

        def close() -> None:
            self._threads.shutdown()
            self._beneath.close()

        self._closed = True
        await asyncio.to_thread(close)

    @property
    def _threads(self) -> Executor:
        if os.getpid() not in self._executors:
            self._executors[os.getpid()] = ThreadPoolExecutor(self._number, "alkstore")
        return self._executors[os.getpid()]

    @property
    def _blocking(self) -> Store:
        return self._beneath

    @property
    def _engine(self) -> Engine:
        if self._closed:
            raise StoreClosed("the store is closed")
        return self._beneath._engine

    async def _make(self, describe: Callable[[], Steps[Any]]) -> Any:
        described = describe()
        engine = self._engine
        if isinstance(described, UntilStopped):
            return await _until_stopped(described)
        if not isinstance(described, Call) or described.tx is None:
            return await _run(self._threads, described, engine.make, undo=self._hand_back)
        if isinstance(tx := described.tx, AsyncTransaction):
            undo = partial(self._hand_back, tx=tx._transaction)
            return await tx._run(engine.make, described.within(tx._transaction), undo=undo)
        return await engine.make_awaited(described)

    async def _iterate(
        self, until_stopped: UntilStopped[Generator[Any, None, None]]
    ) -> AsyncIterator[Any]:
        with until_stopped.stop._follower() as stop, _Thread() as thread:
            found = await _run(thread, until_stopped.run, stop, undo=Generator.close)
            try:
                while (
                    one := await _run(thread, next, found, _END, undo=self._hand_back)
                ) is not _END:
                    yield one
            finally:
                stop.set()
                await _run(thread, found.close)

    def _hold(self, block: AbstractContextManager[Any]) -> AbstractAsyncContextManager[Any]:
        return _entered(self._threads, block)

    def _hand_back(self, answer: object, tx: Transaction | None = None) -> None:
        """Release what was claimed for somebody who has left."""
        for job in answer if isinstance(answer, list) else [answer]:
            if isinstance(job, JobHandle):
                self._beneath._engine.make(job._call("release").within(tx))


async def _until_stopped(until_stopped: UntilStopped[T]) -> T:
    """In a thread of its own. To cancel it is to give the stop, and wait for an orderly end."""
    with until_stopped.stop._follower() as stop, _Thread() as thread:
        end = asyncio.wrap_future(thread.submit(until_stopped.run, stop))
        try:
            return await asyncio.shield(end)
        except asyncio.CancelledError:
            stop.set()
            await end
            raise


async def _run(
    thread: Executor,
    function: Callable[..., T],
    *values: object,
    undo: Callable[[T], object] | None = None,
) -> T:
    """The answer of a function that blocks; `undo` gets it there when the task was cancelled."""
    try:
        future = thread.submit(function, *values)
    except RuntimeError as error:
        raise StoreClosed("the store is closed") from error
    loops_thread = get_ident()

    def leave(done: Future[T]) -> None:
        if undo is not None and not done.cancelled() and done.exception() is None:
            with suppress(AlkstoreError, RuntimeError):  # as when the store is being closed
                if get_ident() == loops_thread:  # it was done just before
                    thread.submit(undo, done.result())
                else:
                    undo(done.result())

    try:
        return await asyncio.wrap_future(future)
    except asyncio.CancelledError:
        future.add_done_callback(leave)
        raise


class _Thread(Executor):
    """For what must stay in one thread, which does not keep a program from ending."""

    def __init__(self) -> None:
        self._work: SimpleQueue[Callable[[], object] | None] = SimpleQueue()
        Thread(target=self._run, name="alkstore", daemon=True).start()

    def _run(self) -> None:
        while work := self._work.get():
            work()

    def submit(self, function: Callable[..., T], /, *values: Any, **options: Any) -> Future[T]:
        future: Future[T] = Future()

        def work() -> None:
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(function(*values, **options))
                except BaseException as error:
                    future.set_exception(error)

        self._work.put(work)
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._work.put(None)


@asynccontextmanager
async def _entered(thread: Executor, context: AbstractContextManager[T]) -> AsyncIterator[T]:
    """A block of those that block, for one that awaits."""

    def leave(_: T) -> None:
        error = asyncio.CancelledError()
        context.__exit__(type(error), error, None)

    value = await _run(thread, context.__enter__, undo=leave)
    try:
        yield value
    except BaseException as error:
        if not await _run(thread, context.__exit__, type(error), error, error.__traceback__):
            raise
    else:
        await _run(thread, context.__exit__, None, None, None)
