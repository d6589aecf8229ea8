"""The examples of docs/guides/ordering.md do what the page says."""

from __future__ import annotations

from tests.python.documents.guides import (
    loaded,
    payloads,
    read,
)
from tests.python.helpers.workers import JOBS, execute

PAGE = read("guides/ordering", "python")


def test_the_next_job_of_a_key_waits_for_the_ack(engine: str, target: str) -> None:
    with loaded(PAGE, target) as page:
        assert payloads(page, "orders") == []
        first = f"SELECT min(job_id) FROM {JOBS[engine]} WHERE queue = 'orders'"
        [(job_id,)] = execute(page.store, first)
        assert page.orders.ack_batch([job_id]) == 1
        assert payloads(page, "orders") == ["ship 1"]
