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

from .calls import Call, Operation
from .calls.durations import Duration
from .calls.transaction import AsyncTransaction, AsyncTx, Transaction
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

AsyncJobHandle: TypeAlias = JobHandle[AsyncTx]
"""A `JobHandle` that was claimed through an `AsyncStore` or passed to an async handler."""
AsyncQueue: TypeAlias = Queue[AsyncTx]
"""A `Queue` of an `AsyncStore`."""
AsyncOutbox: TypeAlias = Outbox[AsyncTx]
"""An `Outbox` of an `AsyncStore`."""
AsyncStream: TypeAlias = Stream[AsyncTx]
"""A `Stream` of an `AsyncStore`."""


def open_async(
    target: Target,
    *,
    busy_timeout_s: Duration = DEFAULT_BUSY_TIMEOUT_S,
    synchronous: str = "full",
    schema: str = "alkstore",
    pool_size: int = 10,
) -> Opening:
    """Open a database for asyncio. The arguments and errors are the same as for `open()`.

        async with alkstore.open_async("app.db") as store:
            await store.queue("emails").enqueue({"to": 7})

    You can also write `store = await alkstore.open_async(url)`, and call `await store.close()` when
    you are done.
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


class AsyncStore(StoreCalls[AsyncTx]):
    """An open database for asyncio, as returned by `open_async()`.

    It has the same methods as `Store`, and those that use the database are async. `tx` must be an
    `AsyncTransaction`, or your own async connection or session.

    A call can still take effect after its task is cancelled. However, a cancelled claim releases
    its jobs, and a cancelled transaction rolls back. Cancelling a long-running call, such as
    `Worker.run()`, starts a graceful shutdown and waits for it to finish.
    """

    def __init__(self, store: Store, threads: int = 10) -> None:
        self._beneath = store
        self._calls = store._calls
        self._number = threads
        self._executors: dict[int, Executor] = {}  # by process: a fork inherits no threads
        self._closed = False

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[AsyncTransaction]:
        """Open a transaction for your own statements and alkstore's calls.

            async with store.transaction() as tx:
                await tx.execute("UPDATE orders SET paid = true WHERE id = 7")
                await store.queue("receipts").enqueue({"order": 7}, tx=tx)

        The transaction commits at the end of the block, and rolls back if the block raises. On
        SQLite it holds the write lock from the start, so a call without `tx` waits until it ends.

        Raises:
            TransactionAborted: See `Store.transaction()`.
        """
        with _Thread() as thread:
            async with _entered(thread, self._beneath.transaction()) as tx:
                yield AsyncTransaction(tx, partial(_run, thread))

    async def close(self) -> None:
        """Wait for calls in progress, then close the connections. Closing again has no effect."""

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
    def _sync_store(self) -> Store:
        return self._beneath

    @property
    def _engine(self) -> Engine:
        if self._closed:
            raise StoreClosed("the store is closed")
        return self._beneath._engine

    async def _execute(self, describe: Callable[[], Operation[Any]]) -> Any:
        described = describe()
        engine = self._engine
        if isinstance(described, UntilStopped):
            return await _until_stopped(described)
        if not isinstance(described, Call) or described.tx is None:
            return await _run(self._threads, described, engine.execute, undo=self._hand_back)
        if isinstance(tx := described.tx, AsyncTransaction):
            undo = partial(self._hand_back, tx=tx._transaction)
            return await tx._run(engine.execute, described.within(tx._transaction), undo=undo)
        return await engine.execute_async(described)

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

    def _context(self, block: AbstractContextManager[Any]) -> AbstractAsyncContextManager[Any]:
        return _entered(self._threads, block)

    def _hand_back(self, answer: object, tx: Transaction | None = None) -> None:
        """Release what was claimed for somebody who has left."""
        for job in answer if isinstance(answer, list) else [answer]:
            if isinstance(job, JobHandle):
                self._beneath._engine.execute(job._call("release").within(tx))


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
