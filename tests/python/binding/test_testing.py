"""The helpers in alkstore.testing, which replace a Worker in an application's tests."""

import asyncio
from typing import Any

import pytest

import alkstore
from alkstore import Fail, JobHandle, Retry, Store
from alkstore._calls.transaction import AsyncTx
from alkstore.testing import drain, enqueued
from tests.python.helpers.tiers import on_sqlite

pytestmark = pytest.mark.sync_only


def test_enqueued_returns_the_payloads_of_pending_jobs(store: Store) -> None:
    emails = store.queue("emails")
    emails.enqueue_batch([{"to": 7}, "é", None, [1.5]])
    emails.enqueue("later", delay_s=60, priority=9)
    store.queue("other").enqueue("elsewhere")
    assert enqueued(store, "emails") == [{"to": 7}, "é", None, [1.5], "later"]
    emails.claim_one("w")
    assert enqueued(store, emails) == ["é", None, [1.5], "later"]
    assert enqueued(store, "empty") == []


def test_an_outbox_is_read_and_drained(store: Store) -> None:
    outbox = store.outbox("crm")
    outbox.enqueue({"id": 1})
    assert enqueued(store, outbox) == [{"id": 1}]
    sent: list[Any] = []
    assert drain(store, {outbox: lambda job: sent.append(job.payload)}) == 1
    assert sent == [{"id": 1}]
    assert enqueued(store, outbox) == []


def test_drain_runs_the_jobs_that_handlers_enqueue_in_any_queue(store: Store) -> None:
    ran: list[tuple[str, int]] = []

    def handle(job: JobHandle) -> None:
        ran.append((job.queue, job.payload))
        if job.payload:
            store.queue("ba"[job.queue == "b"]).enqueue(job.payload - 1)

    store.queue("b").enqueue(3)
    assert drain(store, {"a": handle, "b": handle}) == 4
    assert ran == [("b", 3), ("a", 2), ("b", 1), ("a", 0)]


def test_drain_leaves_delayed_jobs_in_the_queue(store: Store) -> None:
    queue = store.queue("q")

    def retry_later(job: JobHandle) -> None:
        raise Retry("not now", delay_s=60)

    queue.enqueue("delayed", delay_s=60)
    queue.enqueue("retried")
    assert drain(store, {"q": retry_later}) == 1
    assert enqueued(store, "q") == ["delayed", "retried"]


@on_sqlite
def test_drain_propagates_a_handlers_exception(store: Store) -> None:
    queue = store.queue("q")
    first, second = queue.enqueue_batch([1, 2])

    def fail(job: JobHandle) -> None:
        raise ZeroDivisionError("by zero")

    with pytest.raises(ZeroDivisionError, match="by zero"):
        drain(store, {"q": fail})
    job = queue.get_job(first)
    assert job is not None
    assert (job.state, job.retry_error) == ("pending", "ZeroDivisionError: by zero")
    other = queue.get_job(second)
    assert other is not None
    assert other.attempts == 0


def test_fail_moves_the_job_to_the_dead_letter_queue_without_propagating(store: Store) -> None:
    def give_up(job: JobHandle) -> None:
        raise Fail("no such address")

    store.queue("q").enqueue(1)
    assert drain(store, {"q": give_up}) == 1
    assert [job.last_error for job in store.queue("q").dead_jobs()] == ["no such address"]


@on_sqlite
def test_a_sync_handler_can_run_its_own_event_loop(store: Store) -> None:
    store.queue("q").enqueue(1)
    assert drain(store, {"q": lambda job: asyncio.run(asyncio.sleep(0))}) == 1


@on_sqlite
def test_an_async_handler_gets_an_async_job_handle(store: Store) -> None:
    async def handle(job: JobHandle[AsyncTx]) -> None:
        assert await job.heartbeat()
        assert await job.ack()

    store.queue("q").enqueue(1)
    assert drain(store, {"q": handle}) == 1
    assert enqueued(store, "q") == []


def test_enqueued_and_drain_accept_an_async_store(target: str) -> None:
    ran: list[Any] = []

    async def handle(job: JobHandle[AsyncTx]) -> None:
        await job.heartbeat()
        ran.append(job.payload)

    async def test() -> None:
        async with alkstore.open_async(target) as store:
            await store.queue("q").enqueue(1)
            await store.queue("blocking").enqueue(2)
            assert await enqueued(store, "q") == [1]
            assert (
                await drain(store, {"q": handle, "blocking": lambda job: ran.append(job.payload)})
                == 2
            )

    asyncio.run(test())
    assert ran == [1, 2]
