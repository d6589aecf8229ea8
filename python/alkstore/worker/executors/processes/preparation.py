"""Collects what child processes need, and rejects settings that cannot work in them."""

from __future__ import annotations

import os
import pickle
from multiprocessing import spawn

from ....engines.sqlite.engine import SqliteEngine
from ....errors import InvalidOption
from ....target.sqlite import MEMORY
from ...settings import Settings
from .logs import log_levels
from .messages import Setup


def setup_for(settings: Settings) -> Setup:
    """Return the first message for each child. Raises InvalidOption."""
    store = settings._store._sync_store
    if isinstance(engine := store._engine, SqliteEngine) and engine.path == MEMORY:
        raise InvalidOption(
            "invalid_option: child processes cannot open a :memory: database: "
            "use a file, or run the worker without processes"
        )
    for queue, handler in settings.handlers.items():
        _pickled(f"the handler of queue {queue!r}", handler)

    preparation = spawn.get_preparation_data("handler")
    del preparation["authkey"]  # it refuses to be pickled
    start_method = preparation.pop("start_method")
    if not os.path.exists(preparation.get("init_main_from_path", "")):  # such as "<stdin>"
        preparation.pop("init_main_from_path", None)
    return Setup(
        preparation=preparation,
        start_method=start_method,
        initializer=_pickled("the initializer", settings.initializer),
        handlers=pickle.dumps(settings.handlers),
        lifespan=_pickled("the lifespan", settings.lifespan),
        store=pickle.dumps(store._opener()),
        log_levels=log_levels(),
        tracebacks=settings.tracebacks,
        timeout_s=settings.timeout_s,
    )


def _pickled(description: str, value: object) -> bytes:
    try:
        return pickle.dumps(value)
    except Exception as error:
        raise InvalidOption(
            f"invalid_option: {description} cannot be sent to a child process, because it cannot "
            f"be pickled ({error}): use a function that is defined at the top level of a module"
        ) from error
