"""Async middleware and the sync task that it surrounds use one job handle at the same time."""

import asyncio
import threading
from contextlib import asynccontextmanager

from alkstore.tasks import current_job
from tests.python.helpers.workers import LONG_S


def test_async_middleware_awaits_the_job_while_a_sync_task_runs(app):
    started, reported, seen = threading.Event(), threading.Event(), []

    async def report(job):
        await asyncio.to_thread(started.wait, LONG_S)
        try:
            seen.append(await job.set_progress("alive"))
        finally:
            reported.set()

    @asynccontextmanager
    async def reporting(context):
        async with asyncio.TaskGroup() as group:
            if context.job:
                group.create_task(report(context.job))
            yield

    app.use(reporting)

    @app.task(name="work", max_attempts=1)
    def work():
        started.set()
        reported.wait(LONG_S)
        seen.extend([current_job().progress, current_job().set_progress("done")])

    job_id = work.enqueue()
    app.worker(burst=True).run()
    assert seen == [True, "alive", True]
    assert work.get_job(job_id) is None
