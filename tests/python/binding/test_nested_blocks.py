"""Nested blocks, the tasks of a block that has rolled back, and blocks that change threads.

tests/model/transactions.py tries their combinations.
"""

import asyncio
import logging
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from contextvars import Context

import psycopg
import pytest

from alkstore import AlkstoreError, Busy, InvalidOption, TransactionAborted
from alkstore._engines import blocks
from alkstore.tasks import App
from alkstore.testing import enqueued
from tests.python.helpers.tiers import on_postgres, on_sqlite

pytestmark = pytest.mark.sync_only


@pytest.fixture
def app(engine, request):
    """Never on a router, which has no transactions."""
    url = request.getfixturevalue("sqlite_path" if engine == "sqlite" else "pg_url")
    with closing(App(str(url))) as app:
        yield app


@pytest.fixture
def store(app):
    return app.store


@pytest.fixture
def async_store(app):
    return asyncio.run(app.async_store())


def test_a_nested_block_is_a_savepoint(store):
    queue = store.queue("q")
    for commits in False, True:
        with suppress(KeyError), store.transaction():
            queue.enqueue("outer", unique_key="k")
            with store.transaction() as tx:
                assert queue.enqueue("duplicate", unique_key="k") is None
                queue.enqueue("inner")
            with pytest.raises(AlkstoreError, match="has ended"):
                queue.enqueue("too late", tx=tx)
            with suppress(ValueError), store.transaction():
                queue.enqueue("undone")
                raise ValueError
            if not commits:
                raise KeyError
        assert enqueued(store, "q") == (["outer", "inner"] if commits else [])


@on_postgres
def test_a_database_error_aborts_only_the_nested_block(store):
    def catch_inside():
        with store.transaction() as tx, suppress(psycopg.Error):
            store.queue("q").enqueue("undone")
            tx.connection.execute("SELECT 1 / 0")

    with store.transaction():
        with pytest.raises(psycopg.errors.DivisionByZero), store.transaction() as tx:
            tx.connection.execute("SELECT 1 / 0")
        with pytest.raises(TransactionAborted, match="nested block"):
            catch_inside()
        store.queue("q").enqueue("kept")
    assert enqueued(store, "q") == ["kept"]


def test_a_rollback_statement_in_a_nested_block_aborts_the_outer_block_too(store):
    def run():
        with store.transaction():
            store.queue("q").enqueue(1)
            with pytest.raises(TransactionAborted), store.transaction() as tx:
                tx.connection.execute("ROLLBACK")

    with pytest.raises(TransactionAborted):
        run()
    assert enqueued(store, "q") == []


@pytest.mark.parametrize("passes_tx", [False, True])
def test_a_jobs_calls_follow_the_lock_of_its_ack_through_nested_blocks(store, passes_tx):
    queue = store.queue("q")
    queue.enqueue_batch([1, 2])
    undone, job = queue.claim_batch("w", 2)
    with store.transaction():
        with suppress(KeyError), store.transaction() as tx:
            assert undone.ack(tx=tx if passes_tx else None)
            assert not undone.heartbeat()
            raise KeyError
        assert undone.heartbeat()
        with store.transaction() as tx:
            assert job.ack(tx=tx if passes_tx else None)
        assert not job.heartbeat()
        with store.transaction():
            assert not job.heartbeat()
    assert queue.get_job(job.id) is None


