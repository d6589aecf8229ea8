"""Keeps SQLite connections out of forked processes.

SQLite records in memory which locks its process holds on a file. A child inherits that record but
not the locks. If it opens a connection while an inherited one exists, SQLite assumes locks that the
child does not hold, and commits can be lost. Connections are therefore closed before a fork, and
each process reopens its own on demand.
"""

from __future__ import annotations

import os
import threading
from typing import Protocol
from weakref import WeakSet


class Closable(Protocol):
    path: str

    def close_for_fork(self) -> bool:
        """Close the connection until `after_fork`. Return False, unchanged, if it is in use."""
        ...

    def after_fork(self) -> None:
        """Allow reconnecting. Only called if `close_for_fork` returned True."""
        ...


_lock = threading.RLock()  # held during a fork, so that no session is registered meanwhile
_sessions: WeakSet[Closable] = WeakSet()
_closed: list[Closable] = []  # closed for the fork in progress
_left_open: set[str] = set()  # paths that could not be closed for the fork in progress
_inherited: set[str] = set()  # paths that this process must never open


def register(session: Closable) -> None:
    with _lock:
        _sessions.add(session)


def is_inherited(path: str) -> bool:
    """Whether this process was forked with a connection to the file left open."""
    return path in _inherited


def _before_fork() -> None:
    _lock.acquire()
    for session in _sessions:
        if session.close_for_fork():
            _closed.append(session)
        else:
            _left_open.add(session.path)


def _after_fork() -> None:
    while _closed:
        _closed.pop().after_fork()
    _left_open.clear()
    _lock.release()


def _after_fork_in_child() -> None:
    _inherited.update(_left_open)
    _after_fork()


if hasattr(os, "register_at_fork"):  # Windows has no fork
    os.register_at_fork(
        before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork_in_child
    )
