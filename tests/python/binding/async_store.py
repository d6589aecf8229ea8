"""A sync adapter around AsyncStore, so that the tests of the sync API also cover the async API."""

import asyncio
import threading
from collections.abc import Coroutine, Iterator
from contextlib import AbstractAsyncContextManager, contextmanager
from typing import Any

import alkstore
from alkstore._calls.methods import execute_async
from alkstore.store import StoreCalls

END = object()


class TransactionWithConnection(alkstore.AsyncTransaction):
    @property
    def connection(self) -> Any:
        return self._transaction.connection


class AsyncStoreAdapter(StoreCalls):
    """Runs each call on an AsyncStore, using an event loop in a background thread."""

    def __init__(self, target: str) -> None:
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="event loop")
        self._thread.start()
        self._opened = alkstore.open_async(target)
        self._awaited = self._wait_for(self._opened.__aenter__())
        self._calls = self._awaited._calls

    def _wait_for[T](self, awaited: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(awaited, self._loop).result()

    @property
    def _engine(self) -> Any:
        return self._awaited._engine

    def _execute(self, describe: Any) -> Any:
        return self._wait_for(execute_async(self._awaited, describe))

    def _iterate(self, until_stopped: Any) -> Iterator[Any]:
        iterator = self._awaited._iterate(until_stopped)

        async def next_item() -> Any:
            return await anext(iterator, END)

        while (found := self._wait_for(next_item())) is not END:
            yield found

    @contextmanager
    def _entered[T](self, context: AbstractAsyncContextManager[T]) -> Iterator[T]:
        value = self._wait_for(context.__aenter__())
        try:
            yield value
        except BaseException as error:
            if not self._wait_for(context.__aexit__(type(error), error, error.__traceback__)):
                raise
        else:
            self._wait_for(context.__aexit__(None, None, None))

    @contextmanager
    def _context(self, new_block: Any) -> Iterator[Any]:
        with self._entered(self._awaited._context(new_block)) as value:
            yield value

    @contextmanager
    def transaction(self) -> Iterator[Any]:
        with self._entered(self._awaited.transaction()) as tx:
            tx.__class__ = TransactionWithConnection
            yield tx

    def close(self) -> None:
        self._wait_for(self._awaited.close())

    def __enter__(self) -> AsyncStoreAdapter:
        return self

    def __exit__(self, *error: Any) -> None:
        self._wait_for(self._opened.__aexit__(None, None, None))
        self._wait_for(self._loop.shutdown_default_executor())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
