"""Ends a process whose test has passed its deadline, together with its descendants.

    with Watchdog() as watchdog:
        watchdog.start("test_name", 600)
        ...
        watchdog.cancel()

The watchdog is another process, because a test can ignore signals or spin while it holds the GIL.
faulthandler's timer would end only the test's own process, and pytest-xdist would then wait for any
forked child. If faulthandler is enabled, the process prints its stacks before it ends.
"""

import json
import os
import select
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Self

from tests.harness.processes import descendants, is_alive

_STACKS_S = 5  # the time that the process gets to print its stacks


class Watchdog:
    def __enter__(self) -> Self:
        self._process = subprocess.Popen(
            [sys.executable, "-S", "-m", __name__, str(os.getpid())],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            bufsize=0,
            cwd=Path(__file__).parents[2],
            start_new_session=True,  # keep the terminal's Ctrl-C from reaching it
        )
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.communicate()

    def start(self, name: str, timeout_s: float | None) -> None:
        assert self._process.stdin is not None
        self._process.stdin.write(f"{json.dumps([name, timeout_s])}\n".encode())

    def cancel(self) -> None:
        self.start("", None)


def watch(pid: int) -> None:
    name, timeout_s = "", None
    with open(0, "rb", buffering=0) as requests:  # select would not see a buffered request
        while select.select([requests], [], [], timeout_s)[0]:
            if not (line := requests.readline()):
                return
            name, timeout_s = json.loads(line)
    if os.getppid() != pid:  # It has ended, and a forked child has kept the pipe open.
        return
    print(f"\nnot ok 0 - {name} did not end within {timeout_s:g} s", file=sys.stderr, flush=True)
    others = descendants(pid) - {os.getpid()}
    _send(pid, signal.SIGABRT)
    deadline = time.monotonic() + _STACKS_S
    while is_alive(pid) and time.monotonic() < deadline:
        time.sleep(0.02)
    for each in (pid, *others):
        _send(each, signal.SIGKILL)


def _send(pid: int, number: int) -> None:
    with suppress(ProcessLookupError):
        os.kill(pid, number)


if __name__ == "__main__":
    watch(int(sys.argv[1]))
