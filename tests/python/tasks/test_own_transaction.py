"""A job's methods without `tx`, while the task has a transaction open."""

import asyncio
import gc
import sqlite3
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, closing, contextmanager, suppress
from contextvars import copy_context
from urllib.parse import urlsplit

import aiosqlite
import asyncpg
import psycopg
import pytest
from sqlalchemy import NullPool, create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

import alkstore
from alkstore import Busy
from alkstore.engines.postgres import engine as postgres_engine
from alkstore.target import is_postgres
from alkstore.tasks import App, current_job
from alkstore.testing import drain
from tests.harness import pgbouncer
from tests.python.helpers.waiting import until


@pytest.fixture
def url(engine, request):
    """Unlike `target`, never a router, whose calls are not part of the caller's transaction."""
    return str(request.getfixturevalue("sqlite_path" if engine == "sqlite" else "pg_url"))


@pytest.fixture
def store(url, monkeypatch):
    monkeypatch.setattr(postgres_engine, "_JOB_LOCK_TIMEOUT_MS", 50)
    with alkstore.open(url, busy_timeout_s=0.05) as store:
        yield store


@pytest.fixture
def job(store):
    store.queue("q").set_history(60)
    store.queue("q").enqueue(1)
    return store.queue("q").claim_one("w")


def committed(store, job):
    return store.queue("q").get_status(job.id).progress


def connect(url):
    return closing(psycopg.connect(url) if is_postgres(url) else sqlite3.connect(url))


def alchemy_url(url, postgres, sqlite):
    return url.replace(":", f"+{postgres}:", 1) if is_postgres(url) else f"sqlite+{sqlite}:///{url}"


@contextmanager
def transaction(kind, store, url):
    with ExitStack() as stack:
        if kind == "store":
            yield stack.enter_context(store.transaction())
            return
        engine = create_engine(alchemy_url(url, "psycopg", "pysqlite"), poolclass=NullPool)
        openers = {
            "driver": lambda: connect(url),
            "connection": engine.connect,
            "session": lambda: Session(engine),
            "scoped": lambda: closing(scoped_session(sessionmaker(engine))),
        }
        yield (tx := stack.enter_context(openers[kind]()))
        tx.commit()


async def begin(kind, store, url, stack):
    """Open an async transaction that ends with `stack`."""
    enter = stack.enter_async_context
    if kind == "store":
        return await enter(store.transaction())
    if kind == "driver":
        if is_postgres(url):
            return await enter(await psycopg.AsyncConnection.connect(url))
        return await enter(aiosqlite.connect(url))
    if kind == "pool":
        tx = await enter((await enter(asyncpg.create_pool(url, min_size=1))).acquire())
        await enter(tx.transaction())
        return tx
    engine = create_async_engine(alchemy_url(url, "asyncpg", "aiosqlite"), poolclass=NullPool)
    return await enter(AsyncSession(engine) if kind == "session" else engine.connect())


def test_progress_commits_and_rolls_back_with_a_transaction_that_holds_the_lock(store, url, job):
    for kind in "store", "driver", "connection", "session", "scoped":
        for value in kind, "lost":
            with suppress(KeyError), transaction(kind, store, url) as tx:
                assert job.heartbeat(tx=tx)
                assert job.set_progress(value)
                assert job.progress == value
                if value == "lost":
                    raise KeyError
            assert committed(store, job) == job.progress == kind


def test_async_transactions_are_joined(url):
    async def main():
        async with alkstore.open_async(url) as store:
            await store.queue("q").enqueue(1)
            job = await store.queue("q").claim_one("w")
            for kind in ["store", "driver", "connection", "session"] + ["pool"] * is_postgres(url):
                assert await job.set_progress(kind)
                with suppress(KeyError):
                    async with AsyncExitStack() as stack:
                        assert await job.heartbeat(tx=await begin(kind, store, url, stack))
                        assert await job.set_progress("lost")
                        assert await job.progress == "lost"
                        raise KeyError
                assert await job.progress == kind

    asyncio.run(main())


def test_every_method_joins(store, job):
    for settle in job.ack, job.retry, job.fail, job.release:
        with suppress(KeyError), store.transaction() as tx:
            assert job.set_progress(1, tx=tx)
            assert (job.children(), job.child_results(), job.parent_id()) == ([], [], None)
            assert [job.heartbeat(), job.set_result(1), settle()] == [True] * 3
            assert not job.set_progress(2)
            raise KeyError
        assert store.queue("q").get_status(job.id).state == "running"


