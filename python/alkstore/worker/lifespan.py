"""Enters an application's lifespan around the jobs of one process."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Iterator
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    ExitStack,
    contextmanager,
)
from typing import TYPE_CHECKING, Any, TypeAlias

from ..stop import StopToken

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

_STARTUP_CHECK_S = 0.02

Lifespan: TypeAlias = Callable[[], AbstractContextManager[Any] | AbstractAsyncContextManager[Any]]
# Runs a coroutine on the loop of the async handlers, and waits for it.
RunInLoop: TypeAlias = Callable[[Coroutine[Any, Any, None]], object]


@contextmanager
def entered(lifespan: Lifespan | None, run: RunInLoop) -> Iterator[None]:
    """Run the block inside a lifespan. It never sees the block's exception, so it cannot hide one.

    A sync lifespan runs in the calling thread, where it can use libraries that refuse to run inside
    an event loop. `run` is called only for an async one.
    """
    manager = None if lifespan is None else lifespan()
    if manager is None and lifespan is None:
        yield
    elif isinstance(manager, AbstractAsyncContextManager):
        holder = _Holder(manager)
        run(holder.enter())
        try:
            yield
        finally:
            run(holder.leave())
    elif isinstance(manager, AbstractContextManager):
        manager.__enter__()
        try:
            yield
        finally:
            manager.__exit__(None, None, None)
    else:
        raise TypeError(
            f"the lifespan returned {manager!r} instead of a context manager: decorate it with "
            "contextlib.contextmanager or contextlib.asynccontextmanager"
        )


@contextmanager
def entered_beside(loop: AbstractEventLoop, lifespan: Lifespan, stop: StopToken) -> Iterator[None]:
    """Like `entered`, for a loop in another thread. Setting `stop` cancels an async startup."""
    import asyncio
    from concurrent.futures import CancelledError

    is_entered = False

    def run(coroutine: Coroutine[Any, Any, None]) -> None:
        future = asyncio.run_coroutine_threadsafe(coroutine, loop)
        while not (is_entered or future.done()):
            if stop.wait(_STARTUP_CHECK_S):
                future.cancel()
        future.result()

    with ExitStack() as stack:
        try:
            stack.enter_context(entered(lifespan, run))
        except CancelledError:
            if not stop.is_set():
                raise
        is_entered = True
        yield


class _Holder:
    """Enters and leaves an async context manager in one task, as task groups require."""

    def __init__(self, manager: AbstractAsyncContextManager[Any]) -> None:
        self._manager = manager

    async def enter(self) -> None:
        import asyncio  # importing asyncio is slow

        self._leaving, started = asyncio.Event(), asyncio.get_running_loop().create_future()

        async def hold() -> BaseException | None:
            try:
                async with self._manager:
                    started.set_result(None)
                    await self._leaving.wait()
            except SystemExit as error:  # it would end the loop
                return error
            return None

        self._task = asyncio.create_task(hold(), name="lifespan")
        try:
            await asyncio.wait([started, self._task], return_when=asyncio.FIRST_COMPLETED)
        except asyncio.CancelledError:
            self._task.cancel()
            raise
        if not started.done():
            await self.leave()

    async def leave(self) -> None:
        self._leaving.set()
        if error := await self._task:
            raise RuntimeError(f"the lifespan raised {error!r}") from error
