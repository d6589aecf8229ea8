"""Sleeps until a process writes to a database's write-ahead log, which Linux reports by inotify.

The watch opens none of the database's files, so it cannot release SQLite's locks. It only says
when to poll: a commit becomes visible after its writes have been flushed, and nothing reports that.
"""

import os
import sys
import time
import weakref
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from math import inf
lazy import ctypes  # an optional part of Python
lazy import selectors

# The range of the intervals at which the notifier polls by itself.
MIN_INTERVAL_S, MAX_INTERVAL_S = 0.0005, 0.025
_LONGEST_WAIT_S = 0.5  # the delay of the first commit whose writes are not reported
# While a commit is expected, the interval is this fraction of the time that it has taken.
_INTERVAL_PER_COMMIT_S = 1 / 4
# After the commit, it is this multiple of the time since the last write. A few polls are still
# needed, because the writes of a second commit may have been reported with those of the first.
_INTERVAL_PER_QUIET_S, _MIN_QUIET_WAIT_S = 3, 0.01
_BURST_GAP_S = 0.1  # after this long without a write, a burst of writes and commits has ended
_DISTRUST_S = 600.0  # how long the notifier polls by itself after an unreported commit
_IN_MODIFY = 2


class WalWatch:
    """An inotify instance, and the timing of the polls that follow a write.

    Some file systems accept a watch and report nothing, or only local writes. The watch therefore
    lengthens a wait only if it has reported a write, and has not missed a commit lately.
    """

    def __init__(self, path: str, stack: ExitStack) -> None:
        self._wal = os.fsencode(os.path.realpath(path) + "-wal")  # SQLite resolves symlinks too
        self._owner_pid = os.getpid()
        self._libc = ctypes.CDLL(None)
        self._inotify: int = self._libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        if self._inotify < 0:
            raise OSError("inotify is unavailable, or the user has too many instances")
        stack.callback(os.close, self._inotify)
        # Not a socket, which test suites may forbid. It stays open while any thread can reach this
        # object, or a late interrupt could write to another file with the same descriptor.
        self._interrupts = os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)
        weakref.finalize(self, os.close, self._interrupts).atexit = False
        self._selector = stack.enter_context(selectors.DefaultSelector())
        self._selector.register(self._inotify, selectors.EVENT_READ)
        self._selector.register(self._interrupts, selectors.EVENT_READ)
        self._version = (0, 0)  # connections are numbered from 1
        self._expects_commit = False
        self._first_write_at = self._last_write_at = self._missed_at = -inf

    def is_inherited(self) -> bool:
        """True in a forked child, where reading an event would take it from the parent."""
        return os.getpid() != self._owner_pid

    def is_trusted(self) -> bool:
        return self._last_write_at > -inf and time.monotonic() > self._missed_at + _DISTRUST_S

    def read_writes(self) -> None:
        """Record the writes that have been reported. Call this before each poll."""
        try:
            os.read(self._inotify, 4096)  # the kernel merges equal events
        except BlockingIOError:
            return
        now = time.monotonic()
        if not self._expects_commit or now > self._last_write_at + _BURST_GAP_S:
            self._first_write_at = now
        self._last_write_at, self._expects_commit = now, True

    def record_poll(self, version: tuple[int, int]) -> None:
        """Record a result of the session's `data_version`."""
        if version[0] != self._version[0]:
            # SQLite deletes the log when its last connection closes, as before a fork. If this call
            # fails, no write is reported, and the watch is never trusted.
            self._libc.inotify_add_watch(self._inotify, self._wal, _IN_MODIFY)
            self._last_write_at, self._expects_commit = -inf, True
        elif version != self._version:
            if not self._expects_commit:
                self.read_writes()  # the commit may have begun just before the poll
                if time.monotonic() > self._last_write_at + _BURST_GAP_S:
                    self._missed_at = time.monotonic()
            self._expects_commit = False
        self._version = version

    def wait(self, at_most_s: float) -> None:
        """Sleep until another poll is worthwhile."""
        quiet_s = time.monotonic() - self._last_write_at
        wait_s, pause_s = max(quiet_s * _INTERVAL_PER_QUIET_S, _MIN_QUIET_WAIT_S), MIN_INTERVAL_S
        if self._expects_commit and quiet_s < inf:
            wait_s = quiet_s * _INTERVAL_PER_COMMIT_S
            # A large transaction writes all the time, and must not cause a poll for each page.
            writing_s = self._last_write_at - self._first_write_at
            pause_s = min(max(pause_s, writing_s * _INTERVAL_PER_COMMIT_S), MAX_INTERVAL_S)
        wait_s = min(wait_s, at_most_s, _LONGEST_WAIT_S)
        if wait_s <= pause_s:
            time.sleep(pause_s)
        elif events := self._selector.select(wait_s):
            time.sleep(MIN_INTERVAL_S)  # the first of a commit's writes has ended the wait
            if any(key.fd == self._interrupts for key, _ in events):
                with suppress(BlockingIOError):  # under gevent, a forked child can read it first
                    os.eventfd_read(self._interrupts)

    def interrupt(self) -> None:
        """End the current or next wait. Any thread may call this."""
        if not self.is_inherited():
            os.eventfd_write(self._interrupts, 1)


@contextmanager
def watching(path: str) -> Iterator[WalWatch | None]:
    """Yield a watch of the database's log, or None if it cannot be set up."""
    with ExitStack() as stack:
        watch = None
        if sys.platform == "linux":
            try:
                watch = WalWatch(path, stack)
            except Exception:  # a sandbox can raise any class, and polling always works
                stack.close()
        yield watch
