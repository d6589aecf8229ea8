"""Handlers that outlast their time limit and cannot be interrupted."""

import asyncio

import pytest

from alkstore import Fail, WorkerStalled
from alkstore.worker import HandlerLookup, Route, dispatcher, time_limits
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    Running,
    is_gone,
    record,
    running,
    settled,
    until_heartbeat,
    warnings,
)


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    monkeypatch.setattr(time_limits, "_GRACE_S", 0.0)
    monkeypatch.setattr(dispatcher, "_MAX_SLEEP_S", 0.02)


def hanging(gate, done):
    """Jobs with the payload "hang" block in the gate. Only they have a time limit."""
    routes = {"hang": Route(gate, timeout_s=0.05)}
    other = Route(lambda job: done.append(job.payload))
    return {"q": HandlerLookup(lambda job: routes.get(job.payload, other))}


@pytest.mark.parametrize("fails", [False, True])
def test_a_slow_thread_keeps_its_claim_and_its_outcome_counts(store, gate, caplog, fails):
    def send(job):
        gate(job)
        if fails:
            raise Fail("no such address")

    queue, done = store.queue("q", backoff_base_s=0, visibility_timeout_s=6), []
    slow = queue.enqueue("hang")
    with running(store, hanging(send, done)):
        until(lambda: warnings(caplog))
        other = queue.enqueue("other")
        until(lambda: is_gone(queue, other))
        until_heartbeat(queue, slow)
        gate.open()
        until(settled(queue, slow))
    assert gate.begun == [slow]
    assert [job.last_error for job in queue.dead_jobs()] == ["no such address"] * fails
    assert is_gone(queue, slow) != fails
    assert warnings(caplog)[0] == (
        f"job {slow} in queue 'q': the handler took longer than 0.05 s; "
        "the job keeps its claim for up to 300 s more"
    )


def test_a_coroutine_that_ignores_its_cancellation_is_replaced(local, gate):
    async def stubborn(job):
        sent = asyncio.create_task(asyncio.to_thread(gate, job))
        try:
            await asyncio.shield(sent)
        except asyncio.CancelledError:
            await sent

    queue = local.queue("q")
    slow, other = queue.enqueue_batch(["hang", "other"])
    with running(local, hanging(stubborn, [])):
        until(lambda: is_gone(queue, other))
        gate.open()
        until(lambda: is_gone(queue, slow))
    assert gate.begun == [slow]


def test_an_overdue_attempt_fails_at_shutdown(local, gate, caplog):
    queue = local.queue("q")
    slow = queue.enqueue("hang")
    with running(local, hanging(gate, []), drain_s=0):
        until(lambda: warnings(caplog))
    job = record(queue, slow)
    assert (job.state, job.released) == ("pending", 0)
    assert job.retry_error == "TimeoutError: the handler took longer than 0.05 s"


def test_hung_threads_are_given_up_without_ending_the_worker(local, gate, monkeypatch):
    monkeypatch.setattr(time_limits, "_RETRY_AFTER_S", 0.1)
    monkeypatch.setattr(time_limits, "_ANY_BLOCKED_S", 0.1)
    queue, done = local.queue("q", backoff_base_s=0), []
    hung = queue.enqueue("hang")
    with running(local, hanging(gate, done)):
        until(lambda: record(queue, hung).state == "dead")
        until(lambda: gate.begun == [hung] * 3)
        jobs = queue.enqueue_batch(range(20))
        until(lambda: is_gone(queue, *jobs))
    assert done == list(range(20))
    assert record(queue, hung).last_error == "TimeoutError: the handler took longer than 0.05 s"


def test_a_hung_handler_blocks_only_its_serial_key(store, gate, caplog, gives_up_at_once):
    queue, done = store.queue("q", backoff_base_s=0, visibility_timeout_s=6), []
    slow, following = queue.enqueue_batch(["hang", "next"], serial_key="customer 7")
    with running(store, hanging(gate, done)):
        until(lambda: warnings(caplog))
        other = queue.enqueue("other")
        until(lambda: is_gone(queue, other))
        until_heartbeat(queue, slow)
        assert (gate.begun, done) == ([slow], ["other"])
        gate.open()
        until(lambda: is_gone(queue, slow, following))
    assert (gate.begun, done) == ([slow], ["other", "next"])
    assert warnings(caplog) == [
        f"job {slow} in queue 'q': the handler took longer than 0.05 s; "
        "its serial_key is blocked until it returns"
    ]


def test_a_hung_serial_job_is_not_released_at_shutdown(local, gate, caplog):
    queue = local.queue("q")
    slow, _ = queue.enqueue_batch(["hang", "next"], serial_key="k")
    with running(local, hanging(gate, []), drain_s=0):
        until(lambda: warnings(caplog))
    assert record(queue, slow).state == "processing"
    assert queue.claim_one("another worker") is None


def test_a_worker_without_spare_threads_exits_with_the_reason(local, gate, monkeypatch):
    monkeypatch.setattr("alkstore.worker.state._MIN_SPARE_THREADS", 2)
    monkeypatch.setattr(time_limits, "_ALL_BLOCKED_S", 0.1)
    queue = local.queue("q", backoff_base_s=1000)
    jobs = queue.enqueue_batch(["hang"] * 4)
    worker = Running(local, hanging(gate, []), prefetch=0)
    worker.join()
    assert isinstance(worker.error, WorkerStalled)
    assert f"job {jobs[2]} in queue 'q' is still running" in str(worker.error)
    assert "no other job can start" in str(worker.error)
    assert [record(queue, job).attempts for job in jobs] == [1, 1, 1, 0]
    assert not worker.stop.is_set()


def test_a_worker_exits_if_a_serial_key_stays_blocked(local, gate, monkeypatch):
    monkeypatch.setattr(time_limits, "_ANY_BLOCKED_S", 0.1)
    job_id = local.queue("q").enqueue("hang", serial_key="k")
    worker = Running(local, hanging(gate, []), drain_s=None)
    worker.join()
    assert isinstance(worker.error, WorkerStalled)
    assert "it blocks serial_key 'k'" in str(worker.error)
    assert record(local.queue("q"), job_id).state == "processing"


@pytest.mark.slow
def test_a_worker_exits_if_its_event_loop_stays_blocked(loop_kind, local, gate, monkeypatch):
    async def blocks(job):
        gate(job)

    monkeypatch.setattr(time_limits, "_ALL_BLOCKED_S", 0.1)
    local.queue("q").enqueue(1)
    worker = Running(local, {"q": blocks}, timeout_s=2)
    worker.join()
    assert isinstance(worker.error, WorkerStalled)
