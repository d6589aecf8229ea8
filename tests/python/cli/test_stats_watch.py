"""`alkstore stats --watch` on a terminal, in a pipe, and during a database outage."""

import json
import os
import pty
import re
import select
import signal
import subprocess
import sys
import termios
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import pytest

import alkstore
from alkstore._ops.views import Views
from alkstore.cli.commands import status as _cli_stats
from tests.python.helpers.clock import Clock
from tests.python.helpers.commands import run
from tests.python.helpers.outage import outage

PATIENCE_S = 60


def start(target: str, *more: str, **options: int) -> subprocess.Popen[str]:
    command = [sys.executable, "-m", "alkstore", "stats", "--watch", "0.05", "--url", target, *more]
    environment = {**os.environ, "TERM": "xterm", "COLUMNS": "80", "LINES": "9"}
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options}
    return subprocess.Popen(command, text=True, env=environment, **streams)


@contextmanager
def watching(target: str, *more: str) -> Iterator[subprocess.Popen[str]]:
    with start(target, *more) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.slow
def test_a_pipe_gets_one_table_per_refresh(target: str, store: alkstore.Store) -> None:
    Clock(target)
    store.queue("q").enqueue(1)
    with watching(target) as process:
        assert process.stdout is not None
        block = [
            "2001-09-09 01:46:40 UTC, every 0.05 s",
            "",
            "QUEUE  READY  OLDEST  DELAYED  RUNNING  WORKERS  JOBS/MIN",
            "q          1     now        -        -        -         -",
            "",
        ]
        assert [process.stdout.readline().rstrip("\n") for _ in range(10)] == block * 2
        process.send_signal(signal.SIGINT)
        process.stdout.read()
        assert process.wait(PATIENCE_S) == 130
        assert process.stderr is not None
        assert process.stderr.read() == ""


def test_json_has_one_line_per_refresh(target: str, store: alkstore.Store) -> None:
    Clock(target)
    with watching(target, "--json") as process:
        assert process.stdout is not None
        for _ in range(2):
            assert json.loads(process.stdout.readline()) == {
                "at": "2001-09-09T01:46:40Z",
                "queues": [],
            }
        store.queue("q").enqueue(1)
        while not (queues := json.loads(process.stdout.readline())["queues"]):
            pass
        assert queues[0]["ready"] == 1


@pytest.mark.slow
def test_a_closed_pipe_ends_the_command_quietly(target: str, store: alkstore.Store) -> None:
    with watching(target, "--json") as process:
        assert process.stdout is not None
        process.stdout.readline()
        process.stdout.close()
        assert process.wait(PATIENCE_S) == 1
        assert process.stderr is not None
        assert process.stderr.read() == ""


class Screen:
    """Runs the command in a terminal of nine lines, and captures each redraw."""

    def __init__(self, target: str) -> None:
        self._ours, theirs = pty.openpty()
        termios.tcsetwinsize(theirs, (9, 80))
        self.process = start(target, stdout=theirs, stderr=theirs)
        os.close(theirs)
        self._seen = ""

    def until(self, pattern: str) -> list[str]:
        """The lines of the first whole screen that matches."""
        give_up_at = time.monotonic() + PATIENCE_S
        while True:
            drawn = self._seen.split("\x1b[H")
            for number, screen in enumerate(drawn):
                if screen.endswith("\x1b[J\r\n") and re.search(pattern, screen):
                    self._seen = "\x1b[H".join(drawn[number + 1 :])
                    lines = screen.removesuffix("\x1b[J\r\n").split("\x1b[K\r\n")
                    assert lines.pop() == ""
                    assert "\x1b" not in "".join(lines)
                    return lines
            assert time.monotonic() < give_up_at, self._seen
            if select.select([self._ours], [], [], 1)[0]:
                self._seen += os.read(self._ours, 65536).decode()

    def interrupted(self) -> int:
        """Send Ctrl-C and return the exit status. Reading keeps the process from blocking."""
        self.process.send_signal(signal.SIGINT)
        with suppress(OSError):  # raised when the process closes the terminal
            while os.read(self._ours, 65536):
                pass
        return self.process.wait(PATIENCE_S)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self._ours)


