"""An app's lifespan surrounds its jobs, and its worker can run in the caller's event loop."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, contextmanager, nullcontext, suppress

import pytest

import alkstore
from alkstore.tasks import App, current_job
from alkstore.testing import adrain, drain, enqueued


def declare(app, events):
    """Give the app an async lifespan, and enqueue an async job. Each event has its loop."""

    @app.lifespan
    @asynccontextmanager
    async def resources():
        async with asyncio.TaskGroup():  # it must be left in the task that entered it
            events.append(("enter", asyncio.get_running_loop()))
            yield
            events.append(("leave", asyncio.get_running_loop()))

    @app.task(name="use")
    async def use():
        events.append(("job", asyncio.get_running_loop()))

    use.enqueue()
    return use


@pytest.mark.parametrize("run", [lambda app: app.worker(burst=True).run(), drain])
def test_an_async_lifespan_runs_on_the_loop_of_the_tasks(engine_app, run):
    events = []
    declare(engine_app, events).enqueue()
    run(engine_app)
    assert [name for name, _ in events] == ["enter", "job", "job", "leave"]
    assert len({loop for _, loop in events}) == 1


@pytest.mark.parametrize("run", [lambda app: app.worker(burst=True).arun(), adrain])
def test_tasks_and_the_lifespan_can_run_in_the_callers_loop(engine_app, run):
    events = []
    declare(engine_app, events)

    async def main():
        await run(engine_app)
        return asyncio.get_running_loop()

    loop = asyncio.run(main())
    assert events == [("enter", loop), ("job", loop), ("leave", loop)]


def test_cancelling_arun_lets_the_running_job_finish_before_the_lifespan_ends(app):
    events = []
    declare(app, events)

    async def main():
        started, may_finish = asyncio.Event(), asyncio.Event()

        @app.task(name="slow")
        async def slow():
            started.set()
            await may_finish.wait()
            events.append(("slow", None))

        await slow.aenqueue()
        worker = asyncio.create_task(app.worker().arun())
        await started.wait()
        worker.cancel()
        asyncio.get_running_loop().call_soon(may_finish.set)
        with suppress(asyncio.CancelledError):
            await worker
        return slow

    assert enqueued(asyncio.run(main())) == []
    assert [name for name, _ in events] == ["enter", "job", "slow", "leave"]


def test_run_warns_inside_a_running_loop(app):
    app.task(lambda: None, name="any")

    async def main():
        with pytest.warns(RuntimeWarning, match=r"use `await worker.arun\(\)`") as caught:
            app.worker(burst=True).run()
        with pytest.warns(RuntimeWarning) as plain:
            alkstore.Worker(app.store, {"q": print}, burst=True).run()
        assert caught[0].filename == plain[0].filename == __file__

    asyncio.run(main())


@pytest.mark.parametrize("form", ["function", "generator", "with the app", "instance"])
def test_a_sync_lifespan_runs_outside_the_event_loop(app, form):
    events = []

    def generator():
        with pytest.raises(RuntimeError):
            asyncio.get_running_loop()
        events.append("enter")
        yield
        events.append("leave")

    function = contextmanager(generator)
    lifespan = {
        "function": function,
        "generator": generator,
        "with the app": lambda given: function() if given is app else None,
        "instance": function(),
    }[form]
    assert app.lifespan(lifespan) is lifespan
    app.task(lambda: events.append("job"), name="job").enqueue()
    app.worker(burst=True).run()
    assert events == ["enter", "job", "leave"]


@pytest.mark.parametrize("error", [ConnectionError, SystemExit])
def test_a_failure_at_startup_ends_the_worker_before_any_claim(app, error):
    @app.lifespan
    async def broken():
        raise error("no cache")
        yield

    job_id = app.task(lambda: None, name="job").enqueue()
    with pytest.raises(Exception, match="no cache"):
        app.worker().run()
    assert app.store.queue("default").get_job(job_id).attempts == 0


def test_a_stop_request_cancels_a_startup_that_hangs(app):
    stop, started, cancelled = alkstore.StopToken(), threading.Event(), threading.Event()

    @app.lifespan
    async def hanging():
        started.set()
        try:
            await asyncio.Event().wait()
        finally:
            cancelled.set()
        yield

    job_id = app.task(lambda: None, name="job").enqueue()
    with ThreadPoolExecutor(1) as pool:
        worker = pool.submit(app.worker(stop=stop).run)
        assert started.wait(60)
        stop.set()
        worker.result(60)
    assert cancelled.wait(60)
    assert app.store.queue("default").get_job(job_id).attempts == 0


def test_a_lifespan_can_name_a_type_that_only_a_type_checker_imports(app):
    received = []

    @app.lifespan
    def resources(app: NotImported):  # noqa: F821
        received.append(app)
        yield

    app.task(lambda: None, name="use").enqueue()
    drain(app)
    assert received == [app]


def test_mistakes_in_a_lifespan_are_explained(app):
    async def without_yield(): ...

    with pytest.raises(TypeError, match="write a function with a `yield`"):
        app.lifespan(without_yield)
    app.lifespan(lambda: None)
    with pytest.raises(alkstore.InvalidOption, match="already has a lifespan"):
        app.lifespan(nullcontext)
    app.task(lambda: None, name="job")
    with pytest.raises(TypeError, match="returned None instead of a context manager"):
        app.worker(burst=True).run()


def test_the_database_can_come_from_settings_that_are_loaded_after_import(sqlite_path, monkeypatch):
    monkeypatch.setenv("ALKSTORE_URL", ":memory:")
    settings = {}
    with closing(App(lambda: settings.get("url"))) as app:
        task = app.task(lambda: current_job(), name="job")
        with pytest.raises(alkstore.InvalidOption, match="database function returned None"):
            task.enqueue()
        settings["url"] = sqlite_path
        task.enqueue()
    with alkstore.open(sqlite_path) as store:
        assert len(enqueued(store, "default")) == 1


@pytest.mark.slow
def test_a_lifespan_that_does_not_end_is_named_in_the_log(engine_app, caplog, monkeypatch):
    monkeypatch.setattr("alkstore.worker.worker._SHUTDOWN_TIMEOUT_S", 0)
    stop, may_end = alkstore.StopToken(), threading.Event()

    @engine_app.lifespan
    @contextmanager
    def resources():
        yield
        stop.set()
        may_end.wait(30)

    engine_app.task(name="unused")(lambda: None)
    try:
        engine_app.worker(burst=True, stop=stop, drain_s=1).run()
    finally:
        may_end.set()
    assert "the lifespan has not ended; shutting down without waiting for it" in caplog.messages
