"""The Windows API calls that the standard library does not offer."""

import ctypes
import subprocess
import sys
import time
from contextlib import ExitStack, suppress
from ctypes import Structure, byref, c_int64, c_size_t, c_uint32, c_void_p, sizeof
from typing import Any

_BASIC_ACCOUNTING_INFORMATION, _EXTENDED_LIMIT_INFORMATION = 1, 9
_DIE_ON_UNHANDLED_EXCEPTION = 0x400  # otherwise, a crashed process may wait in a dialog box
_KILL_ON_JOB_CLOSE = 0x2000
_HANDLE_LIST, _JOB_LIST = 0x20002, 0x2000D
_NEW_PROCESS_GROUP = 0x200  # Ctrl-C must not reach the programs that handlers run
_UNICODE_ENVIRONMENT, _EXTENDED_STARTUPINFO = 0x400, 0x80000
_USE_STD_HANDLES = 0x100
_STDOUT, _STDERR = -11, -12
_DUPLICATE_SAME_ACCESS = 2
_INFINITE = -1
_CURRENT_PROCESS = c_void_p(-1)
_KILL_INTERVAL_S = 0.002

if sys.platform == "win32":
    _kernel32 = ctypes.WinDLL("kernel32", use_last_error=True)
    _kernel32.CreateJobObjectW.restype = _kernel32.GetStdHandle.restype = c_void_p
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


class _StartupInfo(Structure):  # STARTUPINFOEXW
    _fields_ = (
        ("size", c_uint32),
        ("names", c_void_p * 3),
        ("window", c_uint32 * 7),
        ("flags", c_uint32),
        ("show_window", c_uint32),
        ("reserved", c_void_p),
        ("streams", c_void_p * 3),
        ("attributes", c_void_p),
    )


class Process(Structure):
    """A started process, in the layout of PROCESS_INFORMATION."""

    _fields_ = (("handle", c_void_p), ("thread", c_void_p), ("pid", c_uint32), ("tid", c_uint32))

    def wait(self) -> int:
        """Wait for the process to end, and return its exit code."""
        handle, code = c_void_p(self.handle), c_uint32()
        _kernel32.WaitForSingleObject(handle, _INFINITE)
        _call("GetExitCodeProcess", handle, byref(code))
        return code.value

    def kill(self) -> None:
        _kernel32.TerminateProcess(c_void_p(self.handle), 1)  # this fails if it has ended

    def close(self) -> None:
        for handle in self.handle, self.thread:
            _call("CloseHandle", c_void_p(handle))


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


def _inheritable(handle: int, cleanup: ExitStack) -> int | None:
    """Return an inheritable copy of a handle."""
    copy = c_void_p()
    source, target = (_CURRENT_PROCESS, c_void_p(handle)), (_CURRENT_PROCESS, byref(copy))
    _call("DuplicateHandle", *source, *target, 0, True, _DUPLICATE_SAME_ACCESS)
    cleanup.callback(_call, "CloseHandle", copy)
    return copy.value


def _attribute_list(values: dict[int, Any], cleanup: ExitStack) -> int:
    """Return the address of a PROC_THREAD_ATTRIBUTE_LIST, which points into `values`."""
    size = c_size_t()
    _kernel32.InitializeProcThreadAttributeList(None, len(values), 0, byref(size))
    attributes = ctypes.create_string_buffer(size.value)
    _call("InitializeProcThreadAttributeList", attributes, len(values), 0, byref(size))
    cleanup.callback(_kernel32.DeleteProcThreadAttributeList, attributes)
    for key, value in values.items():
        entry = c_size_t(key), byref(value), c_size_t(sizeof(value))
        _call("UpdateProcThreadAttribute", attributes, 0, *entry, None, None)
    return ctypes.addressof(attributes)


class JobObject:
    """A set of processes and their descendants, which Windows kills when this process ends."""

    def __init__(self) -> None:
        self._handle = c_void_p(_call("CreateJobObjectW", None, None))
        limits = _Limits(_BasicLimits(flags=_KILL_ON_JOB_CLOSE | _DIE_ON_UNHANDLED_EXCEPTION))
        information = _EXTENDED_LIMIT_INFORMATION, byref(limits), sizeof(limits)
        _call("SetInformationJobObject", self._handle, *information)

    def start(
        self, command: list[str], environment: dict[str, str], stdin: int, handle: int
    ) -> Process:
        """Create a process in the job. It inherits `handle`, whose value is its last argument.

        With `subprocess`, the process could join the job only afterward, and would stay suspended
        forever if its parent were killed while creating it.
        """
        with ExitStack() as cleanup:
            startup = _StartupInfo(sizeof(_StartupInfo), flags=_USE_STD_HANDLES)
            startup.streams[0] = _inheritable(stdin, cleanup)
            for number, stream in enumerate([_STDOUT, _STDERR], 1):
                with suppress(OSError):  # a service may have no output
                    startup.streams[number] = _inheritable(_call("GetStdHandle", stream), cleanup)
            handles = [_inheritable(handle, cleanup), *filter(None, startup.streams)]
            values = {_HANDLE_LIST: (c_void_p * len(handles))(*handles), _JOB_LIST: self._handle}
            startup.attributes = _attribute_list(values, cleanup)

            line = ctypes.create_unicode_buffer(
                subprocess.list2cmdline([*command, str(handles[0])])
            )
            variables = "".join(f"{name}={value}\0" for name, value in sorted(environment.items()))
            flags = _NEW_PROCESS_GROUP | _UNICODE_ENVIRONMENT | _EXTENDED_STARTUPINFO
            settings = True, flags, ctypes.create_unicode_buffer(variables), None, byref(startup)
            process = Process()
            _call("CreateProcessW", None, line, None, None, *settings, byref(process))
            return process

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
