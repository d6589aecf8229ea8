"""Measures the memory of a child process, for `max_memory_mb`."""

from __future__ import annotations

import mmap
import os
import subprocess
import sys
from contextlib import suppress

_STATM = "/proc/self/statm"
_PS = "/bin/ps"
_PS_TIMEOUT_S = 2.0


def resident_mb() -> float:
    """Return this process's resident size in MiB, or its peak size if nothing else is known."""
    with suppress(OSError, ValueError, IndexError), open(_STATM, "rb", buffering=0) as statm:
        return int(statm.read(256).split()[1]) * mmap.PAGESIZE / 2**20
    with suppress(OSError, ValueError, subprocess.SubprocessError):
        command = [_PS, "-o", "rss=", "-p", str(os.getpid())]
        output = subprocess.check_output(command, stderr=subprocess.DEVNULL, timeout=_PS_TIMEOUT_S)
        return int(output) / 2**10
    import resource  # Windows lacks it

    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return peak / (2**20 if sys.platform == "darwin" else 2**10)
