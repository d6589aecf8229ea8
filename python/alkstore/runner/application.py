"""What the runner needs to know about an application."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ..store import Store


class Application(NamedTuple):
    """An application's database, handlers and periodic tasks."""

    name: str  # identifies the schedules that the application owns
    store: Store
    handlers: Mapping[str, Any]  # a Handler or a HandlerLookup for each queue
    periodic: Sequence[Any]  # PeriodicTask
    task_names: Sequence[str] = ()  # for the log
