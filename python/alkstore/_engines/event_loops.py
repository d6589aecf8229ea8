"""Creates the event loops in which the application's async code runs.

psycopg refuses the proactor loop, which is Python's default on Windows. This module is outside
`worker` because async middleware also needs a loop in programs that only enqueue.
"""

import asyncio
import os
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from functools import cache
from importlib.util import find_spec
from selectors import SelectorKey, SelectSelector
from threading import Event, Thread
from typing import Any, NoReturn

from ..errors import AlkstoreError

_VARIABLE = "ALKSTORE_WINDOWS_LOOP"
_IS_WINDOWS = sys.platform == "win32"
_MAX_SOCKETS = 500  # select() accepts 512 on Windows
_POLL_S = 0.005
_LONGEST_SLEEP_S = 0.5  # on Windows, Ctrl-C does not interrupt select()


def new_event_loop() -> asyncio.AbstractEventLoop:
    return _SelectorLoop(_Selector()) if replaces_default_loop() else asyncio.new_event_loop()


@contextmanager
def running_in_thread(
    loop: asyncio.AbstractEventLoop,
    name: str,
    *,
    closes: bool = True,
    join_s: float | None = None,
    on_exit: Callable[[BaseException], object] = lambda error: None,
) -> Iterator[None]:
    """Run a loop in a new thread during the block, even if a task stops it or calls sys.exit().

    With `closes`, the thread finally cancels the remaining tasks and closes the loop.
    """
    pid, is_over = os.getpid(), Event()

    def run() -> None:
        with asyncio.Runner(loop_factory=lambda: loop) if closes else nullcontext():
            while not is_over.is_set() and os.getpid() == pid:
                try:
                    loop.run_forever()
                except (SystemExit, KeyboardInterrupt) as error:
                    on_exit(error)

    def stop() -> None:
        is_over.set()
        loop.stop()

    thread = Thread(target=run, name=name, daemon=True)
    thread.start()
    try:
        yield
    finally:
        loop.call_soon_threadsafe(stop)
        thread.join(join_s)


def replaces_default_loop() -> bool:
    """Return whether `new_event_loop` differs from asyncio's function."""
    if not _IS_WINDOWS:
        return False
    choice = os.environ.get(_VARIABLE)
    if choice not in (None, "", "selector", "proactor"):
        raise AlkstoreError(f"{_VARIABLE} must be 'selector' or 'proactor', not {choice!r}")
    if choice:
        return choice == "selector"
    return _has_psycopg()


@cache
def _has_psycopg() -> bool:
    return "psycopg" in sys.modules or find_spec("psycopg") is not None


class _SelectorLoop(asyncio.SelectorEventLoop):
    """Explains why it cannot start a subprocess. asyncio's own error has no message."""

    async def subprocess_exec(self, *args: Any, **kwargs: Any) -> NoReturn:
        raise NotImplementedError(
            "the selector event loop, which psycopg needs on Windows, cannot start subprocesses: "
            f"use asyncio.to_thread(subprocess.run, ...), or set {_VARIABLE}=proactor"
        )

    subprocess_shell = subprocess_exec


class _Selector(SelectSelector):
    """Polls in groups if select() would refuse so many sockets, which would end the loop."""

    def select(self, timeout: float | None = None) -> list[tuple[SelectorKey, int]]:
        timeout = _LONGEST_SLEEP_S if timeout is None else min(timeout, _LONGEST_SLEEP_S)
        if len(self.get_map()) <= _MAX_SOCKETS:
            return super().select(timeout)
        keys, ready = list(self.get_map().values()), []
        for start in range(0, len(keys), _MAX_SOCKETS):
            with SelectSelector() as group:
                for key in keys[start : start + _MAX_SOCKETS]:
                    group.register(key.fileobj, key.events, key.data)
                ready += group.select(0)
        if not ready:
            time.sleep(min(timeout, _POLL_S))
        return ready
