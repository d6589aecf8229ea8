"""The settings of a `Worker` and the state of its caller, as the runtime reads them."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import Context
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from ..engines.base_store import BaseStore
from ..job import Handler
from .health import Health
from .lifespan import Lifespan
from .routes import HandlerLookup

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

# Hung threads keep their memory and connections, so only this many are replaced, or as many as the
# worker's concurrency if that is more.
_MIN_SPARE_THREADS = 16


def spare_threads(concurrency: int) -> int:
    return max(_MIN_SPARE_THREADS, concurrency)


class Settings(Protocol):
    """The validated attributes of a `Worker`. See that class for their meaning."""

    _store: BaseStore[Any]
    _health: Health
    handlers: dict[str, Handler | HandlerLookup]
    concurrency: int
    prefetch: int
    heartbeat: bool
    poll_s: float
    drain_s: float | None
    timeout_s: float | None
    worker_id: str
    check_in: bool
    sweep_s: float | None
    tracebacks: bool
    stop_cancelled: bool
    burst: bool
    processes: int | None
    max_jobs_per_process: int | None
    start_timeout_s: float | None
    initializer: Callable[[], object] | None
    lifespan: Lifespan | None


class Caller(NamedTuple):
    """What handlers inherit from the code that called `Worker.run`."""

    context: Context  # each job runs in its own copy
    loop: AbstractEventLoop | None  # for async handlers; None makes the worker create one
