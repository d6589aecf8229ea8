"""A lost or closed `tx` raises Unavailable, which is also the error of its driver."""

import asyncio
import pickle
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, closing, contextmanager, suppress

import aiosqlite
import asyncpg
import psycopg
import psycopg2
import pytest
from sqlalchemy import create_engine, exc, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session
from sqlalchemy.pool import NullPool

import alkstore
from alkstore import Unavailable
from tests.harness.server import free_port
from tests.python.helpers.tiers import on_postgres
from tests.python.helpers.waiting import until

TERMINATE = """
    SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
    WHERE datname = current_database() AND pid <> pg_backend_pid()"""

either_moment = pytest.mark.parametrize("during_the_call", [False, True])


@contextmanager
def connections_lost(url, during_the_call):
    """End the other sessions now, or when the call in the block waits for a lock."""
    with psycopg.connect(url, autocommit=True) as admin, ThreadPoolExecutor(1) as pool:
        if not during_the_call:
            admin.execute(TERMINATE)
            yield
            return

        def terminate():
            until(lambda: admin.execute("SELECT 1 FROM pg_locks WHERE NOT granted").fetchone())
            admin.execute("SELECT pg_stat_clear_snapshot()")
            admin.execute(TERMINATE)

        admin.execute("BEGIN; LOCK alkstore._job")
        terminated = pool.submit(terminate)
        yield
        terminated.result()


def alchemy_url(driver, url):
    return url.replace("://", f"+{driver}://")


@on_postgres
@either_moment
@pytest.mark.parametrize("driver", ["psycopg", "psycopg2"])
def test_a_lost_sqlalchemy_connection_raises_unavailable(store, target, driver, during_the_call):
    with Session(create_engine(alchemy_url(driver, target), poolclass=NullPool)) as session:
        session.execute(text("SELECT 1"))
        with connections_lost(target, during_the_call), pytest.raises(Unavailable) as error:
            store.queue("q").enqueue("private", tx=session)
        assert isinstance(error.value, exc.OperationalError)
        assert error.value.connection_invalidated
        assert isinstance(error.value.orig, psycopg.Error | psycopg2.Error)
        assert "private" not in str(error.value)
        with pytest.raises(Unavailable) as error:
            store.queue("q").enqueue(1, tx=session)
        assert isinstance(error.value, exc.PendingRollbackError)
        session.rollback()
        assert store.queue("q").enqueue(1, tx=session)


@on_postgres
@either_moment
def test_a_lost_psycopg_connection_raises_unavailable(store, target, during_the_call):
    with closing(psycopg.connect(target)) as own:
        with connections_lost(target, during_the_call), pytest.raises(Unavailable) as error:
            store.queue("q").enqueue(1, tx=own)
        assert isinstance(error.value, psycopg.OperationalError)
        assert error.value.sqlstate == error.value.__cause__.sqlstate
        copy = pickle.loads(pickle.dumps(error.value))
        assert (type(copy), str(copy)) == (type(error.value), str(error.value))
        with pytest.raises(Unavailable):
            store.queue("q").enqueue(1, tx=own)


@on_postgres
def test_an_idle_in_transaction_timeout_raises_unavailable(store, target):
    with closing(psycopg.connect(target)) as own, psycopg.connect(target, autocommit=True) as admin:
        alive = f"SELECT 1 FROM pg_stat_activity WHERE pid = {own.info.backend_pid}"
        own.execute("SET idle_in_transaction_session_timeout = 1")
        until(lambda: not admin.execute(alive).fetchone())
        with pytest.raises(Unavailable):
            store.queue("q").enqueue(1, tx=own)


async def connect(driver, url, stack):
    """An open connection, and the errors that it raises."""
    errors = (asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError, OSError)
    if driver == "asyncpg":
        return await asyncpg.connect(url), errors
    if driver == "asyncpg pool":
        pool = await asyncpg.create_pool(url, min_size=1, max_size=1)
        stack.callback(pool.terminate)
        return await pool.acquire(), errors
    if driver == "psycopg":
        return await psycopg.AsyncConnection.connect(url), psycopg.OperationalError
    engine = create_async_engine(alchemy_url(driver.split()[1], url), poolclass=NullPool)
    session = await stack.enter_async_context(AsyncSession(engine))
    await session.execute(text("SELECT 1"))
    return session, (exc.SQLAlchemyError, *errors)


@pytest.mark.slow
@either_moment
@pytest.mark.parametrize(
    "driver", ["asyncpg", "asyncpg pool", "psycopg", "SQLAlchemy asyncpg", "SQLAlchemy psycopg"]
)
def test_a_lost_async_connection_raises_unavailable(pg_url, driver, during_the_call):
    async def main():
        async with alkstore.open_async(pg_url) as store, AsyncExitStack() as stack:
            own, errors = await connect(driver, pg_url, stack)
            with connections_lost(pg_url, during_the_call), pytest.raises(Unavailable) as first:
                await store.queue("q").enqueue(1, tx=own)
            with pytest.raises(Unavailable) as second:
                await store.queue("q").enqueue(1, tx=own)
            assert isinstance(first.value, errors)
            assert isinstance(second.value, errors)

    asyncio.run(main())


@on_postgres
def test_a_session_that_cannot_connect_raises_unavailable(store, target):
    url = f"postgresql://127.0.0.1:{free_port()}/app"

    async def main():
        engine = create_async_engine(alchemy_url("asyncpg", url))
        async with alkstore.open_async(target) as opened, AsyncSession(engine) as session:
            await opened.queue("q").enqueue(1, tx=session)

    with pytest.raises(Unavailable):
        store.queue("q").enqueue(1, tx=Session(create_engine(alchemy_url("psycopg2", url))))
    with pytest.raises(Unavailable) as error:
        asyncio.run(main())
    assert isinstance(error.value, ConnectionRefusedError)
    assert error.value.errno == error.value.__cause__.errno


def test_a_closed_sqlite_connection_raises_unavailable(sqlite_path):
    async def main():
        async with alkstore.open_async(sqlite_path) as store:
            async with aiosqlite.connect(sqlite_path) as own:
                pass
            await store.queue("q").enqueue(1, tx=own)

    plain = sqlite3.connect(sqlite_path)
    alchemy = create_engine(f"sqlite:///{sqlite_path}", poolclass=NullPool).connect()
    for own, kind in ((plain, sqlite3.ProgrammingError), (alchemy, exc.ResourceClosedError)):
        own.close()
        with alkstore.open(sqlite_path) as store, pytest.raises(Unavailable) as error:
            store.queue("q").enqueue(1, tx=own)
        assert isinstance(error.value, kind)
    with pytest.raises(Unavailable) as error:
        asyncio.run(main())
    assert isinstance(error.value, ValueError)


@on_postgres
def test_other_errors_pass_unchanged(store, target):
    engine = create_engine(alchemy_url("psycopg2", target), poolclass=NullPool)
    with engine.connect() as own:
        with suppress(exc.DataError):
            own.exec_driver_sql("SELECT 1 / 0")
        with pytest.raises(exc.InternalError) as error:
            store.queue("q").enqueue(1, tx=own)
    assert type(error.value) is exc.InternalError
