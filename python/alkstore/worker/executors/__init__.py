"""Executors run handlers. `base.py` defines the interface, and this module chooses among them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

from ..handlers import is_async
from ..outcomes import Outcome
from ..settings import Settings
from ..shutdown import Shutdown
from .base import Executor as Executor
from .threads import ThreadExecutor

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop


@contextmanager
def start_executors(
    settings: Settings,
    shutdown: Shutdown,
    loop: AbstractEventLoop | None,
    on_outcome: Callable[[Outcome], None],
) -> Iterator[dict[str, Executor]]:
    """Start the executors that the worker's handlers need, and yield the one for each queue."""
    async_queues = {queue for queue, handler in settings.handlers.items() if is_async(handler)}
    executors: dict[str, Executor] = {}
    with ExitStack() as stack:
        if len(async_queues) < len(settings.handlers):
            threads = ThreadExecutor(settings, shutdown, on_outcome)
            stack.enter_context(threads.running())
            executors |= dict.fromkeys(settings.handlers.keys() - async_queues, threads)
        if async_queues:
            from .coroutines import CoroutineExecutor  # importing asyncio is slow

            coroutines = CoroutineExecutor(settings, shutdown, on_outcome, loop)
            stack.enter_context(coroutines.running())
            executors |= dict.fromkeys(async_queues, coroutines)
        yield {queue: executors[queue] for queue in settings.handlers}
