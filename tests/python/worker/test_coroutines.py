"""Worker with async handlers, on both sync and async stores."""

import asyncio
import logging
import signal
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from functools import partial
from typing import Any

import pytest

import alkstore
from alkstore import AsyncJobHandle, AsyncStore, Fail, JobHandle, Retry, StopToken, Store, Worker
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    Gate,
    Running,
    count,
    handlers_alive,
    is_gone,
    record,
    running,
    settled,
    until_heartbeat,
    warnings,
)
from tests.python.worker.endings import ENDINGS

pytestmark = [
    pytest.mark.sampled,
    pytest.mark.usefixtures("loop_kind"),
    pytest.mark.parametrize(
        "loop_kind", ["asyncio", pytest.param("uvloop", marks=pytest.mark.slow)], indirect=True
    ),
]

Either = Store | AsyncStore


@pytest.fixture(params=["blocks", "is awaited"])
def either(request: pytest.FixtureRequest, store: Store) -> Iterator[Either]:
    """The store, first as a sync Store and then as an AsyncStore."""
    awaited = AsyncStore(store)
    yield store if request.param == "blocks" else awaited
    awaited._threads.shutdown()


class AsyncGate:
    """An async handler that records its jobs and waits until the test calls open()."""

    def __init__(self) -> None:
        self.begun: list[int] = []
        self.cleared_up: list[int] = []
        self._open: Future[None] = Future()

    async def __call__(self, job: AsyncJobHandle) -> None:
        self.begun.append(job.id)
        try:
            await asyncio.shield(asyncio.wrap_future(self._open))
        except asyncio.CancelledError:
            await asyncio.sleep(0.1)
            self.cleared_up.append(job.id)
            raise

    def open(self) -> None:
        self._open.set_result(None)


# -- event loops and concurrency -------------------------------------------------------------------


@pytest.mark.slow
def test_a_thousand_async_handlers_run_concurrently_in_one_thread(
    store: Store, either: Either
) -> None:
    queue, gate = store.queue("q"), AsyncGate()
    threads: set[int] = set()

    async def handle(job: AsyncJobHandle) -> None:
        threads.add(threading.get_ident())
        await gate(job)

    jobs = queue.enqueue_batch(range(1100))
    before = threading.active_count()  # includes threads left by other tests
    with running(either, {"q": handle}, concurrency=1000):
        until(lambda: len(gate.begun) == 1000)
        assert threading.active_count() < before + 19
        gate.open()
        until(lambda: is_gone(queue, *jobs))
    assert sorted(gate.begun) == jobs
    assert len(threads) == 1
    until(lambda: not handlers_alive())


def test_an_async_worker_runs_handlers_on_the_callers_event_loop(store: Store) -> None:
    loops: list[asyncio.AbstractEventLoop] = []
    stop = StopToken()

    async def handle(job: AsyncJobHandle) -> None:
        loops.append(asyncio.get_running_loop())
        stop.set()

    async def main() -> None:
        loops.append(asyncio.get_running_loop())
        await Worker(awaited, {"q": handle}, stop=stop).run()

    store.queue("q").enqueue(1)
    awaited = AsyncStore(store)
    asyncio.run(main())
    awaited._threads.shutdown()
    assert len(loops) == 2
    assert loops[0] is loops[1]


def test_an_async_outbox_runs_its_handler_on_the_callers_event_loop(store: Store) -> None:
    delivered: list[tuple[Any, asyncio.AbstractEventLoop]] = []
    stop = StopToken()

    async def deliver(message: AsyncJobHandle) -> None:
        delivered.append((message.payload, asyncio.get_running_loop()))
        stop.set()

    async def main() -> asyncio.AbstractEventLoop:
        await awaited.outbox("mail").enqueue(7)
        await awaited.outbox("mail").run(deliver, stop=stop)
        return asyncio.get_running_loop()

    awaited = AsyncStore(store)
    loop = asyncio.run(main())
    assert delivered == [(7, loop)]
    awaited._threads.shutdown()


