"""Mistakes in a task or its middleware are reported with their cause."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import pytest

import alkstore
from alkstore import Fail, Retry, Snooze
from alkstore.tasks import current_job
from alkstore.testing import drain


def test_current_job_in_a_tasks_own_thread_says_to_pass_the_job(app):
    seen = []

    @app.task
    def download():
        with ThreadPoolExecutor(1) as pool:
            seen.append(str(pool.submit(current_job).exception()))
            seen.append(pool.submit(current_job().set_progress, 1).result())

    download.enqueue()
    app.worker(burst=True).run()
    assert "pass the job to any thread" in seen[0]
    assert seen[1] is True


def raising_task(app, error, is_async=False):
    def send():
        raise error

    async def asend():
        raise error

    return app.task(asend if is_async else send, name="send")


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(
    ("kind", "state"),
    [(Snooze, "waiting"), (Retry, "waiting"), (Fail, "dead"), (ValueError, "unknown")],
)
def test_middleware_cannot_suppress_a_requested_outcome(app, kind, state, is_async):
    app.use(lambda context: suppress(Exception))
    error = Retry("later", 30) if kind is Retry else kind(30)
    task = raising_task(app, error, is_async)
    job_id = task.enqueue()
    assert drain(app) == 1
    assert task.get_status(job_id).state == state


def test_middleware_can_ack_despite_a_requested_outcome(app):
    @app.use
    @contextmanager
    def forgiving(context):
        try:
            yield
        except Fail:
            context.job.ack()

    task = raising_task(app, Fail("no"))
    job_id = task.enqueue()
    assert (drain(app), task.get_job(job_id)) == (1, None)


def test_suppressing_the_snooze_of_other_middleware_fails_the_attempt(app):
    def postpone(context):
        raise Snooze(30)

    app.task(lambda: None, name="send").enqueue()
    app.use(lambda context: suppress(Exception))
    app.use(postpone)
    with pytest.raises(RuntimeError, match="suppressed the Snooze that later middleware raised"):
        drain(app)


@pytest.mark.parametrize("settles", [False, True])
def test_middleware_may_raise_a_snooze_again_or_settle_the_job(app, caplog, settles):
    @app.use
    @contextmanager
    def handle(context):
        try:
            yield
        except Snooze:
            if not settles:
                raise
            context.job.release(600)

    job_id = raising_task(app, Snooze(600)).enqueue()
    app.worker(burst=True).run()
    assert app.store.queue("default").get_job(job_id).condition == "delayed"
    assert "suppressed" not in caplog.text


def test_the_warning_for_a_missing_await_names_the_method_and_its_caller(app):
    @app.task
    async def charge():
        current_job().fail("no credit")

    charge.enqueue()
    with pytest.warns(RuntimeWarning, match=r"'JobHandle\.fail' was never awaited") as caught:
        drain(app)
    assert [each.filename for each in caught if "JobHandle" in str(each.message)] == [__file__]


@pytest.mark.parametrize("form", ["tasks", "handlers"])
def test_a_background_workers_failure_is_logged_before_it_is_awaited(app, caplog, form):
    def broken():
        raise ConnectionError("no cache")

    app.task(lambda: None, name="send")
    app.lifespan(broken)

    async def main():
        async with alkstore.open_async(":memory:") as store:
            plain = alkstore.Worker(store, {"emails": print}, lifespan=broken)
            worker = asyncio.create_task(app.worker().arun() if form == "tasks" else plain.run())
            await asyncio.wait([worker])
            assert caplog.text.count("runs no more jobs: ConnectionError: no cache") == 1
            with pytest.raises(ConnectionError):
                await worker

    asyncio.run(main())
