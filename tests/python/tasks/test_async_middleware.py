"""Middleware can await, around sync and async tasks, and it sees a time limit as an error."""

import asyncio
import threading
from contextlib import asynccontextmanager, contextmanager
from contextvars import ContextVar

import pytest

from alkstore.tasks import current_job
from alkstore.testing import enqueued
from tests.python.helpers.waiting import until

tenant = ContextVar("tenant", default=None)


def use_async_middleware(app, events):
    @app.use
    @asynccontextmanager
    async def pass_tenant(context):
        await asyncio.sleep(0)
        if context.job is None:
            context.metadata["tenant"] = tenant.get()
        else:
            tenant.set(context.metadata["tenant"])
            assert await context.job.heartbeat()
        try:
            yield
        except ValueError as error:
            events.append((str(error), await context.job.heartbeat()))
            raise
        events.append(len(context.job_ids))


def test_async_middleware_surrounds_sync_and_async_tasks(engine_app):
    app, events = engine_app, []

    @app.task(name="sync", max_attempts=1)
    def sync():
        events.append((tenant.get(), current_job().heartbeat()))
        raise ValueError("failed")

    use_async_middleware(app, events)

    @app.task(name="coroutine")
    async def coroutine():
        events.append((tenant.get(), await current_job().heartbeat()))

    async def enqueue():
        tenant.set("b")
        await coroutine.aenqueue_batch([coroutine.prepare()])

    token = tenant.set("a")
    sync.enqueue()
    tenant.reset(token)
    asyncio.run(enqueue())
    app.worker(burst=True).run()
    assert events == [1, 1, ("a", True), ("failed", True), ("b", True), 0]


def test_a_sync_enqueue_in_async_code_cannot_run_async_middleware(app):
    use_async_middleware(app, [])
    task = app.task(lambda: None, name="job")

    async def main():
        task.enqueue()

    with pytest.raises(TypeError, match="must use aenqueue"):
        asyncio.run(main())
    assert enqueued(task) == []


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["coroutine", "thread"])
def test_middleware_sees_a_time_limit_as_a_timeout_error(app, kind, monkeypatch):
    monkeypatch.setattr("alkstore.worker.time_limits._RETRY_AFTER_S", 0)
    errors, may_return = [], threading.Event()

    @app.use
    @contextmanager
    def record(context):
        try:
            yield
        except Exception as error:
            errors.append(repr(error))
            raise

    async def coroutine():
        await asyncio.Event().wait()

    function = coroutine if kind == "coroutine" else lambda: may_return.wait(60)
    job_id = app.task(function, name="slow", timeout_s=0.01, max_attempts=1).enqueue()
    app.task(may_return.set, name="next").enqueue()
    app.worker(burst=True).run()
    until(lambda: errors)
    assert errors == ["TimeoutError('the handler took longer than 0.01 s')"]
    assert "took longer than" in app.store.queue("default").get_job(job_id).last_error
