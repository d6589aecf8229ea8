"""How the worker's process ends: signals, and exiting although a handler is still running."""

from __future__ import annotations

import atexit
import logging
import os
import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from types import FrameType
from typing import NoReturn

from ..engines.wakeup import Wakeup
from ..stop import StopToken

log = logging.getLogger("alkstore")

_SIGNALS = (signal.SIGTERM, signal.SIGINT)


def stop_on_signals(stop: StopToken) -> None:
    """Set `stop` on SIGTERM or SIGINT. If it is already set, raise SystemExit instead."""

    def handle(number: int, frame: FrameType | None) -> None:
        if not stop.is_set():
            stop.set()
            return
        # Further signals must not interrupt the release of the jobs in flight.
        for ignored in _SIGNALS:
            signal.signal(ignored, signal.SIG_IGN)
        sys.exit(128 + number)

    for number in _SIGNALS:
        signal.signal(number, handle)


@contextmanager
def restoring_signals() -> Iterator[None]:
    """Undo `stop_on_signals` at the end of the block."""
    handlers = {number: signal.getsignal(number) for number in _SIGNALS}
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, signal.SIG_DFL if handler is None else handler)


def limit_wait_at_exit(status: int, wait_s: float) -> None:
    """When Python exits, wait at most `wait_s` for other threads, then exit with `status`.

    Python waits for non-daemon threads and for every ThreadPoolExecutor, so a job could otherwise
    keep running here while another worker runs it too. The atexit handlers run, without a time
    limit, only if the threads end in time. If `wait_s` is 0, they never run.
    """
    exiting, threads_ended = Wakeup(), Wakeup()

    def watch() -> None:
        exiting.wait()
        if not threads_ended.wait(wait_s):
            log.warning("threads of the application are still running; exiting without them")
            _exit_now(status)

    def before_joining_threads() -> None:
        if wait_s == 0:
            _exit_now(status)
        exiting.notify()

    # Since Python 3.12, a thread cannot be started during the exit.
    threading.Thread(target=watch, name="exit", daemon=True).start()
    # This is the only hook that runs before the threads are joined; concurrent.futures uses it too.
    # Both kinds of hooks run in reverse order of registration, so these two run first.
    vars(threading)["_register_atexit"](before_joining_threads)
    atexit.register(threads_ended.notify)


def _exit_now(status: int) -> NoReturn:
    if multiprocessing := sys.modules.get("multiprocessing"):
        for child in multiprocessing.active_children():  # such as a handler's process pool
            child.kill()
    for stream in (sys.stdout, sys.stderr):
        with suppress(Exception):
            stream.flush()
    os._exit(status)