def test_a_fail_outlasts_the_rollback_of_a_nested_block(async_store):
    async def main():
        queue = async_store.queue("q")
        await queue.enqueue(1)
        job = await queue.claim_one("w")
        async with async_store.transaction():
            with suppress(KeyError):
                async with async_store.transaction() as tx:
                    assert [await job.heartbeat(tx=tx), await job.fail("no")] == [True, True]
                    raise KeyError
        assert (await queue.get_status(job.id)).state == "dead"

    asyncio.run(main())


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize("inline", [True, "on_commit"])
def test_inline_tasks_follow_nested_blocks(app, async_store, inline, is_async, caplog):
    app.inline, ran = inline, []

    @app.task
    def work(value):
        ran.append(value)
        with app.store.transaction(), app.store.transaction():
            app.store.queue("q").enqueue(value)

    async def nest(value):
        with suppress(KeyError):
            if is_async:
                async with async_store.transaction():
                    await work.aenqueue(value)
                    assert {"kept": True}[value]
            else:
                with app.store.transaction():
                    work.enqueue(value)
                    assert {"kept": True}[value]

    async def main():
        async with async_store.transaction():
            for value in "undone", "kept", "undone":
                await nest(value)
            assert ran == (["undone", "kept", "undone"] if inline is True else [])

    asyncio.run(main())
    assert (ran.count("kept"), enqueued(app.store, "q")) == (1, ["kept"])
    assert inline is True or ran == ["kept"]
    assert [each.message for each in caplog.records if each.levelno >= logging.WARNING] == []


def test_an_inline_task_stays_out_of_another_tasks_savepoint(app, async_store):
    app.inline, given = True, []

    @app.task
    async def work():
        await asyncio.sleep(0.01)
        await given[0].execute("SELECT 1")
        await (await app.async_store()).queue("q").enqueue("kept")

    async def roll_back():
        with suppress(KeyError):
            async with async_store.transaction():
                await asyncio.sleep(0.1)  # the inline task would end meanwhile
                raise KeyError

    async def main():
        async with async_store.transaction() as tx:
            given.append(tx)
            await asyncio.gather(work.aenqueue(), roll_back())

    asyncio.run(main())
    assert (enqueued(app.store, "q"), enqueued(work)) == (["kept"], [])


def test_the_tasks_of_a_block_take_turns_with_their_nested_blocks(async_store):
    queue = async_store.queue("q")

    async def nest(number):
        with suppress(KeyError):
            async with async_store.transaction():
                await queue.enqueue(number)
                if number % 2:
                    raise KeyError

    async def main():
        async with async_store.transaction() as tx:
            calls = queue.enqueue(10), queue.enqueue(11, tx=tx)
            await asyncio.gather(nest(1), *calls, *map(nest, range(2, 7)))
            unawaited = asyncio.create_task(nest(8))
            await asyncio.sleep(0)  # it begins, and the commit waits for it
        assert unawaited.done()

    asyncio.run(main())
    assert sorted(enqueued(async_store._sync_store, "q")) == [2, 4, 6, 8, 10, 11]


@on_sqlite
def test_a_call_that_cannot_wait_for_another_tasks_block_raises_busy(
    store, async_store, monkeypatch
):
    monkeypatch.setattr(blocks, "_TURN_TIMEOUT_S", 0.01)

    async def main():
        opened, may_end = asyncio.Event(), asyncio.Event()

        async def nest():
            async with async_store.transaction():
                await async_store.queue("q").enqueue("half")
                opened.set()
                await may_end.wait()

        async def outer():
            with store.transaction() as tx:
                tasks.append(asyncio.create_task(nest()))
                await opened.wait()
                for given in None, tx:
                    with pytest.raises(Busy, match="another asyncio task"):
                        store.queue("q").enqueue("sync", tx=given)
                with pytest.raises(Busy, match="another asyncio task"):
                    await async_store.queue("q").enqueue("async")
                checked.append(True)

        tasks, checked = [], []
        with pytest.raises(Busy, match="another asyncio task"):
            await outer()  # its commit cannot wait either
        may_end.set()
        with pytest.raises(TransactionAborted):
            await tasks[0]
        assert checked

    asyncio.run(main())
    assert enqueued(store, "q") == []


def test_a_cancelled_nested_block_leaves_the_outer_block_usable(async_store):
    queue = async_store.queue("q")

    async def nest():
        async with async_store.transaction():
            await queue.enqueue("undone")
            await asyncio.Event().wait()

    async def main():
        async with async_store.transaction():
            for pauses in range(8):  # so that it is cancelled at each of its steps
                tasks = [asyncio.create_task(nest()) for _ in range(2)]
                for _ in range(pauses):
                    await asyncio.sleep(0.0005 * (pauses > 3))
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks)
            await queue.enqueue("kept")
        assert await enqueued(async_store, "q") == ["kept"]

    asyncio.run(main())


