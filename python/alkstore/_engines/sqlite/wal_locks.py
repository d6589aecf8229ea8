"""Keeps a database's WAL files in place for as long as this process has connections to it.

In WAL mode, a connection holds two read locks even while it is idle. Closing any descriptor of a
file, as a copy does, releases the process's locks on that file. Another process then deletes the
-wal file or truncates the -shm file, and later commits are lost.

An open file description lock does not have that flaw, so this module repeats both locks as such.
See https://sqlite.org/walformat.html#locks.
"""

import os
import struct
import sys
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from threading import RLock
from weakref import finalize

try:
    import fcntl

    CAN_KEEP_LOCKS = sys.platform == "linux"
except ImportError:
    CAN_KEEP_LOCKS = sys.platform == "win32"  # there, SQLite's own locks survive a copy

# Linux's numbers on every architecture. fcntl lacks the names if Python was built for an old glibc.
_F_OFD_GETLK, _F_OFD_SETLK = 36, 37
_FLOCK = struct.Struct("hhqqi0q")  # the kind of lock, whence, start, length and process ID
_SHARED_BYTE = 0x40000002  # of the database file
_WRITE_BYTE, _IN_USE_BYTE = 120, 128  # of the -shm file
_MAX_UNUSED_DESCRIPTORS = 32

FileId = tuple[int, int]
# A process and a file. A server written in C, such as uWSGI, may fork without Python's hooks.
_Key = tuple[int, FileId]

# A descriptor outlives its lock, because closing it would release the locks of the application's
# own connections. The most recently used is last.
_descriptors: dict[_Key, int] = {}
_joined: dict[_Key, WalLocks] = {}
_lock = RLock()  # reentrant, because the garbage collector can close a connection at any time


def file_id(file: str | int) -> FileId | None:
    """Identify a file, which may have been deleted or replaced under the same name."""
    with suppress(OSError):
        status = os.stat(file)
        return status.st_dev, status.st_ino
    return None


class WalLocks:
    """The locks on one database. Like the -shm file, all connections of a process share them."""

    def __init__(self, path: str, file: FileId) -> None:
        self._connections = 0
        self._pid, self._path, self._file = os.getpid(), os.path.realpath(path), file
        self._files = {_SHARED_BYTE: (self._path, file)}
        self._is_held = False

    @classmethod
    def join(cls, path: str, file: FileId) -> WalLocks:
        """Count a connection that has not read the database yet, and return the file's locks."""
        key, new = (os.getpid(), file), cls(path, file)
        with _lock:
            locks = _joined.get(key, new)
            locks._connections += 1
            _joined[key] = locks
        return locks

    def note_index(self) -> None:
        """Record which -shm file the connections use, after one of them has read the database."""
        with _lock:
            if file := file_id(path := f"{self._path}-shm"):
                self._files.setdefault(_IN_USE_BYTE, (path, file))

    def acquire(self) -> bool:
        """Take the locks. Return False if that fails, or if the files are already gone."""
        if not self._is_held and _IN_USE_BYTE in self._files:
            with _lock, suppress(OSError):
                if sys.platform == "linux" and CAN_KEEP_LOCKS:
                    for byte, (path, file) in self._files.items():
                        _set_lock(_open(path, file), byte, _F_OFD_SETLK, fcntl.F_RDLCK)
                self._is_held = all(file_id(path) == file for path, file in self._files.values())
        return self._is_held

    def leave(self) -> None:
        """Stop counting a connection. Close it afterwards, so that it can remove the -wal file."""
        if self._pid == os.getpid():  # a forked child must not release its parent's locks
            with _lock:
                self._connections -= 1
                if not self._connections:
                    self._release()
                    with suppress(OSError, KeyError):  # the garbage collector may run it meanwhile
                        _close_unused()
                    del _joined[self._pid, self._file]

    def leave_with(self, connection: object) -> Callable[[], None]:
        """Call `leave` once: from the returned function, or when the connection or program ends."""
        pending = [self]

        # The finalizer cannot be returned instead, because it does nothing in late exit handlers.
        def leave_once() -> None:
            with suppress(IndexError):
                pending.pop().leave()

        finalize(connection, leave_once)
        return leave_once

    def _release(self) -> None:
        """Replace the locks with ordinary ones, which end with SQLite's last connection.

        A copy may have released those, and the application's connections and exit handlers still
        need them.
        """
        if sys.platform == "linux":
            for byte, (_, file) in self._files.items():
                if (descriptor := _descriptors.get((self._pid, file))) is not None:
                    if self._is_held:
                        with suppress(OSError):
                            _set_lock(descriptor, byte, fcntl.F_SETLK, fcntl.F_RDLCK)
                    with suppress(OSError):  # a sandbox may not support this kind of lock
                        _set_lock(descriptor, byte, _F_OFD_SETLK, fcntl.F_UNLCK)
        self._is_held = False


