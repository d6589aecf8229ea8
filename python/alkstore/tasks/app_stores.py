"""The lazily opened stores of an App."""

import os
from collections.abc import Callable
from contextvars import copy_context
from typing import Any, NamedTuple, cast

from .._calls import Call
from .._calls.atomic import install_if_absent
from .._calls.methods import execute_in_tx
from .._engines.async_bridge import DedicatedThread, run_in_thread
from .._engines.installers import migration_statements
from .._engines.target import Target, is_postgres
from ..awaited import AsyncStore
from ..errors import Busy, InvalidOption
from ..store import Store, open, open_stand_in
from .credentials import DatabaseFunction
lazy from .._engines.sqlite.engine import SqliteEngine
lazy from .core.inline import Inline

_MAIN, _DETACHED = "main", "detached"
# While the caller's transaction holds the write lock, no other connection can install the schema.
_INSTALL = install_if_absent(lambda: migration_statements("sqlite"))


class _Opened(NamedTuple):
    store: Store
    async_store: AsyncStore  # it wraps `store`, and works in any event loop

    def install(self, tx: object) -> Call[None]:
        """Return the call that installs the schema in `tx`, unless that is on another file."""
        return cast(SqliteEngine, self.store._engine).file.if_main(_INSTALL).within(tx)


class Database:
    """Opens a store at first use, for sync and async callers.

    There is no lock. A thread that holds SQLite's write lock must not wait for a thread that is
    opening the file, and a lock could be inherited in a fork. Threads that race each open a store,
    and all but one close theirs again.
    """

    def __init__(
        self, app_name: str, target: Target | Callable[[], Target] | None, **options: Any
    ) -> None:
        self.target = target
        self._function = DatabaseFunction(app_name, target) if callable(target) else None
        self.options = options  # the other arguments of open()
        self._stores: dict[str, _Opened] = {}
        self.inline: Inline | None = None

    def store(self, tx: object = None) -> Store:
        """Return the store for a call in `tx`."""
        if self.inline and (joined := self.inline.joined_store()):
            return joined
        opened = self._stores.get(_MAIN) or self._open(tx)
        if opened is self._stores.get(_DETACHED):
            execute_in_tx(opened.store, lambda: opened.install(tx))
        return opened.store

    async def async_store(self, tx: object = None) -> AsyncStore:
        """Like `store`, without blocking the event loop."""
        if self.inline and (joined := self.inline.joined_store()):
            return AsyncStore(joined)
        opened = self._stores.get(_MAIN) or await self._open_async(tx)
        if opened is self._stores.get(_DETACHED):
            await execute_in_tx(opened.async_store, lambda: opened.install(tx))
        return opened.async_store

    async def _open_async(self, tx: object) -> _Opened:
        context = copy_context()
        with DedicatedThread() as thread:  # the loop's default pool may be full of hung calls
            return await run_in_thread(thread, lambda: context.run(self._open, tx))

    def switch(self, target: Target | Callable[[], Target] | None, schema: str) -> None:
        """Switch to another database, which is opened at first use."""
        self.close()
        self.target, self.options["schema"] = target, schema

    def close(self) -> None:
        for key in (_MAIN, _DETACHED):
            if opened := self._stores.pop(key, None):
                opened.store.close()

    def is_same(self, other: Database) -> bool:
        return other is self or (
            other.resolved_target() == self.resolved_target() != ":memory:"
            and other.options["schema"] == self.options["schema"]
        )

    def own_target(self) -> Target | None:
        """Return the database that the App names, if it names one."""
        if not callable(self.target):
            return self.target
        if not (target := self.target()):  # ALKSTORE_URL could be another database
            raise InvalidOption(
                f"invalid_option: the App's database function returned {target!r}: load the "
                "settings before the app is used, and return a file path or a PostgreSQL URL"
            )
        return target

    def resolved_target(self) -> Target:
        own = self.own_target()
        target = (os.environ.get("ALKSTORE_URL") or None) if own is None else own
        if target is None:
            raise InvalidOption(
                "invalid_option: the App has no database: pass a file path or a PostgreSQL URL to "
                "App(), or set ALKSTORE_URL"
            )
        return target

    def renewable_target(self) -> Target:
        """Like `resolved_target`, but each PostgreSQL connection calls the App's function again."""
        target = self.resolved_target()
        if self._function and self._function.call is self.target and is_postgres(target):
            return self._function.renewable(target)
        return target

    def _open(self, tx: object) -> _Opened:
        target = self.renewable_target()
        if tx is not None and not is_postgres(target):
            # The first opening of a SQLite file needs the write lock, which `tx` may be holding.
            # A call in `tx` does not use the store's own connection, so any SQLite store can make
            # it until the file can be opened.
            try:
                open(target, busy_timeout_s=0).close()
            except Busy:
                return self._stores.get(_DETACHED) or self._keep(_DETACHED, open_stand_in(target))
        return self._keep(_MAIN, open(target, **self.options))

    def _keep(self, key: str, store: Store) -> _Opened:
        opened = _Opened(store, AsyncStore(store, self.options["pool_size"]))
        kept = self._stores.setdefault(key, opened)
        if kept is not opened:
            store.close()
        return kept
