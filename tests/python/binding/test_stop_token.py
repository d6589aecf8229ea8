"""StopToken: sharing it between threads, cloning it, and setting it from signals."""

import signal
import subprocess
import sys
import threading
import time
from typing import Any

import pytest

from alkstore import StopToken


def test_a_token_stays_set() -> None:
    stop = StopToken()
    assert not stop.is_set()
    assert not stop.wait(0)
    assert not stop.wait(-1)
    stop.set()
    stop.set()
    for _ in range(3):
        assert stop.is_set()
        assert stop.wait()
        assert stop.wait(0)


def test_wait_returns_false_after_its_timeout() -> None:
    began = time.monotonic()
    assert not StopToken().wait(0.2)
    assert time.monotonic() - began >= 0.2


def test_clones_are_set_together() -> None:
    stop = StopToken()
    first, second = stop.clone(), stop.clone().clone()
    second.set()
    assert stop.is_set()
    assert first.is_set()
    assert first.wait()
    assert first.clone().is_set()
    assert not StopToken().is_set()


def test_set_wakes_every_waiting_thread() -> None:
    stop = StopToken()
    woken: list[bool] = []
    threads = [
        threading.Thread(target=lambda token=token: woken.append(token.wait()), daemon=True)
        for token in (stop, stop, stop.clone(), stop.clone())
    ]
    for thread in threads:
        thread.start()
    stop.set()
    for thread in threads:
        thread.join(60)
    assert woken == [True] * 4


WAITS = """
import sys
from alkstore import StopToken, stop as module
module._DUPLICATE_S = 0
stop = StopToken.on_signals(*map(int, sys.argv[1:]))
print("ready", flush=True)
stop.wait()
print("stopped", flush=True)
sys.stdin.read()
"""


def waiting(*signals: int) -> subprocess.Popen[str]:
    process = subprocess.Popen(
        [sys.executable, "-c", WAITS, *map(str, signals)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    assert process.stdout.readline() == "ready\n"
    return process


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_sets_the_token_and_a_second_has_its_default_effect(number: int) -> None:
    process = waiting()
    assert process.stdout is not None
    process.send_signal(number)
    assert process.stdout.readline() == "stopped\n"
    process.send_signal(number)
    _, stderr = process.communicate(timeout=60)
    assert process.returncode == -number
    assert ("KeyboardInterrupt" in stderr) == (number == signal.SIGINT)


def test_a_signal_that_is_delivered_twice_counts_once(monkeypatch: pytest.MonkeyPatch) -> None:
    passed_on: list[int] = []
    old = signal.signal(signal.SIGUSR1, lambda number, frame: passed_on.append(number))
    try:
        stop = StopToken.on_signals(signal.SIGUSR1)
        monkeypatch.setattr("alkstore.stop._DUPLICATE_S", 3600)
        signal.raise_signal(signal.SIGUSR1)
        signal.raise_signal(signal.SIGUSR1)
        assert (stop.is_set(), passed_on) == (True, [])
        monkeypatch.setattr("alkstore.stop._DUPLICATE_S", 0)
        signal.raise_signal(signal.SIGUSR1)
        assert passed_on == [signal.SIGUSR1]
    finally:
        signal.signal(signal.SIGUSR1, old)


def test_only_the_given_signals_set_the_token() -> None:
    process = waiting(signal.SIGHUP)
    assert process.stdout is not None
    process.send_signal(signal.SIGHUP)
    assert process.stdout.readline() == "stopped\n"
    process.send_signal(signal.SIGTERM)
    process.communicate(timeout=60)
    assert process.returncode == -signal.SIGTERM


def test_a_signal_during_a_wait_does_not_deadlock() -> None:
    # A threading.Event would soon deadlock here.
    old = signal.getsignal(signal.SIGALRM)
    try:
        for _ in range(300):
            stop = StopToken.on_signals(signal.SIGALRM)
            signal.setitimer(signal.ITIMER_REAL, 0.001)
            while not stop.wait(0.0001):
                pass
            assert stop.is_set()
    finally:
        signal.signal(signal.SIGALRM, old)


def test_a_signal_that_is_delivered_to_another_thread_ends_a_wait() -> None:
    """The system may deliver a signal to any thread, but only the main thread runs the handler."""
    stop = StopToken.on_signals(signal.SIGALRM)
    end = threading.Event()
    other = threading.Thread(target=end.wait, daemon=True)
    other.start()
    assert other.ident is not None
    began = time.monotonic()
    timer = threading.Timer(0.2, signal.pthread_kill, (other.ident, signal.SIGALRM))
    timer.start()
    assert stop.wait(60)
    assert time.monotonic() - began < 30
    timer.join()
    end.set()
    other.join()


def test_a_signal_during_handler_installation_sets_the_stop_token(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    install = signal.signal

    def install_and_raise(number: int, handler: Any) -> Any:
        before = install(number, handler)
        if callable(handler):
            signal.raise_signal(number)
        return before

    monkeypatch.setattr(signal, "signal", install_and_raise)
    old = signal.getsignal(signal.SIGALRM)
    try:
        assert StopToken.on_signals(signal.SIGALRM).is_set()
    finally:
        install(signal.SIGALRM, old)
