"""Which event loop alkstore creates. Windows is simulated here; see also tests/python/windows."""

import asyncio
import socket
from contextlib import ExitStack, closing

import pytest

from alkstore import AlkstoreError
from alkstore._engines import event_loops as loops


@pytest.fixture
def windows(monkeypatch):
    monkeypatch.delenv("ALKSTORE_WINDOWS_LOOP", raising=False)
    monkeypatch.setattr(loops, "_IS_WINDOWS", True)


def test_other_systems_keep_their_loop(monkeypatch):
    monkeypatch.setenv("ALKSTORE_WINDOWS_LOOP", "selector")
    assert not loops.replaces_default_loop()


@pytest.mark.parametrize(
    ("choice", "has_psycopg", "expected"),
    [("", True, True), ("", False, False), ("proactor", True, False), ("selector", False, True)],
)
def test_the_loop_suits_psycopg_unless_chosen(windows, monkeypatch, choice, has_psycopg, expected):
    monkeypatch.setenv("ALKSTORE_WINDOWS_LOOP", choice)
    monkeypatch.setattr(loops, "_has_psycopg", lambda: has_psycopg)
    assert loops.replaces_default_loop() is expected


def test_an_unknown_loop_is_refused(windows, monkeypatch):
    monkeypatch.setenv("ALKSTORE_WINDOWS_LOOP", "uvloop")
    with pytest.raises(AlkstoreError, match="must be 'selector' or 'proactor', not 'uvloop'"):
        loops.new_event_loop()


@pytest.mark.parametrize("start", [asyncio.create_subprocess_exec, asyncio.create_subprocess_shell])
def test_a_subprocess_fails_with_advice(windows, start):
    advice = "ALKSTORE_WINDOWS_LOOP=proactor"
    with closing(loops.new_event_loop()) as loop, pytest.raises(NotImplementedError, match=advice):
        loop.run_until_complete(start("true"))


def test_many_sockets_are_polled_in_groups(windows, monkeypatch):
    monkeypatch.setattr(loops, "_MAX_SOCKETS", 2)
    with ExitStack() as stack, closing(loops.new_event_loop()) as loop:
        reads = []
        for number in range(5):
            reader, writer = map(stack.enter_context, socket.socketpair())
            reader.setblocking(False)
            reads.append(loop.create_task(loop.sock_recv(reader, 1)))
            loop.call_later(0.02, writer.send, b"%d" % number)
        assert b"".join(loop.run_until_complete(asyncio.gather(*reads))) == b"01234"
