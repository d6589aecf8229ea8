"""The commands and Python examples of docs/guides/outbox.md do what the page says."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest

import alkstore
from tests.python.documents.guides import assert_transcripts, read
from tests.python.documents.test_readme import (
    blocks,
    checkout,
    run_python,
    stop_when,
)

__all__ = ["checkout"]  # the fixture

PAGE = read("guides/outbox", "console", "python")
RECEIVER = "http://localhost:8000"


def test_the_console_examples_print_what_is_shown(checkout: Path, empty_pg_url: str) -> None:
    alkstore.install(empty_pg_url)
    alkstore.install("app.db")
    assert_transcripts(PAGE)


@pytest.fixture
def receiver() -> Iterator[HTTPServer]:
    """An HTTP server that rejects the first request and records all keys and bodies."""

    class Request(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            arrived.append((self.path, self.headers["Idempotency-Key"], body))
            self.send_response(204 if len(arrived) > 1 else 503)
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    arrived: list[tuple[str, str, bytes]] = []
    with HTTPServer(("127.0.0.1", 0), Request) as server:
        server.arrived = arrived  # type: ignore[attr-defined]
        thread = threading.Thread(target=server.serve_forever, args=[0.05])
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def test_the_python_examples_print_what_is_shown(
    engine: str,
    checkout: Path,
    empty_pg_url: str,
    receiver: HTTPServer,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    target = "app.db" if engine == "sqlite" else empty_pg_url
    alkstore.install(target)
    monkeypatch.setenv("no_proxy", "*")
    monkeypatch.setattr(
        alkstore.StopToken, "on_signals", lambda: stop_when_delivered(target, receiver)
    )
    for block in blocks(PAGE, "python"):
        run_python(block.replace(RECEIVER, f"http://127.0.0.1:{receiver.server_port}"), target)
    assert receiver.arrived == [("/mails", '"shop-1"', b'{"to": 7}')] * 2  # type: ignore[attr-defined]


def stop_when_delivered(target: str, receiver: Any) -> alkstore.StopToken:
    """Return a stop token that is set once the page's message has been delivered."""
    return stop_when(
        target, lambda store: bool(receiver.arrived) and store.outbox("mail").get_job(1) is None
    )
