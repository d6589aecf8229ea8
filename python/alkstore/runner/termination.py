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
from ..stop import StopToken, is_duplicate

log = logging.getLogger("alkstore")

_SIGNALS = (signal.SIGTERM, signal.SIGINT)
_HANGUP = (signal.SIGHUP,) if hasattr(signal, "SIGHUP") else ()  # Windows has none


def stop_on_signals(stop: StopToken) -> None:
    """Set `stop` on SIGTERM, SIGINT or SIGHUP. A later SIGTERM or SIGINT raises SystemExit."""

    def handle(number: int, frame: FrameType | None) -> None:
        if stop._stopped_at is None:
            stop.set()
        elif number in _SIGNALS and not is_duplicate(stop._stopped_at):
            # Further signals must not interrupt the release of the jobs in flight.
            for ignored in _SIGNALS:
                signal.signal(ignored, signal.SIG_IGN)
            sys.exit(128 + number)

    for number in _SIGNALS + _HANGUP:
        # SIGHUP is left alone under nohup, and if the application handles it.
        if number in _SIGNALS or signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, handle)


def fork_if_process_1() -> None:
    """As process 1, continue in a child, while this process reaps orphans and forwards signals.

    Reaping in the worker's own process would take the exit statuses that handlers wait for.
    """
    if os.getpid() != 1 or threading.active_count() > 1:  # a fork would lose the other threads
        return
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    worker = os.fork()
    while worker:
        if (number := signal.sigwait(signal.valid_signals())) != signal.SIGCHLD:
            os.kill(worker, number)
        while (exited := os.waitpid(-1, os.WNOHANG))[0]:
            if exited[0] == worker:
                code = os.waitstatus_to_exitcode(exited[1])
                os._exit(code if code >= 0 else 128 - code)
    signal.pthread_sigmask(signal.SIG_SETMASK, mask)


@contextmanager
def restoring_signals() -> Iterator[None]:
    """Undo `stop_on_signals` at the end of the block."""
    handlers = {number: signal.getsignal(number) for number in _SIGNALS + _HANGUP}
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
