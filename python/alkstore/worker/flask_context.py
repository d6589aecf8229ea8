"""Gives each job a new context of the active Flask application, and so its own database session."""

from __future__ import annotations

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


def _new_context() -> AbstractContextManager[object]:
    flask = sys.modules["flask"]
    is_active = getattr(flask, "has_app_context", bool)()  # another thread may be importing it
    return flask.current_app.app_context() if is_active else nullcontext()
