"""procrastinate, which is measured only with its default options."""

import asyncio

import procrastinate

from .protocol import QUEUE, RETRY_DELAY_S, WAIT_S, serve


async def open_app(url):
    app = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=url))
    await app.open_async()
    return app


async def install(url):
    await (await open_app(url)).schema_manager.apply_schema_async()


async def producer(url):
    job = (await open_app(url)).configure_task("job", queue=QUEUE)
    return lambda at: job.defer_async(at=at)


async def work(url, handle):
    app = await open_app(url)

    @app.task(name="job", retry=procrastinate.RetryStrategy(wait=RETRY_DELAY_S))
    async def job(at):
        if WAIT_S:
            await asyncio.sleep(WAIT_S)
        handle(at)

    await app.run_worker_async(install_signal_handlers=False)


serve(install, producer, work)
