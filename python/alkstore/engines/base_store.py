"""`BaseStore`, which lets queues, locks and workers use a store without importing it."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Generator
from contextlib import AbstractContextManager
from typing import Any

from ..calls.methods import CallExecutor
from ..calls.transaction import Tx
from ..stop import UntilStopped
from .interface import Engine


class BaseStore(CallExecutor[Tx]):
    """The internal interface that the sync and async stores share."""

    @property
    def _store(self) -> BaseStore[Tx]:
        return self  # the store's own methods execute calls too

    @property
    @abstractmethod
    def _engine(self) -> Engine:
        """The engine of the current process. Raises StoreClosed."""

    @property
    def _sync_store(self) -> BaseStore[Any]:
        """The sync store: this one, or the one that an async store wraps."""
        return self

    def _opener(self) -> Callable[[], BaseStore[Any]]:
        """Return a picklable function that copies the sync store for a spawned process."""
        return self._sync_store._opener()

    @abstractmethod
    def _iterate(self, until_stopped: UntilStopped[Generator[Any, None, None]]) -> Any:
        """Return an iterator for `for` on a sync store, or for `async for` on an async one."""

    @abstractmethod
    def _context(self, block: AbstractContextManager[Any]) -> Any:
        """Return a context manager for `with` on a sync store, or `async with` on an async one."""
