"""Moves temporary files to a RAM disk, where creating databases and calling fsync are cheap."""

import multiprocessing.util
import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import patch

RAM_DISK = Path("/dev/shm")
MIN_FREE_BYTES = 8 * 2**30


def _is_usable() -> bool:
    """Containers usually have a small RAM disk that does not allow running programs."""
    if not os.access(RAM_DISK, os.W_OK):
        return False
    status = os.statvfs(RAM_DISK)
    return status.f_bavail * status.f_frsize >= MIN_FREE_BYTES and not status.f_flag & os.ST_NOEXEC


@contextmanager
def temporary_files_in_ram() -> Iterator[None]:
    """Point this process and its children to a new temporary directory, and delete it afterwards.

    Does nothing if TMPDIR is set or there is no usable RAM disk.
    """
    if "TMPDIR" in os.environ or not _is_usable():
        yield
        return
    # multiprocessing deletes its directory at exit, and prints an error if it is already gone.
    multiprocessing.util.get_temp_dir()
    # The prefix is short, because the path of a Unix socket is limited to about 100 bytes.
    with tempfile.TemporaryDirectory(prefix="ak", dir=RAM_DISK, ignore_cleanup_errors=True) as path:
        os.chmod(path, 0o755)  # the PostgreSQL server may run as another user
        with patch.dict(os.environ, TMPDIR=path), patch.object(tempfile, "tempdir", path):
            yield
