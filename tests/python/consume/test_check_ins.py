"""Worker and Queue.consume report their activity in check-ins, which never delay a job."""

import asyncio
import json
import threading
from collections.abc import Callable
from typing import Any

import pytest

import alkstore
from alkstore import Fail, JobHandle, Retry, StopToken, Store, Worker
from alkstore._consume import maintenance
from alkstore._consume.maintenance import QueueActivity, _histogram
from tests.python.helpers.clock import START, Clock
from tests.python.helpers.consumers import Consumer
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    LONG_S,
    Gate,
    execute,
    is_gone,
    record,
    running,
    settled,
    warnings,
)

Rows = Callable[[], list[tuple[Any, ...]]]


@pytest.fixture
def often(monkeypatch: pytest.MonkeyPatch) -> None:
    """Check in immediately and then every 50 ms, instead of every ten seconds."""
    monkeypatch.setattr(maintenance, "_INITIAL_DELAY_S", 0.0)
    monkeypatch.setattr(maintenance, "_CHECK_IN_INTERVAL_S", 0.05)


@pytest.fixture
def workers(store: Store, engine: str) -> Rows:
    view = {"sqlite": "alkstore_workers", "postgres": "alkstore.workers"}[engine]
    sql = f"SELECT worker_id, queue, handlers, busy FROM {view} ORDER BY worker_id, queue"
    return lambda: [tuple(row) for row in execute(store, sql)]


@pytest.fixture
def activity(store: Store, engine: str) -> Rows:
    """One row per queue: its name, done, retried, failed, and the totals of both histograms."""
    view = {"sqlite": "alkstore_activity", "postgres": "alkstore.activity"}[engine]
    sql = f"SELECT queue, done, retried, failed, waited, took FROM {view}"

    def sums() -> list[tuple[Any, ...]]:
        by_queue: dict[str, list[int]] = {}
        for queue, *counts, waited, took in execute(store, sql):
            histograms = [json.loads(h) if isinstance(h, str) else h for h in (waited, took)]
            row = [*counts, *map(sum, histograms)]
            by_queue[queue] = [
                a + b for a, b in zip(row, by_queue.get(queue, [0] * 5), strict=True)
            ]
        return [(queue, *counts) for queue, counts in sorted(by_queue.items())]

    return sums


# -- contents of a check-in ------------------------------------------------------------------------


@pytest.mark.usefixtures("often")
def test_a_worker_reports_its_busy_handlers_for_each_queue(
    store: Store, workers: Rows, gate: Gate
) -> None:
    store.queue("q").enqueue_batch([1, 2])
    store.outbox("box").enqueue(1)
    handlers = {"q": gate, "p": gate, store.outbox("box"): gate}
    with running(store, handlers, concurrency=4, worker_id="w"):
        told = [("w", "__alkstore_outbox_box", 4, 1), ("w", "p", 4, 0), ("w", "q", 4, 2)]
        until(lambda: workers() == told)
        gate.open()
        until(lambda: workers() == [(*row[:3], 0) for row in told])
    until(lambda: workers() == [])


@pytest.mark.parametrize("when", ["again and again", "at the end"])
@pytest.mark.sampled
def test_a_worker_reports_the_outcomes_of_attempts(
    store: Store, activity: Rows, when: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        maintenance, "_INITIAL_DELAY_S", 0.0 if when == "again and again" else LONG_S
    )
    monkeypatch.setattr(maintenance, "_CHECK_IN_INTERVAL_S", 0.01)
    ends: dict[str, Callable[[JobHandle], object]] = {
        "returns": lambda job: None,
        "acks": lambda job: job.ack(),
        "retries": lambda job: job.retry(delay_s=600),
        "fails": lambda job: job.fail(),
        "releases once": lambda job: job.attempt > 1 or job.release(),
    }

    def handle(job: JobHandle) -> None:
        if end := ends.get(job.payload):
            end(job)
        else:
            raise {"Retry": Retry("", delay_s=600), "Fail": Fail()}[job.payload]

    queue = store.queue("q")
    jobs = queue.enqueue_batch([*ends, "Retry", "Fail", "Fail"])
    with running(store, {"q": handle}, concurrency=2):
        until(lambda: all(settled(queue, job_id)() for job_id in jobs if job_id != jobs[4]))
        until(lambda: is_gone(queue, jobs[4]))
    until(lambda: activity() == [("q", 3, 2, 3, 8, 8)])


