"""--reload, which restarts the worker when a Python file changes.

The first process becomes a supervisor. It never imports the application, so it survives errors in
it. It runs the same command line again as a child, which is the actual worker.
"""

from __future__ import annotations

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

from ..errors import AlkstoreError
from ..stop import StopToken
from .logs import log_to_stderr
from .options import Options

log = logging.getLogger("alkstore.reload")

_SUPERVISOR_PID = "ALKSTORE_RELOAD_PID"  # an environment variable that marks the child
_CHECK_INTERVAL_MS = 250
_EXIT_TIMEOUT_S = 15.0  # how long the worker may take to exit after its drain period
_FORCING_SIGNALS = 60  # the first few may count as duplicates


def supervise(stop: StopToken, options: Options) -> None:
    """Run a worker process until `stop` is set, and replace it after each change."""
    changes = _changed_files(stop)
    try:
        next(changes, None)  # start watching first, so that no change is missed
    except OSError as error:  # such as the system's limit on watched directories
        raise AlkstoreError(f"--reload cannot watch the current directory: {error}") from None
    log_to_stderr(log, options.log_level)
    log.info("watching the Python files under %s", os.getcwd())
    while not stop.is_set():
        worker = _WorkerProcess()
        try:
            _wait_for_change(changes, worker)
            worker.stop(options.drain_s + _EXIT_TIMEOUT_S)
        except BaseException:  # such as the SystemExit of a second signal
            worker.stop(_EXIT_TIMEOUT_S, signals=_FORCING_SIGNALS)
            raise


def follow_supervisor(stop: StopToken) -> bool:
    """Return whether a supervisor started this process. If so, exit when the supervisor dies."""
    supervisor = os.environ.pop(_SUPERVISOR_PID, None)
    if supervisor is None:
        return False

    def watch() -> None:
        while os.getppid() == int(supervisor):
            time.sleep(_CHECK_INTERVAL_MS / 1000)
        stop.set()
        for _ in range(_FORCING_SIGNALS):
            os.kill(os.getpid(), signal.SIGTERM)
            time.sleep(_CHECK_INTERVAL_MS / 1000)

    if os.name == "posix":
        threading.Thread(target=watch, name="supervisor", daemon=True).start()
    return True


class _WorkerProcess:
    def __init__(self) -> None:
        # The new session keeps Ctrl-C from reaching the worker directly. Together with the
        # supervisor's SIGTERM, it could count as two signals.
        self.process = subprocess.Popen(
            [sys.executable, *sys.orig_argv[1:]],
            env=os.environ | {_SUPERVISOR_PID: str(os.getpid())},
            start_new_session=True,
        )

    def stop(self, timeout_s: float, signals: int = 1) -> None:
        """Send SIGTERM and wait. Then kill what is left, including processes that tasks started."""
        if self.process.returncode is not None:
            return
        for _ in range(signals):
            self.process.terminate()
            with suppress(subprocess.TimeoutExpired):
                self.process.wait(timeout_s / signals)
        self.kill()

    def kill(self) -> None:
        if hasattr(os, "killpg"):
            # macOS raises PermissionError for a group that has only zombies left.
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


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
