"""docs/guides/streams.md: its commands and its Python do what they show."""

from __future__ import annotations

from pathlib import Path

import pytest

import alkstore
from tests.python.documents.test_readme import (
    BLOCK,
    blocks,
    checkout,
    lines,
    run,
    run_python,
    sessions,
    stop_when,
)
from tests.python.helpers.clock import Clock
from tests.python.helpers.working import execute

__all__ = ["checkout"]  # the fixture

PAGE = (Path(__file__).parents[3] / "docs/guides/streams.md").read_text()


def test_every_block_is_of_a_kind_that_is_run() -> None:
    kinds = [kind for kind, _ in BLOCK.findall(PAGE)]
    assert set(kinds) == {"console", "python"}
    assert PAGE.count("```") == 2 * len(kinds)


def test_the_shells_answer_as_shown(checkout: Path, empty_pg_url: str) -> None:
    alkstore.install(empty_pg_url)
    alkstore.install("app.db")
    Clock("app.db")
    for block in blocks(PAGE, "console"):
        for session in sessions(block):
            printed = run(session.command, "\n".join(session.typed) + "\n")
            assert lines(printed) == lines("\n".join(session.prints)), session


@pytest.mark.usefixtures("checkout")
def test_python_prints_what_its_comments_say(
    engine: str, empty_pg_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    target = "app.db" if engine == "sqlite" else empty_pg_url
    alkstore.install(target)
    monkeypatch.setattr(alkstore.StopToken, "on_signals", lambda: stop_when_read(target))
    for block in blocks(PAGE, "python"):
        run_python(block, target)


def stop_when_read(target: str) -> alkstore.StopToken:
    """When one more consumer has read all there is."""
    view = "alkstore.consumers" if target.startswith("postgresql:") else "alkstore_consumers"

    def finished(store: alkstore.Store) -> int:
        return len(execute(store, f"SELECT consumer FROM {view} WHERE lag = 0"))

    with alkstore.open(target) as store:
        before = finished(store)
    return stop_when(target, lambda store: finished(store) > before)
