"""The examples of docs/guides/deduplication.md do what the page says."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from types import ModuleType
from typing import Any

import pytest

from alkstore.testing import drain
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

PAGE = read("guides/deduplication", "python", "sql")


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    with loaded(PAGE, target) as page:
        yield page


def test_an_idempotent_handler_takes_effect_once(page: ModuleType, target: str) -> None:
    run_twice(page, Clock(target), page.book, 100)
    page.store.queue("bookings").enqueue(200)
    assert drain(page.store, {"bookings": page.book}) == 1
    assert execute(page.store, "SELECT amount FROM booking ORDER BY 1") == [(100,), (200,)]


def test_a_burst_of_changes_runs_one_job(page: ModuleType, target: str) -> None:
    clock = Clock(target)
    with closing(page.app):
        at_once(page.change, [(7, f"text {number}") for number in range(24)])
        page.change(7, "last")
    clock.advance(29)
    assert payloads(page, "index") == []
    clock.advance(1)
    assert [payload["args"] for payload in payloads(page, "index")] == [[7, "last"]]


def test_a_digest_is_enqueued_once_a_day(page: ModuleType) -> None:
    assert payloads(page, "digests") == [{"user": 7}]
    days = ["2027-03-01"] * AT_ONCE + ["2027-03-02"] * AT_ONCE
    assert sum(at_once(page.send_digest, [(8, day) for day in days])) == 2
    assert payloads(page, "digests") == [{"user": 8}] * 2


def test_concurrent_transactions_with_several_unique_keys_add_each_job_once(page: Any) -> None:
    keys = list("abcdefgh")
    at_once(page.reindex, [(keys[n:] + keys[:n],) for n in range(AT_ONCE)])
    assert [job.payload for job in page.store.queue("reindex").claim_batch("w", 99)] == keys
