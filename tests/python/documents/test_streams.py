"""The commands and Python examples of docs/guides/streams.md do what the page says."""

from __future__ import annotations

from pathlib import Path

import pytest

import alkstore
from tests.python.documents.guides import assert_transcripts, read
from tests.python.documents.test_readme import (
    blocks,
    checkout,
    run_python,
    stop_when,
)
from tests.python.helpers.clock import Clock
from tests.python.helpers.workers import execute

__all__ = ["checkout"]  # the fixture

PAGE = read("guides/streams", "console", "python")


def test_the_console_examples_print_what_is_shown(checkout: Path, empty_pg_url: str) -> None:
    alkstore.install(empty_pg_url)
    alkstore.install("app.db")
    Clock("app.db")
    assert_transcripts(PAGE)


@pytest.mark.usefixtures("checkout")
def test_the_python_examples_print_what_is_shown(
    engine: str, empty_pg_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    target = "app.db" if engine == "sqlite" else empty_pg_url
    alkstore.install(target)
    monkeypatch.setattr(alkstore.StopToken, "on_signals", lambda: stop_when_read(target))
    for block in blocks(PAGE, "python"):
        run_python(block, target)


def stop_when_read(target: str) -> alkstore.StopToken:
    """Return a stop token that is set once one more consumer has read all events."""
    view = "alkstore.consumers" if target.startswith("postgresql:") else "alkstore_consumers"

    def finished(store: alkstore.Store) -> int:
        return len(execute(store, f"SELECT consumer FROM {view} WHERE lag = 0"))

    with alkstore.open(target) as store:
        before = finished(store)
    return stop_when(target, lambda store: finished(store) > before)