PROGRAM = """
import sys
import alkstore
from alkstore.tasks import App, current_job

url, mode = sys.argv[1:]
app = App(url, inline=mode == "inline")

@app.task(max_attempts=1)
def plain():
    with app.store.transaction() as tx:
        assert current_job().set_progress(1, tx=tx)
        assert current_job().set_progress(2)
    print(current_job().progress, end="", flush=True)

@app.task(max_attempts=1)
async def awaited():
    async with alkstore.open_async(url) as store, store.transaction() as tx:
        assert await current_job().set_progress(1, tx=tx)
        assert await current_job().set_progress(3)
    print(await current_job().progress, end="", flush=True)

if __name__ == "__main__":
    awaited.after([plain.prepare()]).enqueue()
    app.worker(burst=True, **{"processes": 1} if mode == "processes" else {}).run()
"""


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["threads", "processes", "inline"])
def test_tasks_join_their_transactions(url, mode, tmp_path):
    (program := tmp_path / "shop.py").write_text(PROGRAM)
    assert subprocess.check_output([sys.executable, program, url, mode], text=True) == "23"


def test_the_transaction_of_a_continuation_is_joined(url):
    app, replies = App(url), []

    @app.task
    def step():
        if not replies:
            with connect(url) as tx:
                app.continue_with([step.using(tx=tx).prepare()])
                replies.append(current_job().set_progress(1))
                tx.commit()

    with closing(app):
        step.enqueue()
        assert (drain(app), replies) == (2, [False])


def test_a_later_transaction_without_the_lock_is_not_joined(store, url, job):
    with connect(url) as tx:
        assert job.set_progress(1, tx=tx)
        tx.commit()
        if is_postgres(url):
            store.queue("q").enqueue(2, tx=tx)
        else:
            tx.execute("BEGIN")
        assert store.queue("q").get_job(job.id, tx=tx)
        assert job.set_progress(2)
        assert committed(store, job) == 2


def test_the_transaction_of_another_thread_is_not_joined(store, job):
    with ThreadPoolExecutor() as threads, store.transaction() as tx:
        assert job.heartbeat(tx=tx)
        with pytest.raises(Busy, match="as tx="):
            threads.submit(copy_context().run, job.set_progress, 1).result()


def test_an_unknown_transaction_is_named_as_the_cause(url, job):
    with connect(url) as tx:
        if is_postgres(url):
            tx.execute("SELECT alkstore.heartbeat('q', %s, 1)", [job.id])
        else:
            tx.execute("BEGIN IMMEDIATE")
        for call in job.set_progress, job.set_result, job.heartbeat, job.retry, job.release:
            with pytest.raises(Busy, match=r"open transaction.* as tx="):
                call(None)
    until(lambda: is_acked(job))


def is_acked(job):
    with suppress(Busy):  # the server may still be closing the session that holds the lock
        return job.ack()


@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_an_abandoned_connection_is_not_kept_open(url, job):
    assert job.ack(tx=connect(url).thing)
    gc.collect()
    until(lambda: is_acked(job))


@pytest.mark.parametrize("engine", ["sqlite"])
def test_sqlite_joins_any_known_writer_of_the_same_file(store, url, job, tmp_path):
    with connect(url) as tx:
        store.queue("q").enqueue(2, tx=tx)
        assert job.set_progress("lost")
    assert committed(store, job) is None
    with alkstore.open(tmp_path / "other.db") as other, store.transaction(), other.transaction():
        assert job.set_progress(1)
    assert committed(store, job) == 1


def test_an_async_task_joins_a_sync_transaction_in_memory():
    app = App(":memory:")
    app.store.queue("default").set_history(60)

    @app.task
    async def report():
        with app.store.transaction():
            await current_job().set_progress(1)

    with closing(app):
        job_id = report.enqueue()
        drain(app)
        assert report.get_status(job_id).progress == 1


@pytest.mark.parametrize("engine", ["postgres"])
def test_a_rolled_back_savepoint_is_not_joined(store, job):
    with store.transaction() as tx:
        with tx.connection.transaction(force_rollback=True):
            assert job.ack(tx=tx)
        assert job.set_progress(1)
        assert committed(store, job) == 1


@pytest.mark.parametrize("engine", ["postgres"])
def test_a_call_keeps_waiting_for_a_table_lock(url, job):
    waits = set()
    with ThreadPoolExecutor() as threads, connect(url) as upgrade:
        upgrade.execute("LOCK alkstore._job")
        reply = threads.submit(job.set_progress, 1)
        sql = "SELECT virtualtransaction FROM pg_locks WHERE NOT granted"
        until(lambda: waits.update(upgrade.execute(sql)) or len(waits) > 2 or reply.done())
    assert reply.result()


@pytest.mark.skipif(pgbouncer.program() is None, reason="no pgbouncer")
@pytest.mark.parametrize("engine", ["postgres"])
def test_joining_and_the_timeout_work_behind_pgbouncer(store, url):
    store.queue("q").enqueue(1)
    with pgbouncer.PgBouncer(urlsplit(url).port, "transaction") as pooler:
        pooled_url = pooler.url(url.rpartition("/")[2])
        with alkstore.open(pooled_url) as pooled, connect(pooled_url) as tx:
            job = pooled.queue("q").claim_one("w")
            assert job.heartbeat(tx=tx)
            assert job.set_progress(1)
            tx.commit()
            tx.execute("SELECT alkstore.heartbeat('q', %s, 1)", [job.id])
            with pytest.raises(Busy, match="as tx="):
                job.set_progress(2)
    assert committed(store, job) == 1
