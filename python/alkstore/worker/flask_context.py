"""Gives each job a new context of the active Flask application, and so its own database session."""

import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from typing import Any


def call_in_new_context(handler: Callable[[Any], Any], job: object) -> Any:
    with _new_context():
        return handler(job)


async def await_in_new_context(handler: Callable[[Any], Any], job: object) -> Any:
    with _new_context():
        return await handler(job)


def active_context() -> object:
    """Return the contents of `g`, whose identity is that of the active context, or None."""
    flask: Any = sys.modules.get("flask")
    is_active = getattr(flask, "has_app_context", bool)()  # another thread may be importing it
    return vars(flask.g) if is_active else None


def _new_context() -> AbstractContextManager[object]:
    if active_context() is None:
        return nullcontext()
    context: AbstractContextManager[object] = sys.modules["flask"].current_app.app_context()
    return context
