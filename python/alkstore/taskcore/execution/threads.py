"""Runs a sync task from an async handler."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from ...job import JobHandle
from ...worker.executors.coroutines import in_task_thread


async def call_sync(
    function: Callable[[], Any], job: JobHandle[Any], on_cancel: Callable[[], object] = lambda: None
) -> Any:
    """Run a sync task in a thread, so that the event loop can run async middleware."""
    async_store: Any = job._store
    job._bind(async_store._sync_store)
    finished = asyncio.ensure_future(_outcome_of(function))
    try:
        value, error = await asyncio.shield(finished)
    except asyncio.CancelledError:
        on_cancel()
        # A thread cannot be stopped, and the job must not end before it does.
        value, error = await finished
        if error is None:
            raise
    finally:
        if finished.done() and not finished.cancelled():
            job._bind(async_store)
    if error is not None:
        raise error
    return value


async def _outcome_of(function: Callable[[], Any]) -> tuple[Any, SystemExit | None]:
    try:
        return await in_task_thread(function), None
    except SystemExit as error:  # an asyncio task that raises it stops the loop
        return None, error
