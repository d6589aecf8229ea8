"""Testing the result of an async call without awaiting it is an error, not always true."""

import asyncio
import inspect
from contextlib import closing

import pytest

import alkstore
from alkstore.tasks import App, current_job
from alkstore.testing import drain
from tests.python.helpers.workers import execute


def test_an_ack_that_is_not_awaited_rolls_back_the_work_of_a_task(store, target):
    execute(store, "CREATE TABLE booking (amount integer)")
    with closing(App(target)) as app:

        @app.task
        async def book() -> None:
            async with alkstore.open_async(target) as other, other.transaction() as tx:
                await tx.execute("INSERT INTO booking VALUES (7)")
                if not current_job().ack(tx=tx):
                    raise alkstore.Fail("the claim was lost")

        book.enqueue()
        with pytest.raises(TypeError, match=r"ack\(\) is async here: await it"):
            drain(app)
    assert execute(store, "SELECT amount FROM booking") == []


def test_every_call_that_returns_a_bool_must_be_awaited(installed_target):
    async def main():
        async with alkstore.open_async(installed_target) as store:
            queue = store.queue("emails")
            await queue.enqueue(None)
            job = await queue.claim_one("worker")
            for call in (job.ack, job.heartbeat, job.retry, job.fail, job.release, queue.pause):
                with pytest.raises(TypeError, match=call.__name__):
                    bool(call())
            with pytest.raises(TypeError, match="save_offset"):
                bool(store.stream("events").save_offset("index", 0))
            assert await job.ack() is True

    asyncio.run(main())


def test_the_result_is_still_a_coroutine(installed_target):
    async def main():
        async with alkstore.open_async(installed_target) as store:
            queue = store.queue("emails")
            call = queue.pause()
            assert inspect.iscoroutine(call)
            assert inspect.getcoroutinestate(call) == inspect.CORO_CREATED
            assert await asyncio.create_task(call) is True
            assert await asyncio.gather(queue.resume(), queue.cancel(7)) == [True, False]
            cancelled = asyncio.create_task(queue.pause())
            cancelled.cancel()
            with pytest.raises(asyncio.CancelledError):
                await cancelled
            assert await asyncio.wait_for(queue.resume(), 60) is False

    asyncio.run(main())


def test_a_handler_that_returns_a_call_without_awaiting_it_fails(store):
    async def handle(job):
        return job.fail("no credit")

    store.queue("emails", max_attempts=1).enqueue(None)
    alkstore.Worker(store, {"emails": handle}, burst=True).run()
    [dead] = store.queue("emails").dead_jobs()
    assert "the handler returned an unstarted coroutine" in dead.last_error
