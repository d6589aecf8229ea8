"""Detects a child process whose handlers have leaked its file descriptors."""

import errno
import os
import sys

_OPEN_DESCRIPTORS = "/dev/fd"
_RESERVE = 16  # enough for most handlers, so that the child is replaced before a job fails


class Descriptors:
    """The descriptors of this process. Create it after the application has set its limit."""

    def __init__(self) -> None:
        # The system assigns the lowest free number, so this one is open only near the limit.
        self._first_reserved = f"{_OPEN_DESCRIPTORS}/{_limit() - _RESERVE}".encode()

    def are_running_out(self, has_failed: bool) -> bool:
        """True if the reserve is in use, or if a job has failed with over half the limit in use.

        The job's exception proves nothing: libraries replace it, and close what they had opened.
        """
        if not (has_failed or os.access(self._first_reserved, os.F_OK)):
            return False
        try:
            return len(os.listdir(_OPEN_DESCRIPTORS)) > _limit() // 2
        except OSError as error:
            return error.errno == errno.EMFILE


def _limit() -> int:
    limit = -1 if sys.platform == "win32" else os.sysconf("SC_OPEN_MAX")
    return sys.maxsize if limit < 0 else limit