@pytest.mark.parametrize("is_nested", [False, True])
def test_after_a_rollback_its_tasks_can_do_everything_but_write(app, async_store, is_nested):
    queue, stream = async_store.queue("q"), async_store.stream("s")
    task = app.task(lambda: None, name="task")
    batch = task.after([task.using(unique_key="k").prepare()])

    async def late(ended, job):
        await ended.wait()
        writes = queue.enqueue(1), stream.publish(1), queue.cancel(job.id), job.ack()
        for write in (*writes, task.aenqueue(), batch.aenqueue(), async_store.erase_tenant("t")):
            with pytest.raises(TransactionAborted, match=r"context=contextvars.Context\(\)"):
                await write
        with pytest.raises(TransactionAborted):
            batch.enqueue()
        assert (await queue.get_status(job.id)).state == "running"
        assert [len(await stream.read_after(0)), await stream.last_offset() > 0] == [1, True]
        assert await job.heartbeat()
        assert is_nested or await async_store.acquire_lock("l", "a", 60)
        async with async_store.transaction():
            await queue.enqueue("own block")

    async def independent(ended):
        await ended.wait()
        await async_store.queue("other").enqueue("independent")

    async def roll_back(job):
        with suppress(KeyError):
            async with async_store.transaction():
                started = asyncio.create_task(late(ended := asyncio.Event(), job))
                tasks.append(asyncio.create_task(independent(ended), context=Context()))
                raise KeyError
        ended.set()
        await started

    async def main():
        await stream.publish("before")
        await queue.enqueue("job")
        job = await queue.claim_one("w")
        if is_nested:
            async with async_store.transaction():
                await roll_back(job)
        else:
            await roll_back(job)
        await tasks[0]

    tasks = []
    asyncio.run(main())
    found = [enqueued(app.store, name) for name in ("q", "other", "default")]
    assert found == [["own block"], ["independent"], []]


def test_a_failed_commit_counts_as_a_rollback(async_store):
    async def late(ended):
        await ended.wait()
        with pytest.raises(TransactionAborted, match="has rolled back"):
            await async_store.queue("q").enqueue(1)

    async def main():
        with suppress(TransactionAborted):
            async with async_store.transaction() as tx:
                task = asyncio.create_task(late(ended := asyncio.Event()))
                await tx.execute("ROLLBACK")
        ended.set()
        await task

    asyncio.run(main())


@on_sqlite
def test_the_caller_can_write_after_its_block_has_rolled_back_in_another_context(store):
    block = store.transaction()
    block.__enter__()
    Context().run(block.__exit__, KeyError, KeyError(), None)
    store.queue("q").enqueue(1)
    assert enqueued(store, "q") == [1]


def test_a_refused_batch_adds_none_of_its_jobs(app):
    task = app.task(lambda number: None, name="task", idempotency_key="{number}")
    task.enqueue(3)
    with app.store.transaction():
        with pytest.raises(InvalidOption, match="outside the batch"):
            task.after(task.prepare(number) for number in range(5)).enqueue(9)
        task.enqueue(7)
    assert enqueued(task) == [{"number": 3}, {"number": 7}]


def test_a_block_can_end_in_another_thread_while_its_own_is_lent_out(store):
    block, queue = store.transaction(), store.queue("q")
    with ThreadPoolExecutor(1) as thread:
        tx = thread.submit(Context().run, block.__enter__).result()
        queue.enqueue("request", tx=tx)
        other_request = thread.submit(Context().run, queue.enqueue, "other request")
        with suppress(TimeoutError):
            other_request.result(0.05)  # on SQLite, it waits
        block.__exit__(None, None, None)
        other_request.result()
    queue.enqueue("later")
    assert enqueued(store, "q") == ["request", "other request", "later"]


@on_sqlite
def test_a_call_does_not_wait_for_a_block_that_needs_its_event_loop(store):
    async def enqueue():
        with pytest.raises(AlkstoreError, match="already has a transaction open"):
            store.queue("q").enqueue(1)

    async def main():
        with store.transaction():
            await asyncio.create_task(enqueue(), context=Context())

    asyncio.run(main())
