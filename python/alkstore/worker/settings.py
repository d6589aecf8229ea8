"""The settings of a `Worker`, as the runtime reads them."""

from __future__ import annotations

from typing import Any, Protocol

from ..engines.base_store import BaseStore
from ..job import Handler


class Settings(Protocol):
    """The validated attributes of a `Worker`. See that class for their meaning."""

    _store: BaseStore[Any]
    handlers: dict[str, Handler]
    concurrency: int
    prefetch: int
    heartbeat: bool
    poll_s: float
    drain_s: float | None
    timeout_s: float | None
    worker_id: str
    check_in: bool
    sweep_s: float | None