@pytest.mark.slow
def test_sync_and_async_handlers_share_the_concurrency_limit(
    store: Store, either: Either, engine: str, gate: Gate
) -> None:
    plain, awaited, async_gate = store.queue("plain"), store.queue("awaited"), AsyncGate()
    jobs = [*plain.enqueue_batch(range(10)), *awaited.enqueue_batch(range(10))]
    with running(either, {plain: gate, awaited: async_gate}, concurrency=6, prefetch=0):
        until(lambda: (len(gate.begun), len(async_gate.begun)) == (3, 3))
        assert count(store, engine, "state = 'processing'") == 6
        async_gate.open()
        until(lambda: len(gate.begun) == 6)  # using the slots that the coroutines freed
        gate.open()
        until(lambda: is_gone(plain, *jobs) and is_gone(awaited, *jobs))


@pytest.mark.slow
def test_a_backlog_of_sync_jobs_does_not_starve_async_handlers(
    store: Store, either: Either
) -> None:
    flooded, other = store.queue("flooded"), store.queue("other")
    flooded.enqueue_batch(range(400))
    other.enqueue_batch(range(10))
    done: list[str] = []

    async def handle(job: AsyncJobHandle) -> None:
        done.append("other")

    with running(either, {flooded: lambda job: done.append("flooded"), other: handle}):
        until(lambda: len(done) == 410)
    assert [n for n, queue in enumerate(done) if queue == "other"][-1] < 250


# -- outcomes --------------------------------------------------------------------------------------


@pytest.mark.slow
def test_any_exception_from_an_async_handler_is_recorded(
    store: Store, either: Either, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.CRITICAL, "alkstore")
    queue = store.queue("q", backoff_base_s=1000)
    cancelled = (
        asyncio.CancelledError("by a library"),
        "asyncio.exceptions.CancelledError: by a library",
    )
    late = (TimeoutError("no answer"), "TimeoutError: no answer")
    endings = [*ENDINGS, cancelled, late]

    async def handle(job: AsyncJobHandle) -> None:
        await asyncio.sleep(0)
        raise endings[job.payload][0]

    jobs = queue.enqueue_batch(range(len(endings)))
    with running(either, {"q": handle}, concurrency=2, timeout_s=600):
        until(lambda: all(settled(queue, job_id)() for job_id in jobs))
    told = [(job := record(queue, job_id)).last_error or job.retry_error for job_id in jobs]
    assert told == [text for _, text in endings]


@pytest.mark.slow
def test_retry_sets_the_delay_and_fail_moves_the_job_to_the_dead_letter_queue(
    store: Store, either: Either, caplog: pytest.LogCaptureFixture
) -> None:
    queue = store.queue("q", max_attempts=2, backoff_base_s=1000)

    async def handle(job: AsyncJobHandle) -> None:
        raise Fail("never") if job.payload else Retry("not yet", delay_s=0)

    retried, failed = queue.enqueue_batch([0, 1])
    with running(either, {"q": handle}):
        until(lambda: {record(queue, job_id).state for job_id in (retried, failed)} == {"dead"})
    assert [
        (record(queue, id).attempts, record(queue, id).last_error) for id in (retried, failed)
    ] == [
        (2, "not yet"),
        (1, "never"),
    ]
    assert ["failed permanently" in text for text in warnings(caplog)] == [True, True]


class Sender:
    def __init__(self) -> None:
        self.sent: list[str] = []

    async def send(self, how: str, job: AsyncJobHandle) -> None:
        await asyncio.sleep(0)
        self.sent.append(f"{how} {job.queue}")

    async def __call__(self, job: AsyncJobHandle) -> None:
        await self.send("by call", job)


