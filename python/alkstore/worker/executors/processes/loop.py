"""The event loop on which a child process runs its async handlers and an async lifespan."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from traceback import StackSummary
from typing import Any

from ....job import JobHandle
from ...handlers import Route
from ...outcomes import timeout_error


class Loop:
    """It is not the thread's current loop, so a sync handler cannot close it by accident."""

    def __init__(self) -> None:
        self._runner = asyncio.Runner(loop_factory=asyncio.new_event_loop)
        self._loop: asyncio.AbstractEventLoop | None = None  # created on first use
        self._spare: asyncio.AbstractEventLoop | None = None  # for sync handlers

    def is_closed(self) -> bool:
        return self._loop is not None and self._loop.is_closed()

    def close(self) -> None:
        if not self.is_closed():
            self._runner.close()
        if self._spare:
            self._spare.close()

    def run(self, coroutine: Coroutine[Any, Any, object]) -> object:
        """Run a coroutine to its end, even if it stops the loop or a subtask calls sys.exit()."""
        loop = self._loop = self._runner.get_loop()
        task = loop.create_task(coroutine)
        finished: list[None] = []  # task.done() could leave the stop pending for the next run
        task.add_done_callback(lambda _: finished.append(loop.stop()))
        while not finished:
            with suppress(SystemExit, KeyboardInterrupt):  # the task that raised it has kept it
                loop.run_forever()
        return task.result()

    async def call(
        self, route: Route, job: JobHandle[Any], on_timeout: Callable[[str], None]
    ) -> object:
        """Await a handler. At its time limit, pass its stack to `on_timeout` and cancel it."""
        handling = route.handler(job)
        if route.timeout_s is None:
            return await handling

        def expire(task: asyncio.Task[Any], error: TimeoutError) -> None:
            if job._is_timed:
                on_timeout(_stack_of(handling))
                job._time_out(error)
                task.cancel()

        task, timeout = asyncio.current_task(), timeout_error(route.timeout_s)
        assert task is not None
        timer = task.get_loop().call_later(route.timeout_s, expire, task, timeout)
        try:
            return await handling
        except asyncio.CancelledError as error:
            if job._timeout is None:
                raise
            raise timeout from error
        finally:
            timer.cancel()

    def restore_current(self) -> None:
        """Replace the thread's current loop if an earlier sync handler closed or removed it."""
        with suppress(RuntimeError, DeprecationWarning):
            if not asyncio.get_event_loop().is_closed():
                return
        if self._spare is None or self._spare.is_closed():
            self._spare = asyncio.new_event_loop()
        asyncio.set_event_loop(self._spare)


def _stack_of(coroutine: Any) -> str:
    frames = []
    while frame := getattr(coroutine, "cr_frame", None):
        frames.append((frame, frame.f_lineno))
        coroutine = coroutine.cr_await
    return "".join(["Awaiting (most recent call last):\n", *StackSummary.extract(frames).format()])
