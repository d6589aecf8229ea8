"""Gives processes that handlers fork the default response to SIGTERM and SIGINT.

A child inherits the handlers with which the worker shuts down gracefully. It would ignore
`terminate()`, and a `multiprocessing.Pool` would then wait for it forever.

This applies only while a worker is running, so a program can still call `StopToken.on_signals()`
first and then fork its workers. It applies to every thread, because a pool replaces its processes
from a thread of its own.
"""

import os
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

_DEFAULTS: dict[int, Any] = {
    signal.SIGTERM: signal.SIG_DFL,
    signal.SIGINT: signal.default_int_handler,
}

_users: list[None] = []  # one entry for each open block; append and pop are atomic
_forking = threading.local()  # `mask` is the thread's signal mask, while that thread forks


@contextmanager
def default_signals_in_children() -> Iterator[None]:
    """Reset the signal handlers in every process that is forked during the block."""
    _users.append(None)
    try:
        yield
    finally:
        del _users[-1:]  # a child that has cleared the list may leave the block too


def _before_fork() -> None:
    # Python discards signals that arrive while a child starts, so hold them until it is ready.
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _DEFAULTS) if _users else None


def _restore_mask() -> None:
    if _forking.mask is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


def _after_fork_in_child() -> None:
    _users.clear()
    if _forking.mask is not None:
        # An event loop's descriptor would deliver the child's signals to the parent.
        signal.set_wakeup_fd(-1)
        for number, default in _DEFAULTS.items():
            if callable(signal.getsignal(number)):
                signal.signal(number, default)
    _restore_mask()


if hasattr(os, "register_at_fork"):  # Windows cannot fork
    os.register_at_fork(
        before=_before_fork, after_in_parent=_restore_mask, after_in_child=_after_fork_in_child
    )
