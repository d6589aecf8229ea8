"""Connects the sync code that runs inline jobs with the caller's thread and event loop."""

import asyncio
import os
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from queue import SimpleQueue
from threading import Lock, Thread, get_ident
from typing import Any

from ...._engines.async_bridge import complete
from ...._engines.event_loops import new_event_loop
from ....stop import running_loop

# By process ID and level. They are kept, because async clients stay bound to their first loop.
_loops: dict[tuple[int, int], asyncio.AbstractEventLoop] = {}


def _background_loop(level: int) -> asyncio.AbstractEventLoop:
    if (key := (os.getpid(), level)) not in _loops:
        loop = new_event_loop()
        if _loops.setdefault(key, loop) is loop:
            Thread(target=loop.run_forever, name="alkstore inline", daemon=True).start()
        else:
            loop.close()
    return _loops[key]


class Caller:
    """One enqueue call. Async tasks run on `loop`, or on a background loop without one."""

    def __init__(self, outer: Caller | None, loop: asyncio.AbstractEventLoop | None) -> None:
        self.loop = loop
        self.level: int = outer.level if outer else 0
        self.is_cancelled = False
        self._mailbox: _Mailbox = _Mailbox()
        self._interrupt: Callable[[], object] = lambda: None
        self._thread_id: int | None = None if loop else get_ident()
        if outer and loop is None:
            if outer._thread_id == self._thread_id:
                self._mailbox = outer._mailbox
            if running_loop() is None:
                self.loop = outer.loop
        for (_, level), background in list(_loops.items()):
            if loop is None and background is running_loop():
                self.level = level + 1  # this sync call blocks that loop

    def wait_for(self, coroutine: Coroutine[Any, Any, object]) -> None:
        """Run a coroutine with the current context."""
        loop = self.loop or _background_loop(self.level)
        done: Future[None] = Future()

        async def run() -> None:
            task: Any = asyncio.current_task()
            self._interrupt = partial(loop.call_soon_threadsafe, task.cancel)
            try:
                await coroutine
            except BaseException as error:  # SystemExit would end the loop
                done.set_exception(error)
            else:
                done.set_result(None)

        try:
            self._mailbox.serve(lambda: asyncio.run_coroutine_threadsafe(run(), loop), done)
        except KeyboardInterrupt:
            self.cancel()
            raise
        done.result()

    def cancel(self) -> None:
        self.is_cancelled = True
        with suppress(RuntimeError):  # the loop is closed
            self._interrupt()

    def call[T](self, function: Callable[[], T]) -> T:
        """Call a function in the caller's thread if that is waiting, as sqlite3 requires."""
        return self._mailbox.call(function)


class _Mailbox:
    """Lets a thread that waits for a coroutine make calls for it."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._requests: SimpleQueue[tuple[Callable[[], Any], Future[Any]] | None] | None = None

    def serve(self, start: Callable[[], object], done: Future[None]) -> None:
        requests: SimpleQueue[Any] = SimpleQueue()
        self._requests = requests
        done.add_done_callback(lambda _: requests.put(None))
        try:
            start()
            while request := requests.get():
                function, reply = request
                complete(reply, function)
        finally:
            with self._lock:
                self._requests = None
            while not requests.empty():
                if request := requests.get():
                    request[1].cancel()

    def call[T](self, function: Callable[[], T]) -> T:
        reply: Future[T] = Future()
        with self._lock:
            if requests := self._requests:
                requests.put((function, reply))
        return reply.result() if requests else function()
