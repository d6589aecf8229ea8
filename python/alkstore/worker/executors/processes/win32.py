"""The Windows API calls that the standard library does not offer."""

from __future__ import annotations

import ctypes
import sys
import time
from ctypes import Structure, byref, c_int64, c_size_t, c_uint32, c_void_p, sizeof
from typing import Any

_BASIC_ACCOUNTING_INFORMATION, _EXTENDED_LIMIT_INFORMATION = 1, 9
_DIE_ON_UNHANDLED_EXCEPTION = 0x400  # otherwise, a crashed process may wait in a dialog box
_KILL_ON_JOB_CLOSE = 0x2000
_PROCESS_TERMINATE, _PROCESS_SET_QUOTA = 0x1, 0x100
_CURRENT_PROCESS = c_void_p(-1)
_KILL_INTERVAL_S = 0.002

if sys.platform == "win32":
    _kernel32 = ctypes.WinDLL("kernel32", use_last_error=True)
    _kernel32.CreateJobObjectW.restype = _kernel32.OpenProcess.restype = c_void_p
else:  # tools import every module
    _kernel32: Any = None


class _BasicLimits(Structure):  # JOBOBJECT_BASIC_LIMIT_INFORMATION
    _fields_ = (
        ("time_limits", c_int64 * 2),
        ("flags", c_uint32),
        ("working_set_limits", c_size_t * 2),
        ("process_limit", c_uint32),
        ("affinity", c_size_t),
        ("classes", c_uint32 * 2),
    )


class _Limits(Structure):  # JOBOBJECT_EXTENDED_LIMIT_INFORMATION
    _fields_ = (("basic", _BasicLimits), ("io", c_int64 * 6), ("memory", c_size_t * 4))


class _Accounting(Structure):  # JOBOBJECT_BASIC_ACCOUNTING_INFORMATION
    _fields_ = (
        ("times", c_int64 * 4),
        ("page_faults", c_uint32),
        ("total_processes", c_uint32),
        ("active_processes", c_uint32),
        ("terminated_processes", c_uint32),
    )


class _MemoryCounters(Structure):  # PROCESS_MEMORY_COUNTERS
    _fields_ = (
        ("size", c_uint32),
        ("page_faults", c_uint32),
        ("peak_working_set", c_size_t),
        ("working_set", c_size_t),
        ("pools_and_page_file", c_size_t * 6),
    )


def _call(name: str, *arguments: object) -> int:
    result: int = getattr(_kernel32, name)(*arguments)
    if sys.platform == "win32" and not result:
        raise ctypes.WinError(ctypes.get_last_error())
    return result


def working_set_bytes() -> int:
    """Return the resident size of this process."""
    counters = _MemoryCounters()
    _call("K32GetProcessMemoryInfo", _CURRENT_PROCESS, byref(counters), sizeof(counters))
    return int(counters.working_set)


class JobObject:
    """A set of processes and their descendants, which Windows kills when this process ends."""

    def __init__(self) -> None:
        self._handle = c_void_p(_call("CreateJobObjectW", None, None))
        limits = _Limits(_BasicLimits(flags=_KILL_ON_JOB_CLOSE | _DIE_ON_UNHANDLED_EXCEPTION))
        information = _EXTENDED_LIMIT_INFORMATION, byref(limits), sizeof(limits)
        _call("SetInformationJobObject", self._handle, *information)

    def add(self, pid: int) -> None:
        process = c_void_p(_call("OpenProcess", _PROCESS_TERMINATE | _PROCESS_SET_QUOTA, 0, pid))
        try:
            _call("AssignProcessToJobObject", self._handle, process)
        finally:
            _call("CloseHandle", process)

    def kill(self) -> None:
        """Kill all the processes, and wait until they are gone."""
        accounting = _Accounting()
        information = _BASIC_ACCOUNTING_INFORMATION, byref(accounting), sizeof(accounting)
        while True:
            _call("TerminateJobObject", self._handle, 1)
            _call("QueryInformationJobObject", self._handle, *information, None)
            if not accounting.active_processes:
                return
            time.sleep(_KILL_INTERVAL_S)

    def close(self) -> None:
        _call("CloseHandle", self._handle)
