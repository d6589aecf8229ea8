"""Enqueueing, cancelling, transactions and the lazy connection."""

import asyncio
import multiprocessing
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, closing
from datetime import timedelta

import aiosqlite
import asyncpg
import psycopg
import pytest
import sqlalchemy
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

import alkstore
from alkstore import InvalidOption, InvalidPayload, StoreClosed
from alkstore.tasks import App, database
from alkstore.testing import adrain, drain, enqueued, use_database
from tests.python.helpers.workers import LONG_S


def send(number: int) -> None: ...


def numbers(task):
    return [call["number"] for call in enqueued(task)]


def test_options_are_stored_with_the_job(engine_app):
    task = engine_app.task(
        send, queue="mail", max_attempts=5, priority=1, backoff_base_s=7, visibility_timeout_s=9
    )
    changed = task.using(priority=2, delay_s=timedelta(minutes=1)).using(queue="slow", delay_s=None)
    job = engine_app.store.queue("slow").get_job(changed.enqueue(1))
    assert (job.max_attempts, job.backoff_base_s, job.visibility_timeout_s) == (5, 7, 9)
    assert (job.priority, job.condition) == (2, "delayed")
    job = engine_app.store.queue("mail").get_job(task.using(serial_key="k").enqueue(1))
    assert (job.priority, job.condition, job.serial_key) == (1, "ready", "k")


def test_a_duplicate_returns_none(app):
    unique = app.task(send).using(unique_key="k")
    assert [unique.enqueue(1), unique.enqueue(2), asyncio.run(unique.aenqueue(3))] == [
        1,
        None,
        None,
    ]


def test_a_batch_is_enqueued_whole_or_not_at_all(engine_app):
    task, other = engine_app.task(send), engine_app.task(send, name="other")
    ids = task.enqueue_batch(task.prepare(n) for n in (1, 2))
    ids += asyncio.run(task.aenqueue_batch([task.prepare(3)]))
    assert [engine_app.store.queue("default").get_job(n).payload["args"] for n in ids] == [
        *([1], [2], [3])
    ]
    assert task.enqueue_batch([]) == []
    for wrong in [(5,), other.prepare(5)]:
        with pytest.raises(InvalidPayload, match=r"prepare\(\)"):
            task.enqueue_batch([task.prepare(4), wrong])
    with pytest.raises(InvalidOption, match="unique_key"):
        task.using(unique_key="k").enqueue_batch([task.prepare(4)])
    other.enqueue(6)
    assert numbers(task) == [1, 2, 3]


def test_cancel_deletes_the_job(app):
    task = app.task(send)
    first, second, _ = (task.enqueue(n) for n in (1, 2, 3))
    assert [task.cancel(first), task.cancel(first)] == [True, False]
    assert asyncio.run(task.acancel(second)) is True
    assert numbers(task) == [3]


def test_the_apps_own_transaction(engine_app):
    task = engine_app.task(send)
    first = task.enqueue(1)
    with engine_app.store.transaction() as tx:
        task.using(tx=tx).enqueue(2)
        assert task.using(tx=tx).cancel(first)
    with pytest.raises(ZeroDivisionError), engine_app.store.transaction() as tx:
        task.using(tx=tx).enqueue(3) / 0
    assert numbers(task) == [2]


def sqlalchemy_url(target, sqlite_driver):
    if target.startswith("postgresql:"):
        return target.replace("postgresql:", "postgresql+psycopg:")
    return f"sqlite+{sqlite_driver}:///{target}"


@pytest.mark.parametrize("kind", ["driver", "sqlalchemy"])
def test_a_sync_transaction(engine_app, engine, target, kind):
    task = engine_app.task(send)
    with ExitStack() as stack:
        if kind == "sqlalchemy":
            pool = sqlalchemy.create_engine(sqlalchemy_url(target, "pysqlite"))
            stack.callback(pool.dispose)
            tx = stack.enter_context(Session(pool))
        else:
            connect = sqlite3.connect if engine == "sqlite" else psycopg.connect
            tx = stack.enter_context(closing(connect(target)))
        task.using(tx=tx).enqueue(1)
        tx.rollback()
        task.using(tx=tx).enqueue_batch([task.prepare(2)])
        tx.commit()
    assert numbers(task) == [2]


@pytest.mark.parametrize("kind", ["driver", "sqlalchemy"])
def test_an_async_transaction(engine_app, engine, target, kind):
    task = engine_app.task(send)

    async def main():
        async with AsyncExitStack() as stack:
            if kind == "sqlalchemy":
                pool = create_async_engine(sqlalchemy_url(target, "aiosqlite"))
                stack.push_async_callback(pool.dispose)
                tx = AsyncSession(pool)
            else:
                connect = (
                    aiosqlite.connect if engine == "sqlite" else psycopg.AsyncConnection.connect
                )
                tx = await connect(target)
            stack.push_async_callback(tx.close)
            await task.using(tx=tx).aenqueue(1)
            await tx.rollback()
            await task.using(tx=tx).aenqueue_batch([task.prepare(2)])
            await tx.commit()

    asyncio.run(main())
    assert numbers(task) == [2]


