"""A store whose calls join the caller's transaction, in which alone its new jobs are visible."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, cast

from ...calls import Call, no_rows
from ...calls.atomic import atomically
from ...calls.transaction import AsyncTransaction, Transaction
from ...engines.adapters import _is_async
from ...errors import InvalidOption
from ...store import Store
from .caller import Caller


@contextmanager
def joined(store: Store, tx: Any, caller: Caller) -> Iterator[Store]:
    """Yield a store that uses `tx` for calls without one, until the end of the block."""
    engine = _JoinedEngine(store, tx, caller)
    try:
        yield Store(lambda: cast(Any, engine)) if engine.is_in_transaction() else store
    finally:
        engine.has_ended = True


class _JoinedEngine:
    def __init__(self, store: Store, tx: Any, caller: Caller) -> None:
        self.has_ended = False
        self._store, self._caller = store, caller
        own = tx._transaction if isinstance(tx, AsyncTransaction) else tx
        self._connection = own.connection if isinstance(own, Transaction) else own

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store._engine, name)

    def is_in_transaction(self) -> bool:
        """False in PostgreSQL's autocommit mode, which has no savepoints."""
        try:
            atomically(self.calls, Call("SELECT 1", (), list).as_script)(self.execute)
        except InvalidOption:
            return False
        return True

    def execute(self, call: Call[Any]) -> Any:
        tx = call.tx.connection if isinstance(call.tx, Transaction) else call.tx
        if self.has_ended or (tx is not None and tx is not self._connection):
            return self._store._engine.execute(call)
        if call.sql.startswith("SET TRANSACTION"):
            return None  # the caller has chosen the isolation level
        call = call.within(self._connection)
        if not _is_async(self._connection):
            engine = self._store._engine
            while isinstance(engine, _JoinedEngine):
                engine = engine._store._engine
            return self._caller.call(partial(engine.execute, call))
        loop = self._caller.loop
        if loop is None or loop is asyncio._get_running_loop():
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
        release = Call("RELEASE alkstore_inline", (), no_rows)
        self.execute(Call("SAVEPOINT alkstore_inline", (), no_rows))
        try:
            yield self._connection
            self.execute(release)
        except BaseException:
            with suppress(Exception):  # some errors roll back the whole transaction
                self.execute(Call("ROLLBACK TO alkstore_inline", (), no_rows))
                self.execute(release)
            raise
