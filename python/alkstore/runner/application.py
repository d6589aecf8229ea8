"""What the runner needs to know about an application."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ..job import Handler, Limit
from ..store import Store
from ..worker import HandlerLookup
from ..worker.lifespan import Lifespan
from .periodic import PeriodicTask


class Application(NamedTuple):
    """An application's database, handlers, periodic tasks and limits."""

    name: str  # identifies the schedules that the application owns
    store: Store
    handlers: Mapping[str, Handler | HandlerLookup]  # by queue
    periodic: Sequence[PeriodicTask]
    task_names: Sequence[str] = ()  # for the log
    database: str = ""  # for the log, so without a password
    limits: Mapping[str, Limit] = {}  # by queue
    task_queues: Sequence[str] = ()  # if given, a limit on any other queue causes a warning
    has_default_name: bool = False  # such a name changes when the application's module moves
    lifespan: Lifespan | None = None