def test_the_last_check_in_includes_attempts_that_were_not_aggregated_yet(
    store: Store, activity: Rows, monkeypatch: pytest.MonkeyPatch
) -> None:
    run = maintenance.Maintenance._run

    def start_late(thread: maintenance.Maintenance) -> None:
        until(lambda: thread._stopping)
        run(thread)

    monkeypatch.setattr(maintenance.Maintenance, "_run", start_late)
    store.queue("q").enqueue_batch([1, 2])
    Worker(store, {"q": lambda job: None}, burst=True).run()
    until(lambda: activity() == [("q", 2, 0, 0, 2, 2)])


@pytest.mark.slow
@on_sqlite
def test_a_timed_out_handler_is_counted_once(
    store: Store, activity: Rows, gate: Gate, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("alkstore.worker.time_limits._RETRY_AFTER_S", 0)
    queue = store.queue("q", max_attempts=1)
    job_id = queue.enqueue(1)
    with running(store, {"q": gate}, timeout_s=0.01):
        until(lambda: record(queue, job_id).state == "dead")
        gate.open()
    until(lambda: activity() == [("q", 0, 0, 1, 1, 1)])


@pytest.mark.usefixtures("often")
def test_a_consumer_checks_in_while_it_processes_a_job(
    store: Store, workers: Rows, activity: Rows
) -> None:
    begun, go_on = threading.Event(), threading.Event()

    def work(job: JobHandle) -> None:
        begun.set()
        assert go_on.wait(LONG_S)
        job.ack()

    with Consumer(store.queue("q"), work=work) as consumer:
        until(lambda: workers() == [("w", "q", 1, 0)])
        store.queue("q").enqueue(1)
        assert begun.wait(60)
        until(lambda: workers() == [("w", "q", 1, 1)])
        go_on.set()
        consumer.expect(1)
        until(lambda: workers() == [("w", "q", 1, 0)])
    until(lambda: workers() == [])
    assert activity() == [("q", 1, 0, 0, 1, 1)]


@on_sqlite
def test_consume_counts_an_unsettled_job_as_done_when_the_loop_continues(
    store: Store, activity: Rows
) -> None:
    queue = store.queue("q")
    queue.enqueue_batch(["later", "retry", "fail", "release", "ack", "never seen"])
    kept = []
    for job in queue.consume("w", batch=6):
        if job.payload == "later":
            kept.append(job)
        else:
            getattr(job, job.payload)()
        if job.payload == "ack":
            break
    assert queue.ack_batch(kept) == 1
    until(lambda: activity() == [("q", 2, 1, 1, 4, 4)])


def test_async_handlers_and_consumers_are_counted(
    store: Store, target: str, activity: Rows, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The async store is closed right after its loop, which would cut off a slow last check-in.
    monkeypatch.setattr(maintenance, "_JOIN_TIMEOUT_S", LONG_S)

    async def handle(job: alkstore.AsyncJobHandle) -> None:
        if job.payload == "retry":
            await job.retry(delay_s=600)

    async def consume() -> None:
        async with alkstore.open_async(target) as awaited:
            async for job in awaited.queue("p").consume("w", stop=stop):
                assert await job.fail()
                stop.set()

    queue, stop = store.queue("q"), StopToken()
    done, retried = queue.enqueue_batch(["done", "retry"])
    store.queue("p").enqueue(1)
    with running(store, {"q": handle}):
        until(lambda: is_gone(queue, done) and settled(queue, retried)())
    asyncio.run(consume())
    until(lambda: activity() == [("p", 0, 0, 1, 1, 1), ("q", 1, 1, 0, 2, 2)])


@on_sqlite
def test_consume_does_not_count_a_job_as_done_when_the_loop_raises(
    store: Store, activity: Rows
) -> None:
    queue = store.queue("q")
    queue.enqueue_batch([1, 2])
    jobs: Any = queue.consume("w")
    next(jobs)
    next(jobs)
    with pytest.raises(ZeroDivisionError):
        jobs.throw(ZeroDivisionError())
    until(lambda: activity() == [("q", 1, 0, 0, 1, 1)])


def test_wait_times_are_recorded_in_a_histogram(store: Store, engine: str, clock: Clock) -> None:
    queue = store.queue("q")
    queue.enqueue("5 s")
    clock.advance(5)
    queue.enqueue("0 s")
    queue.enqueue("0 s since it was enqueued", run_at=START)
    stop = StopToken()
    done: list[object] = []

    def handle(job: JobHandle) -> None:
        done.append(job.payload)
        if len(done) == 3:
            stop.set()

    Worker(store, {"q": handle}, stop=stop).run()
    view = {"sqlite": "alkstore_activity", "postgres": "alkstore.activity"}[engine]
    [(waited,)] = until(lambda: execute(store, f"SELECT waited FROM {view}"))
    # The 14th bucket counts waits of at least 4096 ms and less than 8192 ms.
    assert (json.loads(waited) if engine == "sqlite" else waited) == [2, *[0] * 12, 1]


@pytest.mark.parametrize(
    ("ms", "place"),
    [(-5000, 1), (0, 1), (1, 2), (2, 3), (3, 3), (4, 4), (3_600_000, 23)],
)
def test_a_duration_is_counted_in_the_right_histogram_bucket(ms: int, place: int) -> None:
    counters = QueueActivity()
    counters.enable()
    counters.finished.append(("ack", START, START, ms, START, 0, ""))
    counters.aggregate()
    assert _histogram(counters.run_times) == [0] * (place - 1) + [1]


@on_sqlite
def test_check_ins_can_be_disabled(store: Store, workers: Rows, activity: Rows) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    with running(store, {"q": lambda job: None}, check_in=False):
        until(lambda: is_gone(queue, job_id))
    assert (workers(), activity()) == ([], [])


# -- failures --------------------------------------------------------------------------------------


@pytest.mark.usefixtures("often")
def test_counts_from_failed_check_ins_are_sent_later(
    store: Store,
    activity: Rows,
    workers: Rows,
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    calls: Any = store._calls
    check_in = calls.check_in
    failed: list[str] = []

    def refused(told: Any) -> Any:
        failed.append(told[0].queue)
        raise alkstore.Busy("the table is locked")

    monkeypatch.setattr(calls, "check_in", refused)
    queue = store.queue("q")
    jobs = queue.enqueue_batch(range(5))
    with running(store, {"q": lambda job: None, "p": print}, worker_id="w"):
        until(lambda: is_gone(queue, *jobs))
        before = len(failed)  # all five jobs are counted, but may not be aggregated yet
        until(lambda: min(failed[before:].count(name) for name in "pq") > 3)
        assert workers() == []
        monkeypatch.setattr(calls, "check_in", check_in)
        until(lambda: len(workers()) == 2)
        assert activity() == [("p", 0, 0, 0, 0, 0), ("q", 5, 0, 0, 5, 5)]
    assert activity() == [("p", 0, 0, 0, 0, 0), ("q", 5, 0, 0, 5, 5)]
    assert warnings(caplog) == [
        f"queue '{failed[0]}': check-in failed: the table is locked; jobs are not affected"
    ]


# -- sweeps ---------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_worker_sweeps_the_queues_that_it_serves(store: Store, clock: Clock) -> None:
    queue, outbox, other = store.queue("q"), store.outbox("box"), store.queue("other")
    jobs = [(each, each.enqueue(1, expires_s=10)) for each in (queue, outbox, other)]
    clock.advance(11)
    with running(store, {"q": print, outbox: print}, sweep_s=0.05, check_in=False):
        for swept, job_id in jobs[:2]:
            until(lambda: record(swept, job_id).last_error == "expired")  # noqa: B023
        later = queue.enqueue(1, delay_s=20, expires_s=10)
        clock.advance(11)
        until(lambda: record(queue, later).state == "dead")
    assert record(other, jobs[2][1]).state == "pending"
