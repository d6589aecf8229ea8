"""Runs a sync task from an async handler."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Any

from ...engines.async_bridge import catching
from ...job import JobHandle
from ...worker.executors.coroutines import in_task_thread


async def call_sync(
    function: Callable[[], Any], job: JobHandle[Any], on_cancel: Callable[[], object] = lambda: None
) -> Any:
    """Run a sync task in a thread, so that the event loop can run async middleware."""
    async_store: Any = job._store
    job._bind(async_store._sync_store)
    errors: list[BaseException] = []
    finished = asyncio.ensure_future(_call(errors, partial(catching, errors, function)))
    try:
        await asyncio.shield(finished)
    except asyncio.CancelledError:
        on_cancel()
        await finished  # a thread cannot be stopped, and the job must not end before it does
        if not errors:
            raise
    finally:
        if finished.done() and not finished.cancelled():
            job._bind(async_store)
    if errors:
        raise errors.pop()
    return finished.result()


async def _call(errors: list[BaseException], function: Callable[[], Any]) -> Any:
    try:
        return await in_task_thread(function)
    except SystemExit as error:  # an asyncio task that raises it stops the loop
        errors.append(error)