@pytest.mark.slow
def test_async_partials_methods_and_callable_objects_are_awaited(
    store: Store, either: Either
) -> None:
    sender = Sender()
    handlers = {
        "a partial": partial(sender.send, "by partial"),
        "an object": sender,
        "both": partial(sender),
        "a method": sender.__call__,
    }
    for name in handlers:
        store.queue(name).enqueue(1)
    with running(either, handlers):
        until(lambda: all(store.queue(name).next_due() is None for name in handlers))
    assert sorted(sender.sent) == [
        "by call a method",
        "by call an object",
        "by call both",
        "by partial a partial",
    ]


@pytest.mark.slow
def test_async_handlers_get_async_handles_and_sync_handlers_get_sync_handles(
    store: Store, either: Either, caplog: pytest.LogCaptureFixture
) -> None:
    """The type of the handle depends on the handler, not on the store."""
    queue, plain = store.queue("awaited"), store.queue("plain")
    other = AsyncStore(store)

    async def awaited(job: AsyncJobHandle) -> None:
        match job.payload:
            case "ack":
                assert await job.ack() is True
            case "retry":
                assert await job.retry("not yet", delay_s=60) is True
            case "with the work":
                async with other.transaction() as tx:
                    assert await job.ack(tx=tx) is True
            case "in vain":
                async with other.transaction() as tx:
                    assert await job.ack(tx=tx) is True
                    raise Retry("undone", delay_s=60)

    def blocks(job: JobHandle) -> None:
        assert job.ack() is True

    acked, retried, with_work, in_vain = queue.enqueue_batch(
        ["ack", "retry", "with the work", "in vain"]
    )
    job_id = plain.enqueue("ack")
    with running(either, {queue: awaited, plain: blocks}, concurrency=3):
        until(lambda: is_gone(queue, acked, with_work) and is_gone(plain, job_id))
        until(settled(queue, retried))
        until(settled(queue, in_vain))
    other._threads.shutdown()
    assert record(queue, retried).retry_error == "not yet"
    assert record(queue, in_vain).retry_error == "undone"
    assert warnings(caplog) == []


@pytest.mark.slow
def test_heartbeats_extend_the_lease_of_an_async_handler(store: Store, either: Either) -> None:
    queue, gate = store.queue("q", visibility_timeout_s=2), AsyncGate()
    job_id = queue.enqueue(1)
    with running(either, {"q": gate}):
        until(lambda: gate.begun)
        until_heartbeat(queue, job_id)
        gate.open()
        until(lambda: is_gone(queue, job_id))
    assert gate.begun == [job_id]


# -- timeouts --------------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_timed_out_async_handler_is_cancelled_and_its_job_retried(
    store: Store, either: Either, caplog: pytest.LogCaptureFixture
) -> None:
    queue, gate = store.queue("q", backoff_base_s=1000), AsyncGate()
    long, short = queue.enqueue_batch(["long", "short"])

    async def handle(job: AsyncJobHandle) -> None:
        if job.payload == "long":
            await gate(job)

    with running(either, {"q": handle}, timeout_s=0.5):
        until(settled(queue, long))
        until(lambda: is_gone(queue, short))
    assert gate.cleared_up == [long]
    job = record(queue, long)
    assert (job.state, job.attempts, job.released) == ("pending", 1, 0)
    assert job.retry_error == "TimeoutError: the handler took longer than 0.5 s"
    assert warnings(caplog) == [
        f"job {long} in queue 'q', attempt 1: the handler raised an exception"
    ]
    assert "await asyncio.shield" in caplog.text  # where it hung