@pytest.fixture
def screen(target: str, store: alkstore.Store) -> Iterator[Screen]:
    Clock(target)
    store.queue("q").enqueue(1)
    screen = Screen(target)
    yield screen
    screen.close()


@pytest.mark.slow
def test_a_terminal_is_redrawn_within_its_height(screen: Screen, store: alkstore.Store) -> None:
    assert screen.until("QUEUE") == [
        "2001-09-09 01:46:40 UTC, every 0.05 s",
        "",
        "QUEUE  READY  OLDEST  DELAYED  RUNNING  WORKERS  JOBS/MIN",
        "q          1     now        -        -        -         -",
    ]
    for number in range(6):
        store.queue(f"q{number}").enqueue(1)
    lines = screen.until("… and 3 more lines")
    assert len(lines) == 8
    assert [line.split()[0] for line in lines[3:]] == ["q", "q0", "q1", "q2", "…"]
    assert screen.interrupted() == 130


@pytest.mark.slow
def test_a_terminal_truncates_long_names_to_fit_the_counts(
    screen: Screen, store: alkstore.Store
) -> None:
    for name in ("notifications-for-mail-bulk", "notifications-for-mail-urgent", "通知" * 20):
        store.queue(name).enqueue(1)
    assert screen.until("通知通")[2:7] == [
        "QUEUE                         READY  OLDEST  DELAYED  RUNNING  WORKERS  JOBS/MIN",
        "notifications-for-mail-bulk       1     now        -        -        -         -",
        "notifications-…r-mail-urgent      1     now        -        -        -         -",
        "q                                 1     now        -        -        -         -",
        "通知通知通知通…通知通知通知       1     now        -        -        -         -",
    ]


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["postgres"])
def test_an_outage_on_a_terminal(screen: Screen, target: str) -> None:
    whole = screen.until("QUEUE")
    with outage(target):
        lines = screen.until("not currently accepting")
        assert lines[0] == whole[0]
        assert lines[1].startswith(
            "alkstore: retrying after an error: cannot use the PostgreSQL database:"
        )
        assert lines[-2:] == whole[2:]
    assert screen.until(r"every 0.05 s\x1b\[K\r\n\x1b\[K") == whole


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["postgres"])
def test_an_outage_with_output_into_a_pipe(target: str, store: alkstore.Store) -> None:
    store.queue("q").enqueue(1)
    with watching(target, "--json") as process:
        assert process.stdout is not None
        assert process.stderr is not None
        process.stdout.readline()
        with outage(target):
            assert process.stderr.readline().startswith("alkstore: retrying after an error: ")
        with alkstore.open(target) as later:
            later.queue("q").enqueue(2)
        while json.loads(process.stdout.readline())["queues"][0]["ready"] != 2:
            pass


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["postgres"])
def test_an_outage_at_the_start_is_an_error(target: str, store: alkstore.Store) -> None:
    with outage(target), watching(target) as process:
        assert process.wait(PATIENCE_S) == 1
        assert process.stdout is not None
        assert process.stdout.read() == ""


@pytest.mark.parametrize("engine", ["sqlite"])
def test_a_busy_sqlite_file_is_retried(
    target: str,
    store: alkstore.Store,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    stats, rounds = Views.stats, iter([True, False, False, True])

    def now_and_then(views: Views) -> object:
        succeeds = next(rounds, None)
        if succeeds is None:
            raise KeyboardInterrupt
        if succeeds:
            return stats(views)
        raise alkstore.Busy("database is locked")

    monkeypatch.setattr(Views, "stats", now_and_then)
    monkeypatch.setattr(_cli_stats, "_flush_and_sleep", lambda seconds: None)
    status, output, error = run(capsys, "stats", "--json", "--watch", "--url", target)
    assert (status, len(output.splitlines())) == (130, 2)
    assert error == "alkstore: retrying after an error: database is locked\n" * 2
