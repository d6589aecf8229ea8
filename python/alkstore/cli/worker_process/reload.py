"""--reload, which restarts the worker when a Python file changes.

The first process becomes a supervisor. It never imports the application, so it survives errors in
it. It runs the same command line again as a child, which is the actual worker.

The worker inherits a pipe from the supervisor. A byte starts a graceful shutdown, which a signal
cannot do on Windows. When the pipe closes, as it does if the supervisor is killed, the worker
releases its jobs and exits.
"""

import logging
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from importlib.util import cache_from_source
from typing import Any
lazy import msvcrt

from ...errors import AlkstoreError
from ...stop import StopToken
from .logs import log_to_stderr
from .options import Options
from .output import protect_output

log = logging.getLogger("alkstore.reload")

_PIPE = "ALKSTORE_RELOAD_PIPE"  # an environment variable that marks the child
_CHECK_INTERVAL_MS = 250
_EXIT_TIMEOUT_S = 15.0  # how long the worker may take to exit after its drain period


def supervise(stop: StopToken, options: Options) -> None:
    """Run a worker process until `stop` is set, and replace it after each change."""
    changes = _changed_files(stop)
    try:
        next(changes, None)  # start watching first, so that no change is missed
    except OSError as error:  # such as the system's limit on watched directories
        raise AlkstoreError(f"--reload cannot watch the current directory: {error}") from None
    protect_output()
    log_to_stderr(log, options.log_level)
    log.info("watching the Python files under %s", os.getcwd())
    while not stop.is_set():
        worker = _WorkerProcess()
        try:
            _wait_for_change(changes, worker)
            worker.stop(options.drain_s + _EXIT_TIMEOUT_S)
        except BaseException:  # such as the SystemExit of a second signal
            worker.stop(_EXIT_TIMEOUT_S, drains=False)
            raise


def follow_supervisor(stop: StopToken) -> bool:
    """Return whether a supervisor started this process. If so, exit when the supervisor dies."""
    if _PIPE not in os.environ:
        return False
    pipe = int(os.environ.pop(_PIPE))
    if sys.platform == "win32":
        pipe = msvcrt.open_osfhandle(pipe, os.O_RDONLY)
    os.set_inheritable(pipe, False)
    threading.Thread(target=_follow, args=[pipe, stop], name="supervisor", daemon=True).start()
    return True


def _follow(pipe: int, stop: StopToken) -> None:
    while os.read(pipe, 1):
        stop.set()
    stop.set()
    deadline = time.monotonic() + _EXIT_TIMEOUT_S
    while time.monotonic() < deadline:  # the first few signals count as duplicates
        if sys.platform == "win32":
            signal.raise_signal(signal.SIGINT)  # no other signal interrupts time.sleep()
        else:
            os.kill(os.getpid(), signal.SIGTERM)
        time.sleep(_CHECK_INTERVAL_MS / 1000)
    _kill_group(os.getpid())
    os._exit(1)


class _WorkerProcess:
    def __init__(self) -> None:
        reader, writer = os.pipe()
        self._pipe = os.fdopen(writer, "wb", buffering=0)
        try:
            self.process = _start_worker(reader)
        finally:
            os.close(reader)

    def stop(self, timeout_s: float, drains: bool = True) -> None:
        """Request a shutdown and wait. Then kill what is left."""
        if self.process.returncode is not None:
            return
        if not drains:
            self._pipe.close()
        elif sys.platform == "win32":
            with suppress(OSError):  # the worker has just exited
                self._pipe.write(b".")
        else:
            self.process.terminate()  # this also ends a worker that is not reading the pipe yet
        deadline = time.monotonic() + timeout_s
        while self.process.returncode is None and time.monotonic() < deadline:
            with suppress(subprocess.TimeoutExpired):  # on Windows, Ctrl-C cannot interrupt a wait
                self.process.wait(_CHECK_INTERVAL_MS / 1000)
        self.kill()

    def kill(self) -> None:
        _kill_group(self.process.pid)
        self.process.kill()
        self.process.wait()
        self._pipe.close()


def _start_worker(pipe: int) -> subprocess.Popen[bytes]:
    # Its own group keeps Ctrl-C from reaching the worker directly. Together with the supervisor's
    # request, it could count as two signals.
    options: dict[str, Any]
    if sys.platform == "win32":
        os.set_inheritable(pipe, True)
        pipe = msvcrt.get_osfhandle(pipe)
        options = {"close_fds": False, "creationflags": subprocess.CREATE_NEW_PROCESS_GROUP}
    else:
        options = {"pass_fds": [pipe], "start_new_session": True}
    command = [sys.executable, *sys.orig_argv[1:]]
    return subprocess.Popen(command, env=os.environ | {_PIPE: str(pipe)}, **options)


def _kill_group(worker_pid: int) -> None:
    """Kill the worker and the processes that its tasks started, except on Windows."""
    if sys.platform != "win32":
        # macOS raises PermissionError for a group that has only zombies left.
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(worker_pid, signal.SIGKILL)


def _wait_for_change(changes: Iterator[list[str]], worker: _WorkerProcess) -> None:
    """Return after a change, or when the supervisor is stopping."""
    for files in changes:
        if files:
            log.info("%s changed; restarting the worker", ", ".join(files))
            return
        if worker.process.returncode is None and (status := worker.process.poll()) is not None:
            worker.kill()
            log.warning("the worker exited with status %d; waiting for a file to change", status)


def _changed_files(stop: StopToken) -> Iterator[list[str]]:
    """Yield the Python files that have changed, several times a second, until `stop` is set."""
    try:
        import watchfiles
    except ImportError:
        raise AlkstoreError(
            "--reload requires the watchfiles package: pip install watchfiles"
        ) from None
    is_source = watchfiles.PythonFilter()
    # With a watch_filter, nothing would be yielded while an SQLite database keeps changing.
    for changes in watchfiles.watch(
        os.getcwd(),
        watch_filter=None,
        debounce=_CHECK_INTERVAL_MS,
        rust_timeout=_CHECK_INTERVAL_MS,
        yield_on_timeout=True,
        stop_event=stop,
        ignore_permission_denied=True,
    ):
        relative = ((change, os.path.relpath(file)) for change, file in changes)
        files = sorted({file for change, file in relative if is_source(change, file)})
        for file in files:
            # Python would reuse the bytecode after an edit of the same size in the same second.
            with suppress(OSError):
                os.remove(cache_from_source(file))
        yield files
