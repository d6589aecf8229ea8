"""A worker earns its prefetch, so that no job waits behind a long one while a peer is idle."""

import asyncio

import pytest

import alkstore
from alkstore.worker import prefetch
from alkstore.worker.prefetch import PrefetchPolicy
from tests.python.helpers import process_handlers
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, is_gone, keep_prefetched_jobs, record, running


@pytest.fixture
def patient_workers():
    """Use the real patience, unlike the fixture in conftest.py."""


async def async_handler(job):
    await asyncio.to_thread(process_handlers.wait_if_long, job)


@pytest.mark.sampled
@pytest.mark.parametrize("kind", ["threads", "coroutines", "processes"])
@pytest.mark.parametrize("source", ["plain", "tenant", "delayed"])
def test_a_worker_that_has_caught_up_leaves_long_jobs_to_others(
    store, target, gate, tmp_path, monkeypatch, kind, source
):
    monkeypatch.setenv(process_handlers.FOLDER_VARIABLE, str(tmp_path))
    monkeypatch.setattr(prefetch, "_PREFETCH_WINDOW_S", LONG_S)
    keep_prefetched_jobs(monkeypatch)
    idle, caught_up = [], PrefetchPolicy.record_caught_up
    monkeypatch.setattr(PrefetchPolicy, "record_caught_up", lambda p: idle.append(caught_up(p)))
    queue = store.queue("q").tenant("a") if source == "tenant" else store.queue("q")
    handler = async_handler if kind == "coroutines" else process_handlers.wait_if_long
    options = {"processes": 1} if kind == "processes" else {"concurrency": 1}
    short = queue.enqueue_batch(["short"] * 20)

    with running(store, {"q": handler}, worker_id="first", tenants=True, poll_s=0.1, **options):
        until(lambda: is_gone(queue, *short))
        idle.clear()
        until(lambda: idle)
        jobs = queue.enqueue_batch(["long"] * 3, delay_s=1 if source == "delayed" else 0)

        def holders():
            return [record(queue, job_id).worker_id for job_id in jobs]

        until(lambda: "first" in holders())
        with (
            alkstore.open(target) as other,
            running(other, {"q": gate}, worker_id="second", tenants=True, concurrency=2),
        ):
            until(lambda: all(holders()))
            held = holders()
            gate.open()
            process_handlers.note("finish")
    assert held == ["first", "second", "second"]


def test_an_early_release_keeps_the_order_and_the_attempts(store, gate, monkeypatch):
    monkeypatch.setattr(prefetch, "_PREFETCH_WINDOW_S", LONG_S)
    monkeypatch.setattr(prefetch, "_STALE_AFTER_S", LONG_S)
    queue, runs = store.queue("q"), []
    jobs = queue.enqueue_batch(["short", "short", "long", *["short"] * 20])

    def handle(job):
        runs.append((job.id, job.counted_attempt))
        if job.payload == "long":
            gate(job)

    with running(store, {"q": handle}):
        until(lambda: all(record(queue, job_id).released for job_id in jobs[3:7]))
        gate.open()
        until(lambda: is_gone(queue, *jobs))
    assert runs == [(job_id, 1) for job_id in jobs]


def after_jobs(count, run_s=0.001):
    policy = PrefetchPolicy(max_jobs=100)
    for _ in range(count):
        policy.record_finished(run_s)
    return policy


def test_each_job_after_the_first_earns_four_prefetched_jobs():
    targets = [after_jobs(count).target(handlers=1) for count in (0, 1, 2, 3, 26, 500)]
    assert targets == [0, 0, 4, 8, 100, 100]


def test_the_prefetch_is_at_most_a_quarter_of_a_second_of_work():
    assert [after_jobs(500, run_s).target(handlers=2) for run_s in (0.125, 1)] == [4, 0]


def test_catching_up_restarts_the_slow_start():
    policy = after_jobs(500)
    policy.record_caught_up()
    assert policy.target(handlers=1) == 0
    assert policy.stale_at(10, 10, holds_slots=False) == pytest.approx(10.051)


@pytest.mark.parametrize(
    ("count", "claimed_at", "holds_slots", "stale_at"),
    [
        (2, 10, False, 10.055),
        (100, 10, False, 10.251),
        (1000, 10.5, False, 11),
        (1000, 9.5, False, 10.5),
        (1000, 10, True, 10.1),
    ],
)
def test_patience_grows_with_the_backlog(count, claimed_at, holds_slots, stale_at):
    assert after_jobs(count).stale_at(10, claimed_at, holds_slots) == pytest.approx(stale_at)
