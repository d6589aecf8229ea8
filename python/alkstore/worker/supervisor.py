"""The part of a worker that runs in the caller's thread: it starts the dispatcher and waits.

Python can raise KeyboardInterrupt anywhere in the main thread. Keeping all work in other threads
means that Ctrl-C never interrupts a database call, and that `run()` can return if a call hangs.
"""

from __future__ import annotations

import logging
import threading
import time

from ..engines.wakeup import Wakeup
from ..stop import StopToken
from .dispatcher import Dispatcher
from .settings import Caller, Settings
from .shutdown import Shutdown

log = logging.getLogger("alkstore")

_CHECK_INTERVAL_S = 1.0
_SHUTDOWN_TIMEOUT_S = 8.0  # for the last acks and releases and the lifespan, after the drain period


def run(settings: Settings, stop: StopToken, caller: Caller) -> None:
    """Run a worker until it has shut down, and raise any error that ended the dispatcher."""
    shutdown = Shutdown(settings, stop)
    dispatcher = Dispatcher(settings, shutdown, caller)
    thread = _DispatcherThread(dispatcher)
    try:
        thread.start()
        _wait(thread, shutdown)
    except BaseException:
        shutdown.force()
        dispatcher.wake()
        _wait(thread, shutdown)
        raise
    if thread.error is not None:
        raise thread.error


class _DispatcherThread(threading.Thread):
    def __init__(self, dispatcher: Dispatcher) -> None:
        super().__init__(name="dispatcher", daemon=True)
        self.error: BaseException | None = None
        self.finished = Wakeup()
        self._dispatcher = dispatcher

    def run(self) -> None:
        try:
            self._dispatcher.run()
        except BaseException as error:
            self.error = error
        finally:
            self.finished.notify()


def _wait(thread: _DispatcherThread, shutdown: Shutdown) -> None:
    # is_alive() is checked too, because a wait that Ctrl-C interrupted may have consumed the
    # notification.
    while thread.is_alive() and not thread.finished.wait(_CHECK_INTERVAL_S):
        if time.monotonic() >= shutdown.drain_deadline() + _SHUTDOWN_TIMEOUT_S:
            if shutdown.is_leaving_lifespan:
                log.warning("the lifespan has not ended; shutting down without waiting for it")
            else:
                log.warning("the database is not responding; shutting down without waiting for it")
            return
