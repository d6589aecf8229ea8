"""HandlerLookup, and the setting `stop_cancelled`."""

import asyncio

import pytest

from alkstore import Fail, InvalidOption, Worker
from alkstore.testing import drain
from alkstore.worker import HandlerLookup, Route, dispatcher
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import record, running, warnings


def burst(store, handlers, **options):
    Worker(store, handlers, burst=True, **options).run()


@pytest.mark.parametrize("run", [burst, drain])
def test_sync_and_async_handlers_share_a_queue(local, run):
    acked = []

    async def coroutine(job):
        acked.append(("async", await job.ack()))

    routes = {
        "sync": Route(lambda job: acked.append(("sync", job.ack()))),
        "async": Route(coroutine),
    }

    def lookup(job):
        if job.payload not in routes:
            raise Fail("unknown kind")
        return routes[job.payload]

    queue = local.queue("q")
    *_, unknown = queue.enqueue_batch(["sync", "async", "sync", "other"])
    run(local, {"q": HandlerLookup(lookup)})
    assert acked == [("sync", True), ("async", True), ("sync", True)]
    assert record(queue, unknown).last_error == "unknown kind"


def test_a_route_overrides_the_workers_time_limit(local):
    async def waits(job):
        await asyncio.Event().wait()

    queue = local.queue("q", max_attempts=1)
    jobs = queue.enqueue_batch([0.01, None])
    burst(local, {"q": HandlerLookup(lambda job: Route(waits, job.payload))}, timeout_s=0.02)
    assert [record(queue, job).last_error for job in jobs] == [
        "TimeoutError: the handler took longer than 0.01 s",
        "TimeoutError: the handler took longer than 0.02 s",
    ]


def test_a_lookup_must_return_a_route(local):
    job_id = local.queue("q").enqueue(1, max_attempts=1)
    burst(local, {"q": HandlerLookup(lambda job: None)})
    error = "TypeError: the HandlerLookup returned None instead of a Route"
    assert record(local.queue("q"), job_id).last_error == error
    with pytest.raises(TypeError, match="needs a function"):
        HandlerLookup(asyncio.sleep)


def test_a_cancelled_jobs_coroutine_is_stopped(store, monkeypatch, caplog):
    monkeypatch.setattr(dispatcher, "_CANCEL_CHECK_S", 0.05)
    started, stopped = [], []

    async def handle(job):
        if job.payload == "acks itself":
            await job.ack()
        started.append(job.payload)
        try:
            await asyncio.Event().wait()
        finally:
            stopped.append(job.payload)

    queue = store.queue("q")
    _, first, second = queue.enqueue_batch(["acks itself", "first", "second"])
    with running(store, {"q": handle}, concurrency=3, stop_cancelled=True, drain_s=0):
        until(lambda: len(started) == 3)
        for job_id, expected in (first, ["first"]), (second, ["first", "second"]):
            assert queue.cancel(job_id)
            until(lambda expected=expected: stopped == expected)
        assert warnings(caplog) == []


def test_stop_cancelled_needs_heartbeats(local):
    with pytest.raises(InvalidOption, match="stop_cancelled needs heartbeats"):
        Worker(local, {"q": print}, stop_cancelled=True, heartbeat=False)