@pytest.mark.slow
@pytest.mark.usefixtures("gives_up_at_once")
def test_the_job_of_an_uninterruptible_handler_is_retried_after_the_timeout(
    store: Store, either: Either, gate: Gate, caplog: pytest.LogCaptureFixture
) -> None:
    """Neither a sync handler nor a coroutine that blocks its loop can be interrupted."""
    plain, awaited = (
        store.queue("plain", backoff_base_s=1000),
        store.queue("awaited", backoff_base_s=1000),
    )
    first = plain.enqueue(1)
    blocking = awaited.enqueue(3)

    async def blocks(job: AsyncJobHandle) -> None:
        gate(job)  # type: ignore[arg-type]

    with running(either, {plain: gate, awaited: blocks}, concurrency=2, timeout_s=0.5):
        until(settled(plain, first))
        until(settled(awaited, blocking))
        assert sorted(gate.begun) == [first, blocking]
        gate.open()
    error = "TimeoutError: the handler took longer than 0.5 s"
    assert [record(plain, first).retry_error, record(awaited, blocking).retry_error] == [error] * 2
    assert sorted(each for each in warnings(caplog) if ", attempt " in each) == [
        f"job {first} in queue 'plain', attempt 1: the handler raised an exception",
        f"job {blocking} in queue 'awaited', attempt 1: the handler raised an exception",
    ]


# -- shutdown --------------------------------------------------------------------------------------


@pytest.mark.slow
def test_graceful_shutdown_lets_async_handlers_finish(
    store: Store, either: Either, engine: str
) -> None:
    queue, gate = store.queue("q"), AsyncGate()
    jobs = queue.enqueue_batch(range(5))
    with running(either, {"q": gate}, concurrency=2) as worker:
        until(lambda: len(gate.begun) == 2)
        worker.stop.set()
        gate.open()
        worker.join()
    assert is_gone(queue, *jobs[:2])
    assert count(store, engine, "state = 'pending' AND attempts = released") == 3


@pytest.mark.slow
def test_the_drain_timeout_cancels_async_handlers_and_releases_their_jobs(
    store: Store, either: Either, caplog: pytest.LogCaptureFixture
) -> None:
    queue, gate = store.queue("q"), AsyncGate()
    jobs = queue.enqueue_batch(range(2))
    with running(either, {"q": gate}, concurrency=2, drain_s=0.1):
        until(lambda: len(gate.begun) == 2)
    assert sorted(gate.cleared_up) == jobs
    for job_id in jobs:
        job = record(queue, job_id)
        assert (job.state, job.attempts, job.released, job.retry_error) == ("pending", 1, 1, None)
    assert sorted(warnings(caplog)) == [
        f"job {job_id} in queue 'q': the handler was cancelled at shutdown; releasing the job"
        for job_id in jobs
    ]


@pytest.mark.slow
def test_a_handler_that_ignores_cancellation_does_not_block_shutdown(
    store: Store, either: Either, caplog: pytest.LogCaptureFixture
) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    begun, end = threading.Event(), threading.Event()

    async def stubborn(job: AsyncJobHandle) -> None:
        begun.set()
        while not end.is_set():
            try:
                await asyncio.sleep(0.01)
            except asyncio.CancelledError:
                continue

    worker = Running(either, {"q": stubborn}, drain_s=0)
    assert begun.wait(60)
    worker.stop.set()
    until(lambda: record(queue, job_id).state == "pending")
    if isinstance(either, Store):  # with an async store, the caller owns the loop
        worker.join()
    end.set()
    worker.join()
    assert worker.error is None
    assert (record(queue, job_id).released, record(queue, job_id).retry_error) == (1, None)
    assert warnings(caplog) == [
        f"job {job_id} in queue 'q': the handler is still running at shutdown; releasing the job"
    ]
    until(lambda: not handlers_alive())


def test_cancelling_run_starts_a_graceful_shutdown(store: Store) -> None:
    queue, gate = store.queue("q"), AsyncGate()
    first, second = queue.enqueue_batch(range(2))

    async def main() -> None:
        run = asyncio.create_task(Worker(awaited, {"q": gate}).run())
        while not gate.begun:
            await asyncio.sleep(0.01)
        run.cancel()
        await asyncio.sleep(0.1)
        gate.open()
        with pytest.raises(asyncio.CancelledError):
            await run

    awaited = AsyncStore(store)
    asyncio.run(main())
    awaited._threads.shutdown()
    assert is_gone(queue, first)
    assert record(queue, second).attempts == record(queue, second).released


