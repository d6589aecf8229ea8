"""How locks and waits report to the worker in whose handler they are used."""

from __future__ import annotations

from contextvars import ContextVar
from typing import Any, NamedTuple, Protocol


class AwaitedJob(NamedTuple):
    """A job that a handler is waiting for, as last read."""

    job_id: int
    queue: str
    is_running: bool


class Observer(Protocol):
    """Any thread may call these methods. `job` is the second item of `current_handler`."""

    def on_lock(self, job: Any, lock: Any, *, is_held: bool) -> None:
        """Note the start or the end of a lock's block."""

    def on_lock_ttl(self, job: Any, name: str, owner: str, ttl_s: int) -> None:
        """Note that a lock could outlast a crash by `ttl_s`, which is 0 once it is not held."""

    def on_wait(self, job: Any, awaited: AwaitedJob) -> None:
        """Note that a wait continues. This is called about once a second."""


# Set by the executors. Subtasks inherit it, and so do threads that copy the context.
current_handler: ContextVar[tuple[Observer, Any] | None] = ContextVar(
    "alkstore.current_handler", default=None
)
# True while the Django integration looks after the connections, which a worker otherwise checks.
in_django_task = ContextVar("alkstore.in_django_task", default=False)
