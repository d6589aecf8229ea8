"""The examples of docs/guides/workflows.md do what the page says."""

from __future__ import annotations

from collections.abc import Iterator
from types import ModuleType

import pytest

from tests.python.documents.guides import (
    AT_ONCE,
    at_once,
    loaded,
    payloads,
    read,
    run_twice,
)
from tests.python.helpers.clock import Clock
from tests.python.helpers.workers import execute

PAGE = read("guides/workflows", "python", "sql")


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    with loaded(PAGE, target) as page:
        yield page


def test_a_result_is_written_once(page: ModuleType, target: str) -> None:
    job_id = run_twice(page, Clock(target), page.add, [3, 4])
    results = execute(page.store, "SELECT job_id, total FROM result ORDER BY total")
    assert results == [(page.job_id, 3), (job_id, 7)]


def test_the_next_job_of_a_chain_is_enqueued_once(page: ModuleType, target: str) -> None:
    job_id = run_twice(page, Clock(target), page.fetch, None)
    assert payloads(page, "resize") == [{"path": f"/tmp/{job_id}"}]


def test_the_final_job_is_enqueued_once_after_all_parts_succeed(page: ModuleType) -> None:
    parts = page.store.queue("parts")
    page.start(1, list(range(25)))
    dead, *others = parts.claim_batch("a test", 25)
    dead.fail()
    at_once(page.do_part, [(job,) for job in others])
    assert payloads(page, "reports") == []
    parts.revive([dead.id])
    page.do_part(parts.claim_one("a test"))
    assert payloads(page, "reports") == [{"batch": 1}]

    page.start(2, list(range(AT_ONCE)))
    at_once(page.do_part, [(job,) for job in parts.claim_batch("a test", AT_ONCE)])
    assert payloads(page, "reports") == [{"batch": 2}]
