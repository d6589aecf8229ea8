"""A handler that runs a command for each job: what `alkstore work` is made of."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
import threading
from contextlib import suppress
from pathlib import Path
from typing import IO

from ..calls.durations import seconds
from ..job import JobHandle
from ..worker.outcomes import Retry

_ERROR_BYTES = 60_000  # fewer than what an error may have characters
_LATE_S = 1.0  # how long a process left behind may hold up what the command itself wrote
# Windows ignores start_new_session and needs this flag instead.
_NEW_PROCESS_GROUP = getattr(subprocess, "CREATE_NEW_PROCESS_GROUP", 0)


class Command:
    """Calls the shell with a job's payload on standard input.

    Exit status 0 is success. With any other the job is tried again; its error is how the command
    ended, and the end of what it wrote to standard error, which goes to ours as well. After
    `timeout_s` seconds it is killed, with all that it started.
    """

    def __init__(self, command: str, timeout_s: float | None = None) -> None:
        self._command = command
        self._timeout_s = None if timeout_s is None else seconds("timeout_s", timeout_s)
        self._lock = threading.Lock()
        self._running: set[subprocess.Popen[bytes]] = set()
        self._killed = False

    def __call__(self, job: JobHandle) -> None:
        with tempfile.TemporaryFile() as payload:  # unlike a pipe never full
            payload.write(job.payload_text.encode("utf-8", "surrogateescape"))
            payload.seek(0)
            process = self._start(job, payload)
        assert process.stderr is not None
        error = _Tail(process.stderr)
        status, end = self._wait(process)
        with self._lock:
            self._running.discard(process)
        if status != 0:
            raise Retry(": ".join(filter(None, (end, error.text()))))

    def kill(self) -> None:
        """End all commands that still run, with all that they started, and start no others."""
        with self._lock:
            self._killed = True
            for process in self._running:
                _kill(process)

    def _start(self, job: JobHandle, payload: IO[bytes]) -> subprocess.Popen[bytes]:
        environment = {
            "ALKSTORE_QUEUE": job.queue,
            "ALKSTORE_JOB_ID": str(job.id),
            "ALKSTORE_ATTEMPT": str(job.attempt),
        }
        with self._lock:
            if self._killed:
                raise InterruptedError("the worker is shutting down")
            # A session of its own: a ctrl-C is for the worker, who lets its commands finish.
            process = subprocess.Popen(
                self._command,
                shell=True,
                stdin=payload,
                stderr=subprocess.PIPE,
                env=os.environ | environment,
                start_new_session=True,
                creationflags=_NEW_PROCESS_GROUP,
            )
            self._running.add(process)
            return process

    def _wait(self, process: subprocess.Popen[bytes]) -> tuple[int, str]:
        """Its exit status, and how it ended."""
        try:
            status = process.wait(self._timeout_s)
        except subprocess.TimeoutExpired:
            _kill(process)
            return process.wait(), f"took longer than {self._timeout_s:g} s"
        return status, _how_it_ended(status)


def _kill(process: subprocess.Popen[bytes]) -> None:
    """With all that it has started."""
    if hasattr(os, "killpg"):
        # macOS raises PermissionError for a group that has only zombies left.
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(process.pid, signal.SIGKILL)
        return
    # On Windows, taskkill /T ends a process tree. If that fails, at least the shell is killed.
    taskkill = Path(os.environ.get("SYSTEMROOT", "C:/Windows"), "System32", "taskkill.exe")
    with suppress(OSError):
        subprocess.run([taskkill, "/F", "/T", "/PID", str(process.pid)], capture_output=True)
    process.kill()


class _Tail:
    """Passes on what a command writes to standard error, and keeps the end of it."""

    def __init__(self, stream: IO[bytes]) -> None:
        self._stream = stream
        self._end = b""
        self._thread = threading.Thread(target=self._read, name="stderr", daemon=True)
        self._thread.start()

    def text(self) -> str:
        self._thread.join(_LATE_S)
        return self._end.decode("utf-8", "replace").strip()

    def _read(self) -> None:
        with self._stream:
            while chunk := os.read(self._stream.fileno(), 65536):
                self._end = (self._end + chunk)[-_ERROR_BYTES:]
                with suppress(OSError):  # when nobody reads ours, the command goes on
                    sys.stderr.buffer.write(chunk)
                    sys.stderr.buffer.flush()


def _how_it_ended(status: int) -> str:
    if status >= 0:
        return f"exit status {status}"
    with suppress(ValueError):
        return f"killed by {signal.Signals(-status).name}"
    return f"killed by signal {-status}"  # one of those for real time has no name
