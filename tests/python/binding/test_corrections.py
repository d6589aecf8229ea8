"""Queue.set_payload, and the lookup of an idempotency key's task."""

from __future__ import annotations

import asyncio

import pytest

import alkstore


def test_a_payload_is_corrected_in_queues_tenants_and_outboxes(store):
    for queue in store.queue("q"), store.queue("q/tenant=a"), store.outbox("o"):
        job_id = queue.enqueue("wrong")
        with store.transaction() as tx:
            assert queue.set_payload(job_id, {"to": "é"}, tx=tx) is True
        assert queue.get_job(job_id).payload == {"to": "é"}
        assert queue.set_payload(job_id + 1, 0) is False
        with pytest.raises(alkstore.InvalidPayload, match="column 2"):
            queue.set_payload(job_id, alkstore.RawJson("{"))


def test_an_async_store_corrects_a_payload(installed_target):
    async def main():
        async with alkstore.open_async(installed_target) as store:
            queue = store.queue("q")
            job_id = await queue.enqueue(1)
            assert await queue.set_payload(job_id, 2) is True
            assert (await queue.get_job(job_id)).payload == 2

    asyncio.run(main())


def test_the_task_of_a_key_is_read_from_its_own_queue(store):
    def task(queue):
        return store._execute(lambda: store._calls.key_task(queue, "k"))

    for queue in "q", "q/tenant=a":
        store.queue(queue).enqueue({"task": f"of {queue}"}, idempotency_key="k")
    assert [task("q"), task("q/tenant=a"), task("r")] == ["of q", "of q/tenant=a", None]
