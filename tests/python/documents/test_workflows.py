"""The examples of docs/guides/workflows.md do what the page says."""

from __future__ import annotations

from collections.abc import Iterator
from types import ModuleType

import pytest

from alkstore.testing import drain, enqueued
from tests.python.documents.guides import loaded, payloads, read, run_twice
from tests.python.documents.test_readme import blocks
from tests.python.helpers.clock import Clock
from tests.python.helpers.workers import execute

PAGE = read("guides/workflows", "python", "sql")


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    with loaded(PAGE.replace("```sql", "```text"), target) as page:
        yield page


def test_a_result_is_written_once(page: ModuleType, target: str) -> None:
    job_id = run_twice(page, Clock(target), page.add, [3, 4])
    results = execute(page.store, "SELECT job_id, total FROM result ORDER BY total")
    assert results == [(page.job_id, 3), (job_id, 7)]


def test_each_parent_runs_after_its_children(page: ModuleType) -> None:
    assert drain(page.app, queues=["default"]) == 1  # import_file
    assert [call["row"] for call in enqueued(page.import_row)] == ["a", "b", "e", "c", "d"]
    assert drain(page.app, queues=["rows"]) == 5
    assert drain(page.app) == 4


def test_the_store_and_sql_create_batches(page: ModuleType, engine: str) -> None:
    expected = [{"import": 7}]
    if engine == "postgres":
        execute(page.store, *blocks(PAGE, "sql"))
        expected.append({"import": 8})
    assert payloads(page, "reports") == []
    assert drain(page.store, {"parts": lambda job: None}) == 2 * len(expected)
    assert payloads(page, "reports") == expected
