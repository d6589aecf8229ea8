"""Inside store.transaction(), a call without tx is part of that transaction."""

import asyncio
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from contextvars import copy_context
from urllib.parse import urlsplit

import psycopg
import pytest

import alkstore
from alkstore import AlkstoreError, Busy, TransactionAborted
from alkstore._engines.postgres import job_locks
from alkstore.tasks import App, current_job
from alkstore.testing import adrain, drain, enqueued
from tests.harness import pgbouncer

pytestmark = pytest.mark.sync_only
on_postgres = pytest.mark.parametrize("engine", ["postgres"])


@pytest.fixture
def url(engine, request):
    """Unlike `target`, never a router, which has no transactions."""
    return str(request.getfixturevalue("sqlite_path" if engine == "sqlite" else "pg_url"))


@pytest.fixture
def store(url):
    with alkstore.open(url) as store:
        yield store


@pytest.fixture
def job(store):
    store.queue("q").set_history(60)
    store.queue("q").enqueue(1)
    return store.queue("q").claim_one("w")


def status(store, job):
    return store.queue("q").get_status(job.id)


def test_writes_commit_and_roll_back_with_the_block_and_reads_see_them(store, url):
    queue, stream = store.queue("q"), store.stream("s")
    old = queue.enqueue("old")

    def stored():
        is_scheduled = store.pause_schedule("tick") and store.resume_schedule("tick")
        return enqueued(store, "q"), is_scheduled

    with alkstore.open(url) as second:
        for commits in False, True:
            with suppress(KeyError), store.transaction():
                assert queue.cancel(old)
                queue.enqueue(1)
                queue.enqueue(2, idempotency_key="k")
                second.queue("q").enqueue_batch([3, 4])
                stream.publish(1)
                store.schedule("tick", "@every 1h", "ticks", None)
                assert stored() == ([1, 2, 3, 4], True)
                if not commits:
                    raise KeyError
            assert stored() == (([1, 2, 3, 4], True) if commits else (["old"], False))
            assert len(stream.read_after(0)) == commits


@pytest.mark.parametrize("method", ["ack", "release"])
def test_an_ack_or_release_rolls_back(store, job, method):
    with suppress(KeyError), store.transaction():
        assert getattr(job, method)()
        assert not job.set_progress(1)  # it does not wait for the block's lock
        raise KeyError
    assert status(store, job).state == "running"
    with store.transaction():
        assert job.ack()
    assert status(store, job).state == "succeeded"


@pytest.mark.parametrize("has_lock", [False, True])
@pytest.mark.parametrize(("method", "state"), [("retry", "waiting"), ("fail", "dead")])
def test_a_retry_or_fail_outlasts_the_rollback(store, job, method, state, has_lock):
    with suppress(KeyError), store.transaction() as tx:
        assert not has_lock or job.heartbeat(tx=tx)
        assert getattr(job, method)("no")
        raise KeyError
    assert status(store, job).state == state


@on_postgres
def test_a_fail_works_in_an_aborted_block(store, job):
    with suppress(TransactionAborted), store.transaction() as tx:
        assert job.ack()
        with suppress(psycopg.Error):
            tx.connection.execute("SELECT 1 / 0")
        assert job.fail("no")
    assert status(store, job).state == "dead"


@on_postgres
def test_claims_and_progress_commit_by_themselves(store, job):
    store.queue("other").enqueue(1)
    with suppress(KeyError), store.transaction():
        claimed = store.queue("other").claim_one("w")
        assert [job.set_progress(1), job.heartbeat(), store.acquire_lock("l", "a", 60)] == [
            True
        ] * 3
        store.queue("alerts").enqueue("lost")
        raise KeyError
    assert (claimed.ack(), status(store, job).progress) == (True, 1)
    assert (enqueued(store, "alerts"), store.acquire_lock("l", "b", 60)) == ([], False)


@on_postgres
def test_an_ack_in_repeatable_read_survives_a_heartbeat_since_the_snapshot(store, job):
    for rolls_back in "block", "savepoint", None:
        with suppress(KeyError), store.transaction() as tx:
            tx.connection.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
            store.queue("next").enqueue(rolls_back)
            assert [job.heartbeat(), job.set_progress(1), job.progress] == [True, True, 1]
            with tx.connection.transaction(force_rollback=rolls_back == "savepoint"):
                assert job.ack(result=7)
            if rolls_back == "block":
                raise KeyError
        assert status(store, job).state == ("running" if rolls_back else "succeeded")
    assert (status(store, job).result, enqueued(store, "next")) == (7, ["savepoint", None])


@on_postgres
def test_an_ack_in_repeatable_read_reports_a_claim_that_was_lost_since_the_snapshot(store, job):
    with ThreadPoolExecutor() as threads, store.transaction() as tx:
        tx.connection.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        assert threads.submit(job.release).result()
        assert not job.ack()


@on_postgres
def test_a_joined_ack_names_another_transaction_that_blocks_it(store, url, job, monkeypatch):
    monkeypatch.setattr(job_locks, "_IDLE_LIMIT_S", 0.05)
    with psycopg.connect(url) as other:
        other.execute("SELECT alkstore.heartbeat('q', %s, 1)", [job.id])
        with pytest.raises(Busy, match="as tx="), store.transaction():
            job.ack()


@on_postgres
def test_a_call_does_not_wait_forever_for_a_stream_on_the_same_connection(store):
    with store.transaction() as tx:
        for _ in tx.connection.cursor().stream("SELECT 1"):
            with pytest.raises(AlkstoreError, match=r"busy with a copy\(\) or stream\(\)"):
                store.queue("q").enqueue(1)


