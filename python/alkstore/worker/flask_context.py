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
    # Another thread may still be importing Flask. The proxy is false outside a context.
    application = getattr(sys.modules["flask"], "current_app", None)
    return application.app_context() if application else nullcontext()
