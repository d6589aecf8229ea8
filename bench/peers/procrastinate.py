"""procrastinate with 100 concurrent jobs, configured to delete successful jobs."""

import asyncio

import procrastinate

from .protocol import DEFAULTS, HANDLERS, RETRY_DELAY_S, WAIT_S, serve


async def open_app(url):
    pool = {} if DEFAULTS else {"max_size": 12}
    app = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=url, **pool))
    await app.open_async()
    return app


async def install(url):
    await (await open_app(url)).schema_manager.apply_schema_async()


async def producer(url, queue):
    job = (await open_app(url)).configure_task("job", queue=queue)
    return (
        lambda at: job.defer_async(at=at),
        lambda jobs: job.batch_defer_async(*[{"at": 0}] * jobs),
    )


async def work(url, handle):
    app = await open_app(url)

    @app.task(name="job", retry=procrastinate.RetryStrategy(wait=RETRY_DELAY_S))
    async def job(at):
        if WAIT_S:
            await asyncio.sleep(WAIT_S)
        handle(at)

    options = {} if DEFAULTS else {"concurrency": HANDLERS or 100, "delete_jobs": "successful"}
    await app.run_worker_async(install_signal_handlers=False, **options)


serve(install, producer, work)
