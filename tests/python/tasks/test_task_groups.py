"""`Fail`, `Retry` and `Snooze` keep their meaning in an exception group that has nothing else.

django/test_endings.py checks the reports of such an attempt in every runner.
"""

import asyncio
from contextlib import asynccontextmanager, contextmanager, suppress
from datetime import timedelta

import anyio
import pytest

from alkstore import Fail, Retry, Snooze, Worker
from alkstore.testing import drain
from tests.python.helpers.tiers import on_sqlite


def group(*errors):
    return ExceptionGroup("tasks", errors)


def ending(queue, job_id):
    """Return the job's state, its counted attempts, its delay in minutes, and its error."""
    job = queue.get_job(job_id)
    minutes = (job.run_at - job.created_at) // timedelta(minutes=1)
    error = job.last_error if job.state == "dead" else job.retry_error
    return job.state, job.attempts - job.released, minutes, error


async def throw(error):
    raise error


async def with_asyncio(error):
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(throw(error))
        tasks.create_task(asyncio.Event().wait())


async def with_anyio(error):
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(throw, error)
        tasks.start_soon(anyio.sleep_forever)


@on_sqlite
@pytest.mark.parametrize("in_group", [with_asyncio, with_anyio])
def test_a_request_in_a_task_group_takes_effect(store, in_group):
    requests = [Fail("gone"), Retry("later", 600), Snooze(600)]

    async def handler(job):
        await in_group(requests[job.payload])

    queue = store.queue("q")
    job_ids = queue.enqueue_batch([0, 1, 2])
    Worker(store, {"q": handler}, burst=True).run()
    assert [ending(queue, each) for each in job_ids] == [
        ("dead", 1, 0, "gone"),
        ("pending", 1, 10, "later"),
        ("pending", 0, 10, None),
    ]


@on_sqlite
def test_the_strictest_request_counts_with_the_longest_delay(store):
    invalid = Retry("invalid")
    invalid.delay_s = "soon"
    cases = {
        group(Snooze(5), group(Snooze(600)), Snooze(7)): ("pending", 0, 10, None),
        group(Retry("a", 5), Retry("b", 600), Retry("c")): ("pending", 1, 10, "b"),
        group(Snooze(600), Retry("a", 5)): ("pending", 1, 10, "a"),
        group(Snooze(600), Retry()): ("pending", 1, 10, None),
        group(Snooze(5), Retry("a", 600)): ("pending", 1, 10, "a"),
        group(invalid, Retry("a", 600)): ("pending", 1, 10, "a"),
        group(Snooze(600), Retry("a", 600), group(Fail("gone"))): ("dead", 1, 0, "gone"),
    }

    def handler(job):
        raise list(cases)[job.payload]

    queue = store.queue("q")
    job_ids = queue.enqueue_batch(list(range(len(cases))))
    assert drain(store, {"q": handler}) == len(cases)
    assert [ending(queue, each) for each in job_ids] == list(cases.values())


@on_sqlite
@pytest.mark.parametrize("kind", [Fail, Retry, Snooze])
def test_a_group_with_another_error_is_a_failure(store, kind):
    def handler(job):
        raise group(kind(600), group(KeyError("id")))

    queue = store.queue("q", backoff_base_s=0)
    job_id = queue.enqueue(1, max_attempts=2)
    Worker(store, {"q": handler}, burst=True).run()
    state, attempts, _, error = ending(queue, job_id)
    assert (state, attempts) == ("dead", 2)
    assert error.startswith("ExceptionGroup: tasks")


def test_middleware_sees_the_request_and_cannot_suppress_it(app):
    seen = []

    @contextmanager
    def watching(context):
        try:
            yield
        except Exception as error:
            seen.append((type(error), type(error.__context__)))
            raise

    @asynccontextmanager
    async def grouping(context):
        async with asyncio.TaskGroup():
            yield

    for middleware in (lambda context: suppress(Exception), watching, grouping, watching):
        app.use(middleware)

    @app.task(name="fetch", max_attempts=1)
    async def fetch():
        snooze = Snooze(600)
        snooze.__context__ = ConnectionError()
        await with_asyncio(snooze)

    job_id = fetch.enqueue()
    app.worker(burst=True).run()
    assert seen == [(Snooze, ConnectionError)] * 2
    assert ending(app.store.queue("default"), job_id)[:2] == ("pending", 0)
