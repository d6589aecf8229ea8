"""Keeps a database's WAL files in place for as long as this process has connections to reuse.

In WAL mode, a connection holds two read locks even while it is idle. Closing any descriptor of a
file, as a copy does, releases the process's locks on that file. Another process then deletes the
-wal file or truncates the -shm file, and later commits of this process are lost.

An open file description lock does not have that flaw, so this module repeats both locks as such.
See https://sqlite.org/walformat.html#locks. The caller serializes all calls.
"""

from __future__ import annotations

import os
import struct
import sys
from contextlib import suppress

# On Windows, SQLite's own locks survive a copy.
CAN_KEEP_LOCKS = sys.platform in ("linux", "win32")

_SHARED_BYTE = 0x40000002  # of the database file
_IN_USE_BYTE = 128  # of the -shm file
_MAX_DESCRIPTORS = 128

FileId = tuple[int, int]

# By process and file. One is closed only after its file was deleted, because that too would release
# the locks of every connection in the process.
_descriptors: dict[tuple[int, FileId], int] = {}


def file_id(path: str) -> FileId | None:
    """Identify a file, which may have been deleted or replaced under the same name."""
    with suppress(OSError):
        status = os.stat(path)
        return status.st_dev, status.st_ino
    return None


class WalLocks:
    """The locks on one database. Like the -shm file, all connections of a process share them."""

    def __init__(self, path: str, file: FileId) -> None:
        self.connections = 0
        self._pid, self._path = os.getpid(), os.path.realpath(path)
        self._files = {_SHARED_BYTE: (self._path, file)}
        self._is_held = False

    def note_index(self) -> None:
        """Record which -shm file the connections use, after one of them has read the database."""
        if file := file_id(path := f"{self._path}-shm"):
            self._files.setdefault(_IN_USE_BYTE, (path, file))

    def acquire(self) -> bool:
        """Take the locks. Return False if that fails, or if the files are already gone."""
        if not self._is_held and _IN_USE_BYTE in self._files:
            with suppress(OSError):
                for byte, (path, file) in self._files.items():
                    _set_lock(path, file, byte, is_locked=True)
                self._is_held = all(file_id(path) == file for path, file in self._files.values())
        return self._is_held

    def release(self) -> None:
        if self._pid == os.getpid():  # a forked child shares its parent's locks
            for byte, (path, file) in self._files.items():
                _set_lock(path, file, byte, is_locked=False)


def _set_lock(path: str, file: FileId, byte: int, *, is_locked: bool) -> None:
    if sys.platform == "linux":
        import fcntl

        key = os.getpid(), file
        if is_locked and key not in _descriptors:
            for other, descriptor in list(_descriptors.items()):
                if other[0] == key[0] and not os.fstat(descriptor).st_nlink:
                    os.close(_descriptors.pop(other))
            if len(_descriptors) >= _MAX_DESCRIPTORS or file_id(path) != file:
                raise OSError(f"cannot lock {path}")
            _descriptors[key] = os.open(path, os.O_RDONLY)
        if key in _descriptors:
            kind = fcntl.F_RDLCK if is_locked else fcntl.F_UNLCK
            flock = struct.pack("hhqqi0q", kind, os.SEEK_SET, byte, 1, 0)
            fcntl.fcntl(_descriptors[key], fcntl.F_OFD_SETLK, flock)
