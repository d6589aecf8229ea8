"""HandlerLookup, and the settings `tracebacks`, `stop_cancelled` and `burst`."""

import asyncio
from itertools import pairwise

import pytest

import alkstore
from alkstore import Fail, InvalidOption, Retry, Worker
from alkstore.testing import drain
from alkstore.worker import HandlerLookup, Route, dispatcher
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import is_gone, record, running, warnings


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


def raised_here(error):
    raise error


def stored_error(store, handler):
    queue = store.queue("q")
    job_id = queue.enqueue(1, max_attempts=1)
    burst(store, {"q": handler}, tracebacks=True)
    return record(queue, job_id).last_error


@on_sqlite
def test_the_traceback_is_stored_below_the_error(store):
    lines = stored_error(store, lambda job: raised_here(ValueError("a\0b"))).splitlines()
    assert lines[:2] == ["ValueError: a\\0b", "Traceback (most recent call last):"]
    assert lines[-2:] == ["    raise error", "ValueError: a\\0b"]


def test_a_huge_error_leaves_room_for_its_traceback(local):
    def chained(job):
        errors = [KeyError("x" * 100_000) for _ in range(8)]
        for error, cause in pairwise(errors):
            error.__cause__ = cause
        raised_here(errors[0])

    text = stored_error(local, chained)
    assert text.startswith("KeyError: 'xxx")
    assert "\n[...]\n" in text
    assert "in raised_here" in text


@pytest.mark.parametrize("kind", [Fail, Retry])
def test_fail_and_retry_store_only_the_traceback_of_their_cause(local, kind):
    def with_cause(job):
        try:
            raised_here(OSError("no route"))
        except OSError as error:
            raise kind("gave up") from error

    assert stored_error(local, lambda job: raised_here(kind("gave up"))) == "gave up"
    lines = stored_error(local, with_cause).splitlines()
    assert (lines[0], lines[-1]) == ("gave up", "OSError: no route")


def test_a_stored_syntax_error_starts_with_its_type_and_message(local):
    text = stored_error(local, lambda job: compile("1 +", "rules.py", "eval"))
    assert text.startswith("SyntaxError: invalid syntax (rules.py, line 1)\n")


def test_logs_count_only_the_attempts_that_max_attempts_counts(local, caplog):
    queue = local.queue("q", max_attempts=1)
    job_id = queue.enqueue(1)
    assert queue.claim_one("w").release()
    burst(local, {"q": lambda job: 1 / 0})
    message = f"job {job_id} in queue 'q' failed permanently and is dead after attempt 1: "
    message += "ZeroDivisionError: division by zero"
    assert warnings(caplog) == [message]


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


def test_a_burst_also_runs_jobs_that_become_ready_during_it(store):
    first, second, done = store.queue("first"), store.queue("second", backoff_base_s=0), []

    def handle(job):
        done.append(job.payload)
        if job.payload == "parent":
            first.enqueue("child")
        elif job.payload == "flaky" and job.counted_attempt == 1:
            raise Retry(delay_s=0)

    second.enqueue_batch(["flaky", "parent"], serial_key="k")
    delayed = first.enqueue("delayed", delay_s=1000)
    paused = store.queue("paused")
    paused.enqueue("paused")
    paused.pause()
    stop = alkstore.StopToken()
    burst(store, dict.fromkeys(["first", "second", "paused"], handle), poll_s=600, stop=stop)
    assert done == ["flaky", "flaky", "parent", "child"]
    assert not is_gone(first, delayed)
    assert not stop.is_set()
