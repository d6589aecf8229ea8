"""Files that prove that a worker and its child processes are dead.

Each of these processes holds a shared lock on the worker's file, and a fork inherits it. The lock
survives a freeze, an outage and a network cut. A missing file proves nothing, so deleting is safe.

A file has one JSON value on each line. The first identifies the file itself, because nobody holds a
lock on a copy.
"""

import errno
import json
import os
import socket
import stat
import sys
import tempfile
import time
from collections.abc import Iterable
from contextlib import suppress
from io import FileIO
from pathlib import Path
from typing import Any
lazy import ctypes
lazy import fcntl

_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
_ABANDONED_AFTER_S = 7 * 86400


def machine() -> str:
    """Identify the kernel that holds the locks. Containers share it, but not their host names."""
    with suppress(OSError):
        return _BOOT_ID.read_text(encoding="ascii")
    return socket.gethostname()


def private_folder(parent: Path | None) -> Path:
    """Create this user's folder in `parent`, or in a default location. Raises OSError."""
    if parent is None:
        # A service's temporary directory may not survive its restart, so that is the last choice.
        state = os.environ.get("LOCALAPPDATA" if sys.platform == "win32" else "XDG_STATE_HOME", "")
        with suppress(OSError, RuntimeError):
            if os.path.isabs(state):
                return private_folder(Path(state))
            if Path.home().is_dir():
                return private_folder(Path.home() / ".local/state")
        parent = Path(tempfile.gettempdir())
    folder = parent / ("alkstore" if sys.platform == "win32" else f"alkstore-{os.geteuid()}")
    folder.mkdir(0o700, parents=True, exist_ok=True)
    if sys.platform != "win32":
        found = folder.lstat()
        if not stat.S_ISDIR(found.st_mode) or found.st_uid != os.geteuid() or found.st_mode & 0o022:
            raise PermissionError(f"{folder} must be a directory that only this user can change")
    if not os.access(folder, os.W_OK):
        raise PermissionError(f"{folder} is read-only")
    return folder


class LockFile:
    """A new file that is locked until `remove()` or the end of the process. Raises OSError."""

    def __init__(self, path: Path, header: object) -> None:
        self.path = path
        # The garbage collector must not release the lock, because handlers can outlive the worker.
        self._descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o600)
        self._file = FileIO(self._descriptor, "r+", closefd=False)
        try:
            _lock(self._descriptor)
            if _is_unlocked(path):
                raise OSError(f"the file system of {path.parent} does not support locks")
            self.append([_identity(self._descriptor), header])
            self._header_bytes = self._file.tell()
        except BaseException:
            self.remove()
            raise

    def append(self, lines: Iterable[object]) -> None:
        data = "".join(f"{json.dumps(line)}\n" for line in lines).encode()
        if self._file.write(data) != len(data):
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    def replace(self, lines: Iterable[object]) -> None:
        """Replace the lines after the header."""
        self._file.seek(self._header_bytes)
        self.append(lines)
        self._file.truncate()

    def remove(self) -> None:
        with suppress(OSError):
            self._file.truncate(0)  # Windows can delete it only after it has been unlocked
        self._file.close()
        os.close(self._descriptor)
        with suppress(OSError):
            self.path.unlink()


def hold(path: Path) -> None:
    """Share the lock on a worker's file until this process ends."""
    with suppress(OSError):
        _lock(os.open(path, os.O_RDONLY))


def read_if_dead(path: Path) -> list[Any]:
    """Return the header and the other lines of a dead worker's file, or else an empty list."""
    lines = []
    with suppress(OSError):
        if path.stat().st_size and _is_unlocked(path):  # a file is empty until it has been locked
            with path.open("rb") as file:
                for line in file:
                    with suppress(ValueError):  # the worker may have died while it wrote
                        lines.append(json.loads(line))
                if lines[:1] == [_identity(file.fileno())]:
                    return lines[1:]
    return []


def remove_abandoned(folder: Path) -> None:
    """Delete old files that no worker has used, such as those from before a reboot."""
    for path in folder.glob("*.worker"):
        with suppress(OSError):
            if path.stat().st_mtime < time.time() - _ABANDONED_AFTER_S and _is_unlocked(path):
                path.unlink()


def _identity(descriptor: int) -> list[int]:
    found = os.fstat(descriptor)
    return [found.st_dev, found.st_ino]


def _lock(descriptor: int) -> None:
    """On Windows, having the file open is the lock."""
    if sys.platform != "win32":
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)


def _is_unlocked(path: Path) -> bool:
    if sys.platform == "win32":
        kernel = ctypes.WinDLL("kernel32")
        kernel.CreateFileW.restype = ctypes.c_ssize_t
        read_data, no_sharing, open_existing = 1, 0, 3
        handle = kernel.CreateFileW(str(path), read_data, no_sharing, None, open_existing, 0, None)
        if handle == -1:
            return False
        kernel.CloseHandle(ctypes.c_void_p(handle))
    else:
        with path.open("r+b") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return False
            fcntl.flock(file, fcntl.LOCK_UN)  # another thread may have forked meanwhile
    return True
