"""Runs an attempt inside `ALKSTORE_MIDDLEWARE`.

As in Django's request handling, sync middleware runs in the task's thread, where it can use the
ORM, and async middleware runs in an event loop.
"""

from collections.abc import Callable
from typing import Any

from asgiref.sync import sync_to_async

from ..._engines.async_bridge import catching
from ...tasks.core.execution.middleware import Layers
from ...tasks.core.execution.mixed_store import awaits_job
from .loops import run_to_end


class DjangoLayers(Layers):
    def _run_in_async(self, manager: Any, inner: Callable[[], None]) -> None:
        errors, outer = list[BaseException](), awaits_job.get()

        def run() -> None:
            with awaits_job.set(outer):
                inner()

        async def enter() -> None:
            with awaits_job.set(outer or self._context.job is not None):  # not for an enqueue
                async with manager:
                    await sync_to_async(catching)(errors, run)
                    if errors:
                        raise errors.pop()

        run_to_end(enter)