def test_asyncpg_and_async_store_transactions(pg_url):
    async def main():
        connection = await asyncpg.connect(pg_url)
        async with connection.transaction():
            await task.using(tx=connection).aenqueue(1)
            assert numbers(task) == []
        await connection.close()
        async with alkstore.open_async(pg_url) as store, store.transaction() as tx:
            await task.using(tx=tx).aenqueue(2)
            assert numbers(task) == [1]

    with closing(App(pg_url)) as app:
        task = app.task(send)
        asyncio.run(main())
        assert numbers(task) == [1, 2]


@pytest.mark.parametrize("state", ["empty", "empty in WAL mode", "installed"])
def test_first_use_while_the_caller_holds_the_write_lock(sqlite_path, state):
    with (
        closing(App(sqlite_path, busy_timeout_s=LONG_S)) as app,
        closing(sqlite3.connect(sqlite_path)) as tx,
    ):
        if state == "installed":
            tx.executescript(alkstore.installer("sqlite"))
        tx.execute(f"PRAGMA journal_mode = {'WAL' if 'WAL' in state else 'DELETE'}")
        tx.execute("CREATE TABLE users (id)")
        task = app.task(send)
        for number, end in [(1, tx.rollback), (2, tx.commit), (3, tx.rollback), (4, tx.commit)]:
            tx.execute("INSERT INTO users VALUES (?)", [number])
            task.using(tx=tx).enqueue(number)
            end()
        assert tx.execute("SELECT id FROM users").fetchall() == [(2,), (4,)]
        assert numbers(task) == [2, 4]
        assert alkstore.install(sqlite_path) is False


def test_first_use_while_an_async_session_holds_the_write_lock(sqlite_path):
    async def main():
        pool = create_async_engine(f"sqlite+aiosqlite:///{sqlite_path}")
        async with AsyncSession(pool) as session, session.begin():
            await session.execute(sqlalchemy.text("CREATE TABLE users (id)"))
            await session.execute(sqlalchemy.text("INSERT INTO users VALUES (1)"))
            await task.using(tx=session).aenqueue(1)
        await pool.dispose()

    with closing(App(sqlite_path, busy_timeout_s=LONG_S)) as app:
        task = app.task(send)
        asyncio.run(main())
        assert numbers(task) == [1]


def test_aenqueue_leaves_the_event_loop_free_while_it_waits(sqlite_path):
    async def main(number):
        blocker.execute("BEGIN IMMEDIATE")
        pending = asyncio.create_task(task.aenqueue(number))
        asyncio.get_running_loop().call_soon(blocker.rollback)  # runs after aenqueue has started
        await pending

    with (
        closing(App(sqlite_path, busy_timeout_s=60)) as app,
        closing(sqlite3.connect(sqlite_path)) as blocker,
    ):
        task = app.task(send)
        asyncio.run(main(1))  # waits to open the file
        asyncio.run(main(2))  # waits to write, in another loop
        assert numbers(task) == [1, 2]


def test_threads_that_connect_at_once_share_one_store(app, monkeypatch):
    barrier, opened = threading.Barrier(3), []

    def open_together(*args, **options):
        opened.append(store := alkstore.open(*args, **options))
        barrier.wait(60)
        return store

    monkeypatch.setattr(database, "open", open_together)
    task = app.task(send)
    with ThreadPoolExecutor(3) as pool:
        assert sorted(pool.map(task.enqueue, range(3))) == [1, 2, 3]
    assert [store for store in opened if not store._closed] == [app.store]


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_forked_child_can_enqueue(engine_app):
    task = engine_app.task(send)
    asyncio.run(task.aenqueue(1))
    child = multiprocessing.get_context("fork").Process(
        target=lambda: (task.enqueue(2), asyncio.run(task.aenqueue(3)))
    )
    child.start()
    child.join(60)
    task.enqueue(4)
    assert numbers(task) == [1, 2, 3, 4]


def test_the_environment_is_read_at_first_use_and_after_close(sqlite_path, monkeypatch):
    monkeypatch.delenv("ALKSTORE_URL", raising=False)
    with closing(App()) as app:
        task = app.task(send)
        with pytest.raises(InvalidOption, match="set ALKSTORE_URL"):
            task.enqueue(1)
        monkeypatch.setenv("ALKSTORE_URL", str(sqlite_path))
        task.enqueue(2)
        queue = app.store.queue("default")
        app.close()
        with pytest.raises(StoreClosed):
            queue.next_due()
        assert numbers(task) == [2]


def test_use_database_switches_the_database_and_back(sqlite_path):
    with closing(App(sqlite_path)) as app:
        task = app.task(send)
        task.enqueue(1)
        with use_database(app, ":memory:"):
            task.using(queue="other").enqueue(2)
            assert (numbers(task), numbers(task.using(queue="other"))) == ([], [2])
            assert (drain(app), asyncio.run(adrain(app, queues=["other"]))) == (0, 1)
        assert numbers(task) == [1]
