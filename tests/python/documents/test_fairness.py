"""The examples of docs/guides/fairness.md do what the page says."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from types import ModuleType

import pytest

from tests.python.documents.guides import AT_ONCE, at_once, loaded, payloads, read

# The tests set the hour, which could otherwise change in the middle of one.
PAGE = read("guides/fairness", "python").replace("import time\n", "NOW = 0\n")
PAGE = PAGE.replace("time.time()", "NOW")


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    with loaded(PAGE, target) as page:
        page.exports = page.store.queue("empty")
        yield page


def enqueue(page: ModuleType, tenant: str, count: int = 1, recipe: str = "enqueue_fairly") -> None:
    with page.store.transaction() as tx:
        for _ in range(count):
            getattr(page, recipe)(tx, tenant, tenant)


@pytest.mark.parametrize(
    ("recipe", "expected"), [("keys_only", 40), ("enqueue_fairly", 2), ("enqueue_capped", 2)]
)
def test_the_recipes_reduce_the_jobs_that_a_small_tenant_waits_for(
    page: ModuleType, recipe: str, expected: int
) -> None:
    queue = page.exports
    page.keys_only = lambda tx, tenant, payload: queue.enqueue(payload, serial_key=tenant, tx=tx)
    for tenant, count in (("a", 20), ("b", 20), ("c", 1)):
        enqueue(page, tenant, count, recipe)
    waited_for = 0
    while (job := queue.claim_one("a test")).payload != "c":
        waited_for += job.ack()
    assert waited_for == expected


def test_tenants_take_turns_under_a_limit(page: ModuleType) -> None:
    page.exports.set_limit(concurrency=4)
    enqueue(page, "a", 5)
    enqueue(page, "b", 5)
    assert payloads(page, "empty") == ["a", "b", "a", "b"]


def test_a_tenant_runs_at_most_three_jobs_at_once(page: ModuleType) -> None:
    enqueue(page, "a", 10, "enqueue_capped")
    enqueue(page, "b", 2, "enqueue_capped")
    assert Counter(payloads(page, "empty")) == {"a": 3, "b": 2}


def test_concurrent_producers_get_different_numbers(page: ModuleType) -> None:
    at_once(enqueue, [(page, "a")] * AT_ONCE)
    jobs = page.exports.claim_batch("a test", 100)
    assert [-job.priority for job in jobs] == list(range(1, AT_ONCE + 1))


def test_a_new_hour_overtakes_the_backlog(page: ModuleType) -> None:
    enqueue(page, "a", 3)
    page.NOW = 3600
    enqueue(page, "a")
    assert [job.priority for job in page.exports.claim_batch("a test", 4)] == [-1, -1, -2, -3]
