"""Pickles the public classes of the alkstore on the path, and instances of them, to stdout.

    python -c "from tests.releases.pickles import dump; dump()"

Tasks are pickled by name, so this module must not run as __main__.
"""

from __future__ import annotations

import inspect
import pickle
import sys
from collections.abc import Iterator
from datetime import UTC, datetime
from importlib import import_module
from importlib.util import find_spec
from typing import Any

import alkstore

PUBLIC: dict[str, Any] = {}
for _path in ("alkstore", "alkstore.worker", "alkstore.tasks"):
    if find_spec(_path):
        _module = import_module(_path)
        PUBLIC |= {name: getattr(_module, name) for name in getattr(_module, "__all__", ())}

if "App" in PUBLIC:
    from alkstore.tasks import App, tracing

    PUBLIC["OpenTelemetry"] = tracing.OpenTelemetry
    app = App(":memory:", name="shop")

    @app.task
    def send(number: int) -> None: ...


_TIME = datetime(2030, 1, 31, tzinfo=UTC)
_ARGUMENTS = {
    "Cron": ("30 7 * * 1-5", "Europe/Berlin"),
    "Daily": ("03:00", "Europe/Berlin"),
    "DeadJob": (1, "emails/tenant=acme", "boom", _TIME),
    "HandlerLookup": (repr,),
    "OpenTelemetry": (),
    "RawJson": ("[1]",),
    "Route": (repr, 5),
    "Snooze": (5,),
    "TaskContext": ("send", "emails"),
}


def classes() -> dict[str, Any]:
    return {name: value for name, value in PUBLIC.items() if inspect.isclass(value)}


def instances() -> Iterator[Any]:
    for name, cls in classes().items():
        if name in _ARGUMENTS:
            yield cls(*_ARGUMENTS[name])
        elif issubclass(cls, BaseException):
            yield cls("boom")
        elif name not in ("JobHandle", "PreparedCall") and hasattr(cls, "__match_args__"):
            # Records do not validate their fields.
            yield cls(**{field: field for field in inspect.signature(cls).parameters})
    if "PreparedCall" in PUBLIC:
        yield send.prepare(1)
    if "Batch" in PUBLIC:
        yield send.after([send.prepare(1)])


def attributes(value: Any) -> dict[str, str]:
    names = [*getattr(value, "__match_args__", ()), *getattr(value, "__dict__", ())]
    return {name: repr(getattr(value, name)) for name in names if not name.startswith("_")}


def dump() -> None:
    samples = {type(each).__name__: (each, attributes(each)) for each in instances()}
    pickle.dump((alkstore.__version__, classes(), samples), sys.stdout.buffer)
