"""A consumer keeps a cancelled job's turn while its handler runs, and then frees it at once."""

from contextlib import closing

import pytest

from alkstore import StopToken
from alkstore._calls import FETCH_BYTES
from alkstore._consume import claimed_job
from alkstore._consume import queue as consume
from alkstore.tasks import App, current_job
from alkstore.testing import drain
from alkstore.worker import dispatcher
from tests.python.helpers.process_handlers import notes
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, is_gone, running, warnings


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    monkeypatch.setattr(dispatcher, "_CANCEL_CHECK_S", 0.02)


@pytest.fixture
def rejections(monkeypatch):
    """The ID of the job of each heartbeat that the database has rejected."""
    rejected = []

    def send(engine, session, claims, *lease_s):
        locked = claimed_job.send_heartbeats(engine, session, claims, *lease_s)
        rejected.extend(claimed.job.id for claimed in claims if claimed.lost)
        return locked

    monkeypatch.setattr("alkstore.worker.heartbeats.send_heartbeats", send)
    return rejected


def two_jobs(store, held="key", payloads=("hang", "succeed")):
    """The second job has to wait for the first, whose lease outlasts the test."""
    queue = store.queue("q", visibility_timeout_s=LONG_S)
    if held == "slot":
        queue.set_limit(concurrency=1)
    return queue, *queue.enqueue_batch(payloads, serial_key="k" if held == "key" else None)


@pytest.mark.parametrize("held", ["key", "slot"])
def test_a_thread_keeps_the_turn_for_longer_than_a_lease(store, clock, gate, rejections, held):
    queue, first, second = two_jobs(store, held)
    with running(store, {"q": gate}, stop_cancelled=True):
        until(lambda: gate.begun)
        assert queue.cancel(first)
        for _ in range(2):
            clock.advance(LONG_S - 1)
            rejections.clear()
            until(lambda: len(rejections) >= 2)  # the first may have been under way
            assert queue.claim_one("another worker") is None
        gate.open()
        until(lambda: is_gone(queue, second))
    assert gate.begun == [first, second]


@pytest.mark.sampled
@pytest.mark.parametrize("held", ["key", "slot"])
@pytest.mark.parametrize("executor", ["coroutine", "process"], indirect=True)
def test_a_stopped_handler_frees_the_turn(store, executor, held, caplog):
    (handler, options), (queue, first, second) = executor, two_jobs(store, held)
    with running(store, {"q": handler}, stop_cancelled=True, **options):
        until(lambda: notes("started"))
        assert queue.cancel(first)
        until(lambda: is_gone(queue, second))
    assert notes("started") == ["hang", "succeed"]
    assert warnings(caplog) == []


def test_a_thread_that_outlives_its_worker_keeps_the_turn(local, gate, rejections):
    queue, first, _ = two_jobs(local)
    with running(local, {"q": gate}, stop_cancelled=True, drain_s=0):
        until(lambda: gate.begun)
        assert queue.cancel(first)
        until(lambda: rejections)
    assert queue.claim_one("another worker") is None


def test_a_consume_loop_that_drops_a_cancelled_job_frees_the_turn(store):
    queue, first, second = two_jobs(store)
    jobs = queue.consume("w", stop=StopToken())
    job = next(jobs)
    assert queue.cancel(first)
    assert not job.heartbeat()
    assert queue.claim_one("another worker") is None
    jobs.close()
    assert queue.claim_one("another worker").id == second


@pytest.mark.parametrize("consumer", ["worker", "consume", "claim_one"])
def test_a_cancel_before_the_payload_is_fetched_frees_the_turn(local, monkeypatch, consumer):
    queue, first, second = two_jobs(local, payloads=["x" * FETCH_BYTES, "next"])
    fetch_payload = claimed_job.fetch_payload

    def cancel_and_fetch(*arguments):
        assert queue.cancel(first)
        return fetch_payload(*arguments)

    for module in claimed_job, consume, dispatcher:
        monkeypatch.setattr(module, "fetch_payload", cancel_and_fetch)
    if consumer == "worker":
        with running(local, {"q": lambda job: None}):
            until(lambda: is_gone(queue, first, second))
    else:
        job = next(queue.consume("w")) if consumer == "consume" else queue.claim_one("w")
        assert job.id == second


def test_an_ack_with_a_result_frees_the_turn(store):
    queue, first, second = two_jobs(store)
    queue.set_history(LONG_S)
    job = queue.claim_one("w")
    assert queue.cancel(first)
    assert not job.ack(result="built")
    assert queue.claim_one("another worker").id == second


@pytest.mark.parametrize("runner", ["worker", "drain", "inline"])
def test_a_task_that_returns_a_result_frees_the_turn(target, runner):
    app, built = App(target, inline=runner == "inline"), []
    app.history(keep_s=LONG_S)

    @app.task(name="build", keep_result=True, visibility_timeout_s=LONG_S)
    def build(version: int) -> int:
        built.append(version)
        if version == 1:
            assert build.cancel(current_job().id)
        return version

    with closing(app):
        for version in 1, 2:
            build.using(serial_key="k").enqueue(version)
        if runner == "worker":
            app.worker(burst=True).run()
        elif runner == "drain":
            drain(app)
    assert built == [1, 2]