@on_postgres
def test_a_call_does_not_wait_forever_for_a_copy_on_the_same_connection(store):
    with store.transaction() as tx:
        tx.connection.execute("CREATE TABLE numbers (n int)")
        with tx.connection.cursor().copy("COPY numbers FROM STDIN") as copy:
            copy.write_row([1])
            with pytest.raises(AlkstoreError, match=r"busy with a copy\(\) or stream\(\)"):
                store.queue("q").enqueue("during")
        store.queue("q").enqueue("after")
    assert enqueued(store, "q") == ["after"]


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
@on_postgres
def test_other_threads_processes_and_databases_do_not_join(store, sqlite_path):
    queue = store.queue("q")
    with alkstore.open(sqlite_path) as other, ThreadPoolExecutor() as threads:
        with suppress(KeyError), store.transaction():
            other.queue("q").enqueue("file")
            if (child := os.fork()) == 0:
                try:
                    queue.enqueue("process")
                finally:
                    os._exit(0)
            os.waitpid(child, 0)
            threads.submit(copy_context().run, queue.enqueue, "thread").result()
            raise KeyError
        assert enqueued(store, "q") + enqueued(other, "q") == ["process", "thread", "file"]


def test_a_closed_generator_reports_the_calls_that_it_rolls_back(store, caplog):
    def rows():
        with store.transaction():
            yield 1

    with closing(rows()) as each:
        store.queue("q").enqueue(next(each))
    store.queue("q").enqueue(2)
    assert enqueued(store, "q") == [2]
    assert "a generator was closed inside store.transaction()" in caplog.text


def test_an_async_block_includes_its_tasks_until_it_ends(store, url):
    async def main():
        async with alkstore.open_async(url) as awaited:
            queue, ended = awaited.queue("q"), asyncio.Event()
            await queue.enqueue("job")
            job = await queue.claim_one("w")

            async def outlive():
                await ended.wait()
                await queue.enqueue("late")

            with suppress(KeyError):
                async with awaited.transaction():
                    await asyncio.gather(queue.enqueue(1), queue.enqueue_batch([2, 3]), job.ack())
                    await asyncio.wait_for(queue.enqueue(4), 30)
                    store.queue("q").enqueue(5)
                    assert not await job.heartbeat()
                    assert await enqueued(awaited, "q") == [1, 2, 3, 4, 5]
                    raise KeyError
            async with awaited.transaction():
                late = asyncio.create_task(outlive())
            ended.set()
            await late
            assert await job.ack()

    asyncio.run(main())
    assert enqueued(store, "q") == ["late"]


def test_tasks_batches_and_continuations_join(store, url):
    app, ran = App(url), []
    follow = app.task(lambda value: ran.append(value), name="follow")

    @app.task(max_attempts=1)
    def plain():
        with suppress(KeyError), app.store.transaction():
            follow.enqueue("lost")
            follow.after([follow.prepare("lost")]).enqueue("lost")
            assert app.continue_with([follow.prepare("lost")])
            raise KeyError
        with app.store.transaction():
            assert app.continue_with([follow.prepare("plain")])

    @app.task(max_attempts=1)
    async def awaited():
        async with alkstore.open_async(url) as own:
            with suppress(KeyError):
                async with own.transaction():
                    await follow.after([follow.prepare("lost")]).aenqueue("lost")
                    assert await app.acontinue_with([follow.prepare("lost")])
                    assert not await current_job().heartbeat()
                    raise KeyError
        assert await app.acontinue_with([follow.prepare("awaited")])

    with closing(app):
        plain.enqueue()
        awaited.enqueue()
        drain(app)
    assert ran == ["plain", "awaited"]


@pytest.mark.parametrize("inline", [True, "on_commit"])
def test_an_inline_task_runs_in_the_block_or_after_its_commit(store, url, inline):
    app, ran = App(url, inline=inline), []

    @app.task
    def work(value):
        ran.append(value)
        app.store.queue("q").enqueue(value)

    with closing(app):
        with suppress(KeyError), app.store.transaction():
            work.enqueue("lost")
            raise KeyError
        with app.store.transaction():
            work.enqueue("kept")
            assert ran == (["lost", "kept"] if inline is True else [])
    assert enqueued(store, "q") == ["kept"]


@on_postgres
def test_a_job_that_a_test_runs_does_not_join(store, url):
    app = App(url)

    @app.task
    async def work():
        store.queue("q").enqueue(1)

    with closing(app):
        for run in drain, lambda app: asyncio.run(adrain(app)):
            work.enqueue()
            with suppress(KeyError), store.transaction():
                assert run(app) == 1
                raise KeyError
        assert (enqueued(store, "q"), drain(app)) == ([1, 1], 0)


@pytest.mark.skipif(pgbouncer.program() is None, reason="no pgbouncer")
@on_postgres
def test_calls_and_locks_work_in_a_block_behind_pgbouncer(store, url):
    store.queue("q").enqueue(1)
    with (
        pgbouncer.PgBouncer(urlsplit(url).port, "transaction") as pooler,
        alkstore.open(pooler.url(url.rpartition("/")[2])) as pooled,
    ):
        job = pooled.queue("q").claim_one("w")
        with suppress(KeyError), pooled.transaction():
            with pooled.lock("l", 60):
                assert [job.ack(), job.heartbeat()] == [True, False]
            assert not store.acquire_lock("l", "rival", 60)
            raise KeyError
        assert [job.ack(), store.acquire_lock("l", "rival", 60)] == [True, True]
