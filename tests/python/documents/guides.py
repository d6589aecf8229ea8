"""Helpers that run the examples of the how-to guides."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from threading import Barrier
from types import ModuleType
from typing import Any
from urllib.parse import unquote, urlsplit

import pytest
from psycopg import sql
from sqlalchemy import Engine

import alkstore
from alkstore.tasks import App
from tests.python.documents.test_readme import (
    BLOCK,
    blocks,
    lines,
    run,
    run_python,
    sessions,
)
from tests.python.helpers.clock import Clock
from tests.python.helpers.roles import KINDS, Roles

DOCS = Path(__file__).parents[3] / "docs"
AT_ONCE = 8


def read(name: str, *kinds: str) -> str:
    """Return a page, after checking that it has only the kinds of code block that its tests run."""
    text = (DOCS / f"{name}.md").read_text()
    found = [kind for kind, _ in BLOCK.findall(text)]
    assert set(found) == set(kinds)
    assert text.count("```") == 2 * len(found)
    return text


@contextmanager
def granted(text: str, target: str) -> Iterator[str]:
    """Yield a target for a role that can create tables and has the grants that `text` names."""
    kinds = set(re.findall(rf"grant_({'|'.join(KINDS)})", text))
    assert kinds, "the text does not say which grants its examples need"
    if not target.startswith("postgresql:"):
        yield target
        return
    with closing(Roles(target)) as roles:
        url = roles.create()
        name = unquote(urlsplit(url).username or "")
        for kind in kinds:
            roles.owner.execute(f"SELECT alkstore.grant_{kind}(%s)", (name,))
        grant = sql.SQL("GRANT CREATE ON SCHEMA public TO {}")
        roles.owner.execute(grant.format(sql.Identifier(name)))
        yield url


@contextmanager
def loaded(text: str, target: str) -> Iterator[ModuleType]:
    """Run the Python blocks of `text` as the module `shop`, with the grants that `text` names."""
    page = ModuleType("shop")
    with granted(text, target) as url:
        try:
            for block in blocks(text, "python"):
                run_python(block, url, vars(page))
            yield page
        finally:
            for value in list(vars(page).values()):
                if isinstance(value, App | alkstore.Store):
                    value.close()
                elif isinstance(value, Engine):
                    value.dispose()


def assert_transcripts(text: str) -> None:
    """Check the output of the page's console blocks. Needs the `checkout` fixture."""
    for block in blocks(text, "console"):
        for session in sessions(block):
            printed = run(session.command, "\n".join(session.typed) + "\n")
            assert lines(printed) == lines("\n".join(session.prints)), session


def stop_after_first_job(monkeypatch: pytest.MonkeyPatch) -> None:
    """Stop an example once it has printed a line, where a reader would press Ctrl-C."""

    def on_signals() -> alkstore.StopToken:
        stop, write = alkstore.StopToken(), sys.stdout.write

        def write_and_stop(text: str) -> int:
            stop.set()
            return write(text)

        monkeypatch.setattr(sys.stdout, "write", write_and_stop)
        return stop

    monkeypatch.setattr(alkstore.StopToken, "on_signals", on_signals)


def after_opening(text: str) -> str:
    """Return the page without its first example, a program that runs until it is stopped."""
    return "```python\nimport alkstore\n```\n" + BLOCK.sub("", text, count=1)


def at_once(function: Callable[..., Any], calls: Iterable[tuple[Any, ...]]) -> list[Any]:
    """Make the calls in threads, starting AT_ONCE of them together, and return the results."""
    barrier = Barrier(AT_ONCE)

    def call(arguments: tuple[Any, ...]) -> Any:
        barrier.wait(60)
        return function(*arguments)

    with ThreadPoolExecutor(AT_ONCE) as pool:
        return list(pool.map(call, calls))


def payloads(page: ModuleType, queue: str) -> list[Any]:
    """Claim all ready jobs and return their payloads."""
    return [job.payload for job in page.store.queue(queue).claim_batch("a test", 100)]


def run_twice(page: ModuleType, clock: Clock, handler: Callable[..., None], payload: Any) -> int:
    """Run a job in a worker that has lost its lease and in the next worker; return its ID."""
    queue = page.store.queue("run twice")
    job_id: int = queue.enqueue(payload)
    first = queue.claim_one("slow")
    clock.advance(301)
    second = queue.claim_one("next")
    handler(first)
    handler(second)
    assert queue.get_job(job_id) is None
    return job_id
