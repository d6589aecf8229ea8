"""Every kind of worker passes on a lifespan's context variables, and notices its failure."""

import asyncio
import threading
from contextlib import asynccontextmanager, nullcontext, suppress
from contextvars import copy_context

import pytest

from alkstore import AlkstoreError, Worker
from alkstore.testing import adrain, drain, enqueued, use_database
from tests.python.helpers import lifespan_app
from tests.python.helpers.lifespan_app import app, client, read, read_async, state, use, use_async

IN_PROCESS = {
    "run": lambda **options: app.worker(**options).run(),
    "arun": lambda **options: asyncio.run(app.worker(**options).arun()),
    "uvloop": lambda **options: pytest.importorskip("uvloop").run(app.worker(**options).arun()),
    "drain": lambda **options: drain(app),
    "adrain": lambda **options: asyncio.run(adrain(app)),
}
FAILURE = "the lifespan ended early: .*no token"


@pytest.fixture(autouse=True)
def notes(sqlite_path, tmp_path, monkeypatch):
    monkeypatch.setenv("LIFESPAN", "asyncio_group")
    monkeypatch.setenv("NOTES", str(tmp_path / "notes"))
    with use_database(app, sqlite_path):
        yield lambda: (tmp_path / "notes").read_text().split()


def errors(caplog):
    return [record.message for record in caplog.records if record.levelname == "ERROR"]


@pytest.mark.parametrize("kind", [*IN_PROCESS, "processes"])
@pytest.mark.parametrize("lifespan", ["sync_variable", "async_variable"])
def test_each_job_gets_a_copy_of_the_lifespans_context(kind, lifespan, notes, monkeypatch):
    monkeypatch.setenv("LIFESPAN", lifespan)
    for task in [read, read_async] * 2:
        task.enqueue()
    context = copy_context()
    context.run(client.set, "caller")
    if kind == "processes":
        context.run(app.worker(burst=True, processes=1).run)
        assert notes() == ["unset+lifespan"] * 5
    else:
        context.run(IN_PROCESS[kind], burst=True)
        assert notes() == ["caller+lifespan"] * 5
    assert context[client] == "caller"


@pytest.mark.slow
@pytest.mark.parametrize("kind", IN_PROCESS)
@pytest.mark.parametrize("lifespan", ["asyncio_group", "anyio_group"])
def test_a_failed_background_task_stops_the_worker(kind, lifespan, notes, monkeypatch, caplog):
    monkeypatch.setenv("LIFESPAN", lifespan)
    for failures in (0, 1, 0):
        use_async.enqueue(failures)
    with pytest.raises(AlkstoreError, match=FAILURE):
        IN_PROCESS[kind]()
    expected = ["the lifespan failed"]
    if kind in ("arun", "uvloop"):
        expected.append("the worker has failed and runs no more jobs")
    assert [message.partition(":")[0] for message in errors(caplog)] == expected
    assert "ConnectionError: no token" in caplog.text
    assert notes() == ["used"]
    assert drain(app) == 2


def test_a_sync_job_that_fails_after_the_lifespan_is_released():
    use.enqueue(1)
    with pytest.raises(AlkstoreError, match=FAILURE):
        app.worker().run()
    assert drain(app) == 1


@pytest.mark.slow
def test_a_thread_that_times_out_after_the_lifespan_is_released(store, monkeypatch):
    monkeypatch.setattr("alkstore.worker.time_limits._RETRY_AFTER_S", 0)
    queue, may_end = store.queue("q"), threading.Event()

    def hang(job):
        state.loop.call_soon_threadsafe(state.may_fail.set)
        may_end.wait(60)

    queue.enqueue({})
    with pytest.raises(AlkstoreError, match=FAILURE):
        Worker(store, {queue: hang}, lifespan=lifespan_app.asyncio_group, timeout_s=0.5).run()
    may_end.set()
    assert [(job.state, job.released) for job in queue.live_jobs()] == [("pending", 1)]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["run", "drain", "adrain"])
def test_a_job_that_waits_for_the_failed_lifespan_is_released(kind):
    use_async.enqueue(1, hangs=True)
    with pytest.raises(AlkstoreError, match=FAILURE):
        IN_PROCESS[kind](drain_s=0)
    assert drain(app) == 1


@pytest.mark.slow
@pytest.mark.parametrize("hangs", [False, True])
def test_a_child_whose_lifespan_fails_is_replaced(hangs, notes, caplog):
    use_async.enqueue(1, hangs)
    use.enqueue()
    app.worker(burst=True, processes=1, drain_s=0).run()
    assert notes() == ["used"] * (2 - hangs)
    assert enqueued(use_async) == app.store.queue("default").dead_jobs() == []
    assert "ConnectionError: no token" in caplog.text


@pytest.mark.slow
def test_the_worker_stops_if_the_lifespan_fails_in_one_child_after_another():
    use_async.enqueue(3)
    with pytest.raises(AlkstoreError, match="ended early in 3 child processes in a row"):
        app.worker(burst=True, processes=1).run()
    assert drain(app) == 1


def test_a_background_task_that_fails_at_once_fails_the_startup():
    @asynccontextmanager
    async def failing():
        async with lifespan_app.asyncio_group():
            state.may_fail.set()
            yield

    worker = Worker(app.store, {"default": print}, lifespan=failing)
    worker._started = lambda stop: pytest.fail("the startup has succeeded")
    with pytest.raises(AlkstoreError, match=FAILURE):
        worker.run()


@pytest.mark.slow
@pytest.mark.parametrize("hangs", [False, True])
def test_a_lifespan_that_hides_its_failure_still_stops_the_worker(hangs, monkeypatch):
    monkeypatch.setattr("alkstore.worker.worker._SHUTDOWN_TIMEOUT_S", 0)
    may_end = threading.Event()

    @asynccontextmanager
    async def hiding():
        with suppress(ExceptionGroup):
            async with lifespan_app.asyncio_group():
                yield
        await asyncio.to_thread(may_end.wait, 60 * hangs)

    use.enqueue(1)
    with pytest.raises(AlkstoreError, match="the lifespan ended early"):
        app.worker(lifespan=hiding, drain_s=0).run()
    may_end.set()


def test_a_closing_event_loop_is_not_a_failure_of_the_lifespan(caplog):
    worker = app.worker()

    async def main():
        task = asyncio.create_task(worker.arun())
        while not (worker._health.is_claiming() or task.done()):
            await asyncio.sleep(0.01)
        return task

    assert asyncio.run(main()).cancelled()
    assert errors(caplog) == []


def test_a_failed_lifespan_interrupts_the_wait_to_store_declarations():
    interrupted = []

    def started(stop):
        state.loop.call_soon_threadsafe(state.may_fail.set)
        interrupted.append(stop.wait(20))
        return nullcontext()

    worker = app.worker()
    worker._started = started
    with pytest.raises(AlkstoreError, match=FAILURE):
        worker.run()
    assert interrupted == [True]
