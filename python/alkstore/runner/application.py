"""What the runner needs to know about an application."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ..job import Handler
from ..store import Store
from ..worker import HandlerLookup
from .periodic import PeriodicTask


class Application(NamedTuple):
    """An application's database, handlers and periodic tasks."""

    name: str  # identifies the schedules that the application owns
    store: Store
    handlers: Mapping[str, Handler | HandlerLookup]  # by queue
    periodic: Sequence[PeriodicTask]
    task_names: Sequence[str] = ()  # for the log
    database: str = ""  # for the log, so without a password
