"""`Engine` and `Session`, the interfaces that PostgreSQL and SQLite both implement."""

from __future__ import annotations

from abc import ABC, abstractmethod
from contextlib import AbstractContextManager, nullcontext
from typing import Any, TypeVar

from ..calls import Call, Calls
from ..calls.rounds import Round, RoundResult
from ..errors import Busy, Unavailable
from .log_throttle import LogThrottle
from .notifier import Notifier

T = TypeVar("T")


class Session(ABC):
    """A database connection that is opened on demand, and again after it is lost."""

    calls: Calls

    @abstractmethod
    def execute(self, call: Call[T]) -> T:
        """Execute a call and return its result. Database errors become alkstore's exceptions."""

    def run_round(self, work: Round) -> RoundResult:
        """Send a worker's outcomes and claims in one transaction, here as a single statement."""
        return self.calls.run_round(self.execute, work)

    def for_other_thread(self) -> AbstractContextManager[Session]:
        """Return a session for another thread, whose calls do not block this session's."""
        return nullcontext(self)

    @abstractmethod
    def close(self) -> None: ...


class Engine(Session):
    """A store's access to its database, shared by all threads of a process."""

    log_throttled: LogThrottle
    notifier: Notifier
    is_router = False  # True for a PL/Proxy router, which cannot roll back what a shard has done

    def is_outage(self, error: Exception) -> bool:
        """True if the error would also have failed a call on any other queue."""
        return isinstance(error, Busy | Unavailable) and not self.is_router

    @abstractmethod
    async def execute_async(self, call: Call[T]) -> T:
        """Execute a call on the caller's async connection or transaction, `call.tx`."""

    @abstractmethod
    def transaction(self) -> AbstractContextManager[Any]:
        """Open a transaction for a `with` block, and yield its connection."""

    @abstractmethod
    def session(self, worker_id: str = "") -> AbstractContextManager[Session]:
        """Open a session with its own connection, for alkstore's background threads."""

    @abstractmethod
    def claiming_session(self, worker_id: str) -> AbstractContextManager[Session]:
        """Return the session on which a consumer claims jobs."""
