"""How the test helpers treat a test's own transactions, connections and event loop."""

import asyncio
import sqlite3
from contextlib import closing

import aiosqlite
import asyncpg
import psycopg
import pytest
from sqlalchemy import create_engine, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker
from sqlalchemy.pool import NullPool

import alkstore
from alkstore.testing import adrain, drain, enqueued


@pytest.fixture
def confirm(engine_app):
    """A task with one committed job."""
    task = engine_app.task(lambda order: None, name="confirm")
    task.enqueue(1)
    return task


COMMITTED, BOTH = [{"order": 1}], [{"order": 1}, {"order": 2}]


def sqlalchemy_url(target, sqlite, postgres):
    if "://" in target:
        return target.replace("://", f"+{postgres}://")
    return f"sqlite+{sqlite}:///{target}"


def test_enqueued_reads_in_the_tasks_transaction(engine, target, confirm):
    database = create_engine(sqlalchemy_url(target, "pysqlite", "psycopg"), poolclass=NullPool)
    driver = sqlite3.connect(target) if engine == "sqlite" else psycopg.connect(target)
    for tx in (
        driver,
        database.connect(),
        Session(database),
        scoped_session(sessionmaker(database)),
    ):
        task = confirm.using(tx=tx)
        with closing(tx):
            task.enqueue(2)
            assert (enqueued(task), enqueued(confirm)) == (BOTH, COMMITTED)
            assert enqueued(task, "other") == []
            tx.rollback()
            assert enqueued(task) == COMMITTED
        assert enqueued(task) == COMMITTED

    session = Session(database)
    assert enqueued(confirm.using(tx=session)) == COMMITTED
    assert not session.in_transaction()
    with session:
        with pytest.raises(DBAPIError):
            session.execute(text("SELECT missing"))
        assert enqueued(confirm.using(tx=session)) == COMMITTED

    with database.connect() as outer:
        outer.begin()
        task = confirm.using(tx=(session := Session(outer)))
        task.enqueue(2)
        session.commit()
        assert (enqueued(task), enqueued(confirm)) == (BOTH, COMMITTED)


def test_enqueued_returns_a_plain_list_also_outside_the_scope_of_a_session(confirm):
    def outside_a_request():
        raise RuntimeError("Working outside of application context.")

    session = scoped_session(sessionmaker(), scopefunc=outside_a_request)
    for calls in (enqueued(confirm), enqueued(confirm.using(tx=session))):
        assert (type(calls), calls) == (list, COMMITTED)


def test_enqueued_accepts_a_store_transaction_during_and_after_its_block(engine_app, confirm):
    with engine_app.store.transaction() as tx:
        confirm.using(tx=tx).enqueue(2)
        assert enqueued(confirm.using(tx=tx)) == BOTH
    assert enqueued(confirm.using(tx=tx)) == BOTH


def test_enqueued_must_be_awaited_while_an_async_transaction_is_open(engine, target, confirm):
    database = create_async_engine(
        sqlalchemy_url(target, "aiosqlite", "asyncpg"), poolclass=NullPool
    )

    async def check(tx, end):
        task = confirm.using(tx=tx)
        await task.aenqueue(2)
        assert await enqueued(task) == BOTH
        for use in (bool, len, list, lambda calls: calls != []):
            with pytest.raises(TypeError, match=r"use `await enqueued\(task\)`"):
                use(enqueued(task))
        await end()
        assert enqueued(task) == await enqueued(task) == COMMITTED

    async def main():
        if engine == "sqlite":
            drivers = [await aiosqlite.connect(target)]
        else:
            drivers = [await psycopg.AsyncConnection.connect(target), await asyncpg.connect(target)]
            await drivers[1].execute("BEGIN")
        try:
            for tx in (*drivers, await database.connect(), AsyncSession(database)):
                await check(tx, tx.close)
        finally:
            for tx in drivers:
                await tx.close()

        async with database.connect() as outer:
            await outer.begin()
            task = confirm.using(tx=(session := AsyncSession(outer)))
            await task.aenqueue(2)
            await session.commit()
            assert await enqueued(task) == BOTH

        async with alkstore.open_async(target) as store, store.transaction() as tx:
            await confirm.using(tx=tx).aenqueue(2)
            assert await enqueued(confirm.using(tx=tx)) == BOTH
        assert enqueued(confirm.using(tx=tx)) == BOTH

    asyncio.run(main())


def test_a_tx_on_the_other_engine_is_refused(engine, confirm, pg_url, tmp_path):
    other = pg_url if engine == "sqlite" else str(tmp_path / "other.db")
    message = f"connection to {'SQLite' if engine == 'sqlite' else 'PostgreSQL'}, "

    async def check(tx):
        with pytest.raises(TypeError, match=message):
            confirm.using(tx=tx).enqueue(2)
        with pytest.raises(TypeError, match=message):
            await confirm.using(tx=tx).aenqueue(2)

    async def main():
        database = create_engine(sqlalchemy_url(other, "pysqlite", "psycopg"), poolclass=NullPool)
        driver = psycopg.connect(other) if engine == "sqlite" else sqlite3.connect(other)
        for tx in (driver, database.connect(), Session(database)):
            with closing(tx):
                await check(tx)

        url = sqlalchemy_url(other, "aiosqlite", "asyncpg")
        database = create_async_engine(url, poolclass=NullPool)
        driver = await (asyncpg if engine == "sqlite" else aiosqlite).connect(other)
        try:
            await check(driver)
        finally:
            await driver.close()
        async with database.connect() as connection, AsyncSession(database) as session:
            await check(connection)
            await check(session)

    asyncio.run(main())


def test_adrain_lets_a_sync_task_use_the_tests_connection(app):
    with closing(sqlite3.connect(":memory:")) as connection:
        app.task(lambda: connection.execute("SELECT 1").close(), name="read").enqueue()
        assert asyncio.run(adrain(app)) == 1


def test_an_async_test_can_run_a_sync_task_that_starts_a_loop(app):
    @app.task(max_attempts=1)
    def welcome() -> None:
        asyncio.run(asyncio.sleep(0))

    async def main():
        await welcome.aenqueue()
        assert await asyncio.to_thread(drain, app) == 1
        app.inline = "on_commit"
        await welcome.aenqueue()

    asyncio.run(main())
