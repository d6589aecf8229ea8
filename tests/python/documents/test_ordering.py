"""The examples of docs/guides/ordering.md do what the page says."""

from datetime import UTC, datetime, timedelta

import pytest

from alkstore import Store
from tests.python.documents.guides import for_engine, loaded, read, run_sql
from tests.python.helpers.manual import blocks

pytestmark = pytest.mark.slow

PAGE = read("guides/ordering", "python", "sql")


def test_the_jobs_are_claimed_in_the_stated_order(store: Store, engine: str, target: str) -> None:
    with loaded(PAGE, target) as page:
        page.send.using(run_at=datetime.now(UTC) - timedelta(minutes=11)).enqueue("old")
    run_sql(PAGE, target, for_engine(engine, *blocks(PAGE, "sql")))
    queue = store.queue("default")
    jobs = {job.payload["args"][0]: job for job in queue.claim_batch("a test", 100)}
    assert list(jobs) == ["alert", "password", "old", "urgent", "newsletter", "paid 1", "paid 2"]
    assert queue.claim_one("a test") is None
    assert jobs["paid 1"].ack()
    assert [job.payload["args"] for job in queue.claim_batch("a test", 100)] == [["shipped 1"]]