def is_process_writing(file: FileId) -> bool:
    """True if any connection of this process holds the write lock. Only Linux reports that."""
    pid = os.getpid()
    if sys.platform == "linux":
        with suppress(KeyError, OSError):
            _, shm = _joined[pid, file]._files[_IN_USE_BYTE]
            lock = _FLOCK.pack(fcntl.F_RDLCK, os.SEEK_SET, _WRITE_BYTE, 1, 0)
            *_, holder = _FLOCK.unpack(fcntl.fcntl(_descriptors[pid, shm], _F_OFD_GETLK, lock))
            return bool(holder == pid)
    return False


def _set_lock(descriptor: int, byte: int, command: int, kind: int) -> None:
    if sys.platform == "linux":
        fcntl.fcntl(descriptor, command, _FLOCK.pack(kind, os.SEEK_SET, byte, 1, 0))


def _open(path: str, file: FileId) -> int:
    """Return this process's descriptor of a file, opening it if necessary."""
    key = os.getpid(), file
    descriptor = _descriptors.pop(key, None)
    if descriptor is None or file_id(descriptor) != file:
        if file_id(path) != file:
            raise OSError(f"cannot lock {path}")
        descriptor = os.open(path, os.O_RDONLY)
    _descriptors[key] = descriptor
    return descriptor


def _close_unused() -> None:
    """Close the unused descriptors of deleted files, and the oldest ones if there are too many."""
    in_use = {file for locks in _joined.copy().values() for _, file in locks._files.values()}
    unused = []
    for key, descriptor in _descriptors.copy().items():
        pid, file = key
        if file in in_use:
            continue
        if pid != os.getpid() or file_id(descriptor) != file:  # a daemon closes all descriptors
            del _descriptors[key]
        elif os.fstat(descriptor).st_nlink:
            unused.append(key)
        else:
            os.close(_descriptors.pop(key))
    if len(unused) >= _MAX_UNUSED_DESCRIPTORS:
        _close_if_only_descriptor(unused[: -_MAX_UNUSED_DESCRIPTORS // 2])


def _close_if_only_descriptor(keys: list[_Key]) -> None:
    """Close each descriptor unless the process has another one, and perhaps locks, on its file."""
    by_file = defaultdict(list)
    for descriptor in map(int, os.listdir("/proc/self/fd")):
        by_file[file_id(descriptor)].append(descriptor)
    for pid, file in keys:
        if by_file[file] == [_descriptors[pid, file]]:
            os.close(_descriptors.pop((pid, file)))


def _after_fork_in_child() -> None:
    """Close the inherited descriptors, which would keep the locks of a parent that is killed."""
    global _lock
    _lock = RLock()
    if _descriptors:
        with suppress(OSError):
            _close_if_only_descriptor(list(_descriptors))
    _descriptors.clear()
    _joined.clear()


if hasattr(os, "register_at_fork"):  # Windows has no fork
    os.register_at_fork(after_in_child=_after_fork_in_child)
