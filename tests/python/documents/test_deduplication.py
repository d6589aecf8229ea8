"""The examples of docs/guides/deduplication.md do what the page says."""

from collections.abc import Iterator
from types import ModuleType
from typing import Any

import pytest

from alkstore import Store
from tests.python.documents.guides import (
    AT_ONCE,
    at_once,
    for_engine,
    loaded,
    read,
    run_sql,
)
from tests.python.helpers.clock import Clock
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

PAGE = read("guides/deduplication", "python", "sql")


@pytest.fixture
def page(store: Store, target: str) -> Iterator[ModuleType]:
    with loaded(PAGE, target) as page:
        assert claim(store, "index") == [[1]]
        yield page


def claim(store: Store, queue: str) -> list[Any]:
    return [job.payload["args"] for job in store.queue(queue).claim_batch("a test", 100)]


def test_sql_adds_one_job_for_a_key(store: Store, engine: str, target: str) -> None:
    run_sql(PAGE, target, 2 * for_engine(engine, *blocks(PAGE, "sql")))
    assert claim(store, "charges") == [[2]]


def test_using_takes_a_key_literally(page: ModuleType) -> None:
    sync = page.sync.using(unique_key="sync {account_id}")
    assert [sync.enqueue(account_id) is None for account_id in (8, 9)] == [False, True]


def test_a_burst_of_changes_runs_one_job(page: ModuleType, store: Store, target: str) -> None:
    clock = Clock(target)
    at_once(page.change, [(7, f"text {number}") for number in range(24)])
    page.change(7, "last")
    clock.advance(29)
    assert claim(store, "index") == []
    clock.advance(1)
    assert claim(store, "index") == [[7, "last"]]


def test_concurrent_transactions_with_several_unique_keys_add_each_job_once(
    page: ModuleType, store: Store
) -> None:
    documents = list(range(AT_ONCE))
    at_once(page.reindex, [(documents[n:] + documents[:n],) for n in range(AT_ONCE)])
    assert claim(store, "index") == [[document] for document in documents]
