"""Fixtures that run Windows programs under Wine. pytest itself runs on Linux."""

import os
import re
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path, PureWindowsPath
from threading import Thread

import pytest

from tests.harness import wine
from tests.python.helpers.waiting import until


class Program:
    """A running Windows program. `output` collects its standard output and standard error."""

    def __init__(self, command: list[str], folder: Path, variables: dict[str, str]) -> None:
        self.output = ""
        self._process = subprocess.Popen(
            ["wine", *command],
            cwd=folder,
            env=wine.environment() | variables,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            errors="replace",
            start_new_session=True,  # keeps Wine away from the developer's terminal
        )
        self._reader = Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        with self._process.stdout as lines:
            for line in lines:
                self.output += line

    def wait_for(self, pattern: str) -> re.Match[str]:
        until(lambda: re.search(pattern, self.output) or not self._reader.is_alive())
        found = re.search(pattern, self.output)
        assert found, self.output
        return found

    def press_ctrl_c(self) -> None:
        self._process.send_signal(signal.SIGINT)

    def finish(self, status: int = 0, timeout_s: float = 120) -> str:
        self._reader.join(timeout_s)
        assert not self._reader.is_alive(), "the program or one of its children is still running"
        assert self._process.wait(10) == status, self.output
        return self.output

    def close(self) -> None:
        self._process.kill()
        self._process.wait()
        print(self.output)  # shown if the test failed


class Windows:
    """Runs programs in a directory, which is `folder` on Linux and `path` on Windows."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        self.folder = folder
        self.path = PureWindowsPath("C:/", folder.relative_to(wine.DRIVE_C))
        self.variables: dict[str, str] = {}
        self._cleanup = cleanup

    def start(self, *command: str, **variables: str) -> Program:
        program = Program([*command], self.folder, self.variables | variables)
        self._cleanup.callback(program.close)
        return program

    def start_alkstore(self, *arguments: str) -> Program:
        """Start a command without the virtual environment's launcher, so that Ctrl-C reaches it."""
        packages = r"C:\venv\Lib\site-packages"
        return self.start(r"C:\py\python.exe", "-m", "alkstore", *arguments, PYTHONPATH=packages)

    def cmd(self, script: str, status: int = 0) -> str:
        """Run lines in cmd.exe until one fails, and return their output."""
        check = "if not %errorlevel%==0 exit %errorlevel%"
        lines = "".join(f"{line.split('  #')[0]}\n{check}\n" for line in script.splitlines())
        (self.folder / "script.bat").write_text(f"@echo off\n{lines}", newline="\r\n")
        return self.start("cmd", "/c", "script.bat").finish(status)


@pytest.fixture
def windows() -> Iterator[Windows]:
    if wine.READY_VARIABLE not in os.environ:
        pytest.fail("run `make test-windows`, or `python -m tests.harness.wine pytest ...`")
    # Users' home directories often have spaces and accents.
    folder = tempfile.TemporaryDirectory(prefix="José M ", dir=wine.DRIVE_C)
    with folder as name, ExitStack() as cleanup:
        yield Windows(Path(name), cleanup)


@pytest.fixture
def url(engine: str, request: pytest.FixtureRequest) -> str:
    """A database without alkstore. The test runs once for each engine."""
    return "app.db" if engine == "sqlite" else request.getfixturevalue("empty_pg_url")
