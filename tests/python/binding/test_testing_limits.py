"""`drain` with snoozed jobs and limited queues."""

import asyncio

import pytest

import alkstore
from alkstore import Limit, Snooze
from alkstore.testing import drain, enqueued

pytestmark = pytest.mark.sync_only


def test_a_snoozed_job_waits_for_its_delay_and_spends_no_attempt(store, clock):
    store.queue("q", max_attempts=1).enqueue("job")
    attempts = []

    def snooze(job):
        attempts.append(job.counted_attempt)
        raise Snooze(60)

    assert drain(store, {"q": snooze}) == 1
    clock.advance(59)
    assert drain(store, {"q": snooze}) == 0
    clock.advance(1)
    assert drain(store, {"q": snooze}) == 1
    assert attempts == [1, 1]


@pytest.mark.slow
@pytest.mark.parametrize("delay_s", [0, 1])
@pytest.mark.sampled
def test_a_job_that_always_snoozes_runs_once_and_hides_no_other(store, clock, delay_s):
    store.queue("q", max_attempts=1).enqueue_batch(["a", "b", "c"])

    def slow_snooze(job):
        clock.advance(200)  # together, the jobs take longer than their visibility timeout
        raise Snooze(delay_s)

    for _ in range(2):
        assert drain(store, {"q": slow_snooze}) == 3
        assert enqueued(store, "q") == ["a", "b", "c"]
        clock.advance(1)


def test_a_snoozed_job_is_pending_after_another_job_raised(store):
    store.queue("q").enqueue_batch([0, "not a delay"])

    def snooze(job):
        raise Snooze(job.payload)

    with pytest.raises(alkstore.InvalidOption):
        drain(store, {"q": snooze})
    assert enqueued(store, "q") == [0, "not a delay"]


@pytest.mark.parametrize("kind", ["queue", "outbox"])
def test_a_limit_holds_no_job_back_and_stays_in_place(store, clock, kind):
    queue = getattr(store, kind)("q")
    queue.set_limit(rate=1, per_s=3600)
    for payload in range(3):
        queue.enqueue(payload)
    limits = []
    assert drain(store, {queue: lambda job: limits.append(queue.get_limit())}) == 3
    assert [*limits, queue.get_limit()] == [Limit(None, 1, 3600)] * 4


def test_a_pause_still_applies_to_a_limited_queue(store):
    queue = store.queue("q")
    queue.set_limit(concurrency=1)
    queue.enqueue(1)
    queue.pause()
    assert drain(store, {"q": print}) == 0


def test_an_async_drain_with_a_snoozed_job_in_the_only_slot(store, target):
    store.queue("q").set_limit(concurrency=1)
    store.queue("q").enqueue_batch(["snooze", "done"])

    async def handle(job):
        if job.payload == "snooze":
            raise Snooze(0)

    async def main():
        async with alkstore.open_async(target) as opened:
            return await drain(opened, {"q": handle})

    assert asyncio.run(main()) == 2
    assert enqueued(store, "q") == ["snooze"]


def test_the_queues_limit_holds_no_tenant_back(store, clock):
    queue = store.queue("q")
    queue.set_limit(rate=1, per_s=3600)
    queue.tenant("a").enqueue_batch([1, 2])
    assert drain(store, {queue: lambda job: None}) == 2
    assert queue.get_limit() == Limit(None, 1, 3600)


def test_a_shared_limit_holds_no_job_back_and_stays_in_place(store, clock):
    queue, limits = store.queue("q"), []
    queue.set_shared_limit(rate=1, per_s=3600)
    queue.set_limit(rate=1, per_s=60, per_tenant=True)
    for each in (queue, queue.tenant("a"), queue.tenant("b")):
        each.enqueue_batch([1, 2])
    assert drain(store, {queue: lambda job: limits.append(queue.get_shared_limit())}) == 6
    assert [*limits, queue.get_shared_limit()] == [Limit(None, 1, 3600)] * 7
