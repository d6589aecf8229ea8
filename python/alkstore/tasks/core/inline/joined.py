"""A store whose calls join the caller's transaction, in which alone its new jobs are visible."""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any, cast

from ...._calls import Call, run_script
from ...._calls.atomic import READ_COMMITTED, Savepoint, allows_savepoints
from ...._calls.transaction import AsyncTransaction, Transaction
from ...._engines.adapters import _is_async
from ....stop import running_loop
from ....store import Store
from .caller import Caller

_SAVEPOINT = Savepoint("alkstore_inline")


@contextmanager
def joined(store: Store, tx: Any, caller: Caller) -> Iterator[Store]:
    """Yield a store that uses `tx` for calls without one, until the end of the block."""
    engine = _JoinedEngine(store, tx, caller)
    try:
        can_join = allows_savepoints(engine.calls, engine.execute)
        yield _JoinedStore(lambda: cast(Any, engine)) if can_join else store
    finally:
        engine.has_ended = True


class _JoinedStore(Store):
    _has_own_connections = False


class _JoinedEngine:
    def __init__(self, store: Store, tx: Any, caller: Caller) -> None:
        self.has_ended = False
        self._store, self._caller = store, caller
        if hasattr(tx, "session_factory") and not _is_async(tx):
            tx = tx()  # in a job's own Flask context, a scoped_session is another session
        own = tx._transaction if isinstance(tx, AsyncTransaction) else tx
        self._connection = own.connection if isinstance(own, Transaction) else own

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store._engine, name)

    def execute(self, call: Call[Any]) -> Any:
        tx = call.tx.connection if isinstance(call.tx, Transaction) else call.tx
        if self.has_ended or (tx is not None and tx is not self._connection):
            return self._store._engine.execute(call)
        if call.sql == READ_COMMITTED.sql:
            return None  # the caller has chosen the isolation level
        call = call.within(self._connection)
        if not _is_async(self._connection):
            engine = self._store._engine
            while isinstance(engine, _JoinedEngine):
                engine = engine._store._engine
            return self._caller.call(partial(engine.execute, call))
        loop = self._caller.loop
        if loop is None or loop is running_loop():
            raise RuntimeError(
                "an async task that runs inline in an async transaction cannot make sync calls: "
                "await the async method instead, such as aenqueue()"
            )
        return asyncio.run_coroutine_threadsafe(self.execute_async(call), loop).result()

    @contextmanager
    def transaction(self) -> Iterator[Any]:
        if self.has_ended:
            with self._store._engine.transaction() as connection:
                yield connection
            return
        self.execute(_SAVEPOINT.begin)
        try:
            yield self._connection
            self.execute(_SAVEPOINT.release)
        except BaseException:
            run_script(_SAVEPOINT.undo(), self.execute)
            raise
