"""A commit wakes the workers of a tenant, which need not wait for their next listing."""

import pytest

import alkstore
from alkstore._calls.sqlite import waiting_tenants
from alkstore._consume import tenant_listing
from alkstore._engines.notifier import TenantWakeups
from alkstore.stop import Wakeup
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, is_waiting_for_jobs, running


@pytest.fixture
def store(sqlite_path, on_sqlite_copies):
    with alkstore.open(sqlite_path) as store:
        yield store


@pytest.mark.parametrize("event", ["enqueue", "release", "free a slot"])
def test_a_tenants_job_starts_without_a_listing(store, monkeypatch, event):
    monkeypatch.setattr(tenant_listing.ListingSchedule, "begin_if_due", lambda *_: False)
    monkeypatch.setattr(tenant_listing.ListingSchedule, "request", lambda _: None)
    queue, jobs = store.queue("q").tenant("a"), []
    queue.enqueue("release")
    held = queue.claim_one("other")
    if event == "free a slot":
        queue.set_limit(concurrency=1)
        queue.enqueue(event)
    with running(store, {"q": jobs.append}, tenants=True, poll_s=LONG_S):
        until(lambda: is_waiting_for_jobs(store, {"q"}))
        if event == "enqueue":
            queue.enqueue(event)
        else:
            assert held.release() if event == "release" else held.ack()
        until(lambda: jobs)
    assert [job.payload for job in jobs] == [event]


def test_only_tenants_with_a_job_to_claim_are_reported(store):
    queue, notifier, tenants = store.queue("q"), store._engine.notifier, TenantWakeups(Wakeup())
    queue.tenant("paused").pause()
    queue.tenant("paused").enqueue(1)
    queue.tenant("delayed").enqueue(1, delay_s=LONG_S)
    with (
        notifier.subscribe("q", Wakeup()) as base,
        notifier.subscribe_tenants("q/tenant=", tenants),
    ):
        base.arm()
        queue.tenant("ready").enqueue(1)
        assert until(tenants.take) == ["q/tenant=ready"]


def test_the_check_reads_a_bounded_number_of_each_queues_tenants(store):
    for name in "p/tenant=a", "q", "q/tenant=a", "q/tenant=b", "q/tenant=c", "r/tenant=é", "s":
        store.queue(name).enqueue_batch([1, 2])
    found = store._engine.execute(waiting_tenants(["o/tenant=", "q/tenant=", "r/tenant="], 2))
    assert sorted(found) == ["q/tenant=a", "q/tenant=b", "r/tenant=é"]


@pytest.mark.parametrize(("took_s", "due_at"), [(0.001, 11), (0.04, 11.3), (0.1, 12.5)])
def test_a_cheap_listing_moves_to_the_start_of_a_second(took_s, due_at):
    schedule = tenant_listing.ListingSchedule(TenantWakeups(Wakeup()), poll_s=5, now=0)
    schedule.record_success(10.5, 10.5 + took_s, is_idle=False)
    schedule.align(second_at=11)
    assert schedule.due_at == pytest.approx(due_at)
