"""Measures the memory of a child process, for `max_memory_mb`."""

import mmap
import os
import sys
from contextlib import suppress
lazy import resource

from .unix import ps
lazy from .win32 import working_set_bytes

_STATM = "/proc/self/statm"


def resident_mb() -> float:
    """Return this process's resident size in MiB, or its peak size if nothing else is known."""
    if sys.platform == "win32":
        return working_set_bytes() / 2**20
    with suppress(OSError, ValueError, IndexError), open(_STATM, "rb", buffering=0) as statm:
        return int(statm.read(256).split()[1]) * mmap.PAGESIZE / 2**20
    with suppress(ValueError):
        return int(ps("rss", os.getpid())) / 2**10
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return peak / (2**20 if sys.platform == "darwin" else 2**10)
