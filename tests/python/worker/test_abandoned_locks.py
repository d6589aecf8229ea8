"""Locks that a handler still holds after the worker has timed it out or cancelled it."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from alkstore import AsyncStore, WorkerStalled
from alkstore.worker import dispatcher, time_limits
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import Gate, Running, is_gone, record, running, warnings

pytestmark = pytest.mark.usefixtures("gives_up_at_once")

HOLDS = "still holds the lock 'nightly'"


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    monkeypatch.setattr(time_limits, "_GRACE_S", 0.0)
    monkeypatch.setattr(dispatcher, "_MAX_SLEEP_S", 0.02)
    monkeypatch.setattr(dispatcher, "_CANCEL_CHECK_S", 0.05)


@pytest.fixture
def gate():
    """Wait for the abandoned threads, whose errors would appear in the log of the next test."""
    before, gate = set(threading.enumerate()), Gate()
    yield gate
    gate.open()
    for thread in set(threading.enumerate()) - before:
        if thread.name.startswith("handler "):
            thread.join(60)


@pytest.fixture
def limit_after_lock(monkeypatch, gate):
    """Enforce time limits only once the handler is in the gate, however slow the machine is."""
    enforce = time_limits.TimeLimits.enforce
    monkeypatch.setattr(
        time_limits.TimeLimits, "enforce", lambda *a, **k: gate.begun and enforce(*a, **k)
    )


@pytest.fixture
def impatient(monkeypatch):
    monkeypatch.setattr(time_limits, "_ANY_BLOCKED_S", 0.1)


def locking(store, gate):
    def handler(job):
        with store.lock("nightly", ttl_s=600):
            gate(job)

    return handler


def in_thread(handler):
    async def call(job):
        await asyncio.to_thread(handler, job)

    return call


async def wait_forever():
    """Wait on a timer. The garbage collector destroys a task that nothing can wake."""
    await asyncio.sleep(3600)


def assert_stalls(worker, caplog):
    worker.join()
    assert isinstance(worker.error, WorkerStalled)
    assert "it holds the lock 'nightly'" in str(worker.error)
    assert sum(HOLDS in line for line in warnings(caplog)) == 1


def test_a_worker_exits_if_a_hung_thread_keeps_a_lock(store, gate, caplog, impatient):
    store.queue("q", max_attempts=1).enqueue(1)
    assert_stalls(Running(store, {"q": locking(store, gate)}, timeout_s=0.05), caplog)
    assert not store.acquire_lock("nightly", "other", 60)


def test_a_job_is_not_retried_while_it_holds_a_lock(
    local, gate, caplog, limit_after_lock, monkeypatch
):
    monkeypatch.setattr(time_limits, "_RETURN_S", 600)
    queue, others = local.queue("q", backoff_base_s=0), []
    job_id = queue.enqueue(1)
    with running(local, {"q": locking(local, gate), "other": others.append}, timeout_s=0.05):
        until(lambda: HOLDS in caplog.text)
        local.queue("other").enqueue(2)
        until(lambda: others)
        assert record(queue, job_id).state == "processing"
        gate.open()
        until(lambda: is_gone(queue, job_id))
    assert gate.begun == [job_id]
    assert local.acquire_lock("nightly", "other", 60)


def test_a_handler_that_hangs_after_its_block_times_out(
    local, gate, caplog, limit_after_lock, monkeypatch
):
    def handler(job):
        locking(local, gate)(job)
        later(job)

    monkeypatch.setattr(time_limits, "_RETURN_S", 0)
    queue, later = local.queue("q", max_attempts=1), Gate()
    job_id = queue.enqueue(1)
    with running(local, {"q": handler}, timeout_s=0.05):
        until(lambda: HOLDS in caplog.text)
        gate.open()
        until(lambda: record(queue, job_id).state == "dead")
        later.open()
    assert record(queue, job_id).last_error == "TimeoutError: the handler took longer than 0.05 s"


def test_a_lock_that_is_acquired_after_the_timeout_counts(local, gate, caplog, impatient):
    def handler(job):
        until(lambda: record(queue, job.id).state == "dead")
        locking(local, gate)(job)

    queue = local.queue("q", max_attempts=1)
    queue.enqueue(1)
    assert_stalls(Running(local, {"q": handler}, timeout_s=0.05), caplog)


def test_the_thread_of_a_timed_out_coroutine_counts(
    local, gate, caplog, impatient, limit_after_lock
):
    async def handler(job):
        await asyncio.shield(in_thread(locking(local, gate))(job))

    local.queue("q", max_attempts=1).enqueue(1)
    assert_stalls(Running(local, {"q": handler}, timeout_s=0.05), caplog)


def test_a_cancelled_coroutines_leftover_task_counts(local, gate, caplog, impatient):
    async def hold(job):
        async with AsyncStore(local).lock("nightly", ttl_s=600):
            gate.begun.append(job.id)
            await wait_forever()

    async def handler(job):
        await asyncio.shield(hold(job))

    job_id = local.queue("q").enqueue(1)
    worker = Running(local, {"q": handler}, stop_cancelled=True)
    until(lambda: gate.begun)
    local.queue("q").cancel(job_id)
    assert_stalls(worker, caplog)
    assert "long after its claim ended" in str(worker.error)


def test_the_lock_of_an_async_store_counts(local, caplog, impatient, monkeypatch):
    async def hold():
        async with AsyncStore(local).lock("nightly", ttl_s=600):
            await wait_forever()

    async def handler(job):
        await asyncio.shield(hold())

    monkeypatch.setattr(time_limits, "_GRACE_S", 600)
    local.queue("q", max_attempts=1).enqueue(1)
    assert_stalls(Running(local, {"q": handler}, timeout_s=0.05), caplog)


def test_a_lock_that_the_handler_passes_to_a_plain_thread_counts(local, gate, caplog):
    def hold(block, job):
        with block:
            gate(job)

    def handler(job):
        with ThreadPoolExecutor() as pool:
            pool.submit(hold, local.lock("nightly", ttl_s=600), job)

    local.queue("q").enqueue(1)
    with running(local, {"q": handler}, drain_s=0):
        until(lambda: gate.begun)
    assert "the handler keeps the lock 'nightly'" in caplog.text


def test_a_decorator_does_not_stay_with_the_handler_that_made_it(local, gate, caplog):
    decorated = []

    def handler(job):
        decorated.append(local.lock("nightly", ttl_s=600)(lambda action: action()))
        decorated[0](lambda: None)
        gate(job)

    local.queue("q").enqueue(1)
    with ExitStack() as worker:
        worker.enter_context(running(local, {"q": handler}, drain_s=0))
        until(lambda: gate.begun)
        decorated[0](worker.close)
    assert "nightly" not in caplog.text


def test_another_owners_lock_does_not_count(local, gate, caplog, impatient):
    queue = local.queue("q", backoff_base_s=0)
    job_id = queue.enqueue(1)
    with local.lock("nightly", ttl_s=600), running(local, {"q": gate}, timeout_s=0.05):
        until(lambda: record(queue, job_id).state == "dead")
    assert "nightly" not in caplog.text


def test_a_shutdown_names_the_locks_that_it_leaves_behind(local, gate, caplog):
    def handler(job):
        with local.lock("outer", ttl_s=600):
            locking(local, gate)(job)

    job_id = local.queue("q").enqueue(1)
    with running(local, {"q": handler}, drain_s=0):
        until(lambda: gate.begun)
    assert (
        f"job {job_id} in queue 'q': the handler keeps the lock 'outer' and the lock 'nightly' "
        "until it or the process ends"
    ) in warnings(caplog)
