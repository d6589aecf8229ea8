"""The unique_key, serial_key and start_at options in Python, on both engines."""

from datetime import datetime, timedelta
from typing import Any

import pytest

from alkstore import Fired, InvalidName, InvalidOption, Outbox, Queue, RawJson, Store
from tests.python.helpers.clock import START, Clock, after
from tests.python.helpers.workers import record


@pytest.fixture(params=["queue", "outbox"])
def jobs(request: pytest.FixtureRequest, store: Store) -> Queue | Outbox:
    jobs: Queue | Outbox = getattr(store, request.param)("mail")
    return jobs


def test_a_pending_job_deduplicates_enqueues_with_its_unique_key(jobs: Queue | Outbox) -> None:
    first = jobs.enqueue({"n": 1}, unique_key="report 7")
    assert jobs.enqueue({"n": 2}, unique_key="report 7", priority=9) is None
    assert jobs.enqueue({"n": 3}, unique_key="report 8") is not None
    assert jobs.enqueue({"n": 4}) > 0
    assert first is not None
    job = record(jobs, first)
    assert (job.payload, job.priority, job.unique_key) == ({"n": 1}, 0, "report 7")
    assert jobs.cancel(first)
    assert jobs.enqueue({"n": 5}, unique_key="report 7") is not None


def test_a_batch_and_its_handles_have_the_serial_key(store: Store) -> None:
    queue = store.queue("q")
    first, second = queue.enqueue_batch([3, RawJson("4")], serial_key="account 7")
    assert [(job.id, job.serial_key) for job in queue.claim_batch("w", 9)] == [(first, "account 7")]
    assert record(queue, second).serial_key == "account 7"


def test_queues_and_outboxes_store_the_serial_key(jobs: Queue | Outbox) -> None:
    assert record(jobs, jobs.enqueue(1, serial_key="k")).serial_key == "k"


@pytest.mark.slow
def test_an_invalid_key_is_rejected(store: Store) -> None:
    for option in "unique_key", "serial_key":
        for key in "", "k" * 256, "a\0b", "\ud800", 7, b"k":
            with pytest.raises(InvalidName, match=option):
                store.queue("q").enqueue(1, **{option: key})
            with pytest.raises(InvalidName, match=option):
                store.schedule("s", "@every 1s", "q", 1, **{option: key})
    assert store.queue("q").next_due() is None


def test_a_serial_key_cannot_be_combined_with_a_delay_or_expiry(store: Store) -> None:
    late: list[dict[str, Any]] = [{"delay_s": 1}, {"run_at": START}, {"expires_s": 5}]
    for options in late:
        with pytest.raises(InvalidOption, match="serial_key"):
            store.queue("q").enqueue(1, serial_key="k", **options)
    with pytest.raises(InvalidOption, match="serial_key"):
        store.schedule("s", "@every 1s", "q", 1, serial_key="k", expires_s=5)


def test_start_at_aligns_the_boundaries_of_a_schedule(store: Store, clock: Clock) -> None:
    def starts(start_at: datetime) -> datetime:
        store.unschedule("s")
        return store.schedule("s", "@every 1m", "q", 1, start_at=start_at)

    assert starts(after(90)) == after(90)
    assert starts(after(-90)) == after(30)
    assert starts(after(29) + timedelta(microseconds=1)) == after(30)
    clock.advance(30)
    assert [fired.boundary for fired in store.fire_schedules()] == [after(30)]
    assert store.schedule("s", "@every 1m", "q", 1, start_at=after(-30)) == after(90)
    assert store.schedule("s", "@every 1m", "q", 1, start_at=START) == after(60)
    with pytest.raises(InvalidOption, match="start_at must be a timezone-aware datetime"):
        store.schedule("s", "@every 1m", "q", 1, start_at=datetime(2001, 9, 9))


@pytest.mark.slow
def test_a_schedule_with_keys_neither_piles_up_nor_overlaps(store: Store, clock: Clock) -> None:
    queue = store.queue("q")
    store.schedule("s", "@every 10s", "q", 1, unique_key="u", serial_key="s")
    clock.advance(30)
    assert store.fire_schedules() == [Fired("s", "q", 1, after(10))]
    job = queue.claim_one("w")
    assert job is not None
    assert (job.run_at, job.serial_key) == (after(10), "s")
    clock.advance(10)
    [second] = store.fire_schedules()
    assert second.boundary == after(40)
    assert queue.claim_one("w") is None
    assert job.ack()
    job = queue.claim_one("w")
    assert job is not None
    assert job.id == second.job_id