def test_event_loop_shutdown_releases_the_job_without_using_an_attempt(
    store: Store, caplog: pytest.LogCaptureFixture
) -> None:
    """asyncio.run cancels all tasks at once: the worker's, and those of its handlers."""
    queue, gate = store.queue("q"), AsyncGate()
    job_id = queue.enqueue(1)

    async def main() -> None:
        run = asyncio.create_task(Worker(awaited, {"q": gate}).run())
        while not gate.begun:
            await asyncio.sleep(0.01)
        assert not run.done()

    awaited = AsyncStore(store)
    asyncio.run(main())
    awaited._threads.shutdown()
    assert gate.cleared_up == [job_id]
    job = record(queue, job_id)
    assert (job.state, job.attempts, job.released, job.retry_error) == ("pending", 1, 1, None)
    assert warnings(caplog) == [
        f"job {job_id} in queue 'q': the handler was cancelled at shutdown; releasing the job"
    ]


@pytest.mark.slow
def test_ctrl_c_cancels_coroutines_and_releases_everything(store: Store, engine: str) -> None:
    queue, gate = store.queue("q"), AsyncGate()
    jobs = queue.enqueue_batch(range(20))

    async def handle(job: AsyncJobHandle) -> None:
        if job.payload == 10:
            signal.raise_signal(signal.SIGINT)
            await gate(job)

    with pytest.raises(KeyboardInterrupt):
        Worker(store, {"q": handle}).run()
    assert gate.cleared_up == [jobs[10]]
    assert count(store, engine, "state = 'processing'") == 0
    assert count(store, engine, "attempts <> released") == 0


@pytest.mark.parametrize("cleanup_fails", [False, True])
def test_event_loop_shutdown_releases_jobs_before_the_store_closes(target, cleanup_fails) -> None:
    """When its main task ends, asyncio.run() cancels the handlers and the worker."""
    begun: list[int] = []

    async def handle(job: AsyncJobHandle) -> None:
        begun.append(job.id)
        try:
            await asyncio.sleep(600)
        finally:
            if cleanup_fails:
                raise OSError("the client is closed")

    async def work() -> None:
        async with alkstore.open_async(target) as store:
            await store.queue("q").enqueue_batch(range(5))
            await Worker(store, {"q": handle}, concurrency=5).run()

    async def main() -> None:
        left = asyncio.create_task(work())
        while len(begun) < 5:
            await asyncio.sleep(0.01)
        assert not left.done()

    asyncio.run(main())
    with alkstore.open(target) as store:
        jobs = [store.queue("q").get_job(job_id) for job_id in begun]
    assert [(job.state, job.released) for job in jobs if job] == [("pending", 1)] * 5


def test_a_task_group_that_fails_during_the_drain_spends_its_attempt(store: Store) -> None:
    stop, queue = StopToken(), store.queue("q", max_attempts=1)

    async def fail() -> None:
        stop.set()
        await asyncio.sleep(0)
        raise OSError("broken")

    async def handle(job: AsyncJobHandle) -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(fail())

    failing = queue.enqueue(1)
    Worker(store, {"q": handle}, concurrency=1, stop=stop, drain_s=600).run()
    assert "OSError: broken" in record(queue, failing).last_error


@pytest.mark.slow
@pytest.mark.parametrize("error", [None, Fail("given up")])
def test_a_handler_that_cancels_its_task_as_it_ends_has_one_outcome(store, error, caplog):
    queue = store.queue("q")
    job_ids = queue.enqueue_batch(range(3))

    async def handle(job):
        asyncio.current_task().cancel()
        if error:
            raise error

    Worker(store, {"q": handle}, burst=True).run()
    assert sorted(job.id for job in queue.dead_jobs()) == (job_ids if error else [])
    assert queue.next_due() is None
    levels = [each.levelname for each in caplog.records if each.levelno >= logging.WARNING]
    assert levels == (["ERROR"] * 3 if error else [])
