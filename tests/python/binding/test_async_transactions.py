"""Async calls in the caller's own transaction, with each supported driver."""

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager, closing
from functools import partial
from pathlib import Path
from typing import Any

import aiosqlite
import asyncpg
import psycopg
import pytest
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.pool import NullPool

import alkstore

type Connect = Callable[[str], AbstractAsyncContextManager[Any]]


@asynccontextmanager
async def by_asyncpg(url: str) -> AsyncIterator[asyncpg.Connection]:
    connection = await asyncpg.connect(url)
    transaction = connection.transaction()
    await transaction.start()
    yield connection
    await transaction.rollback()
    await connection.close()


@asynccontextmanager
async def by_asyncpg_pool(url: str) -> AsyncIterator[asyncpg.Connection]:
    async with asyncpg.create_pool(url, min_size=1, max_size=1) as pool, pool.acquire() as one:
        transaction = one.transaction()
        await transaction.start()
        yield one
        await transaction.rollback()


@asynccontextmanager
async def by_psycopg(url: str) -> AsyncIterator[psycopg.AsyncConnection[Any]]:
    connection = await psycopg.AsyncConnection.connect(url, row_factory=psycopg.rows.dict_row)
    yield connection
    await connection.rollback()
    await connection.close()


@asynccontextmanager
async def by_aiosqlite(path: str) -> AsyncIterator[aiosqlite.Connection]:
    async with aiosqlite.connect(path) as connection:
        connection.row_factory = sqlite3.Row
        yield connection
        await connection.rollback()


@asynccontextmanager
async def by_session(driver: str, target: str) -> AsyncIterator[AsyncSession]:
    engine = create_async_engine(f"{driver}://{target.partition('://')[2] or '/' + target}")
    async with AsyncSession(engine) as session:
        yield session
        await session.rollback()
    await engine.dispose()


@asynccontextmanager
async def by_connection(driver: str, target: str) -> AsyncIterator[Any]:
    engine = create_async_engine(
        f"{driver}://{target.partition('://')[2] or '/' + target}", poolclass=NullPool
    )
    async with engine.connect() as connection:
        yield connection
        await connection.rollback()


DRIVERS: dict[str, list[Any]] = {
    "postgres": [
        by_asyncpg,
        by_asyncpg_pool,
        by_psycopg,
        partial(by_session, "postgresql+asyncpg"),
        partial(by_session, "postgresql+psycopg"),
        partial(by_connection, "postgresql+asyncpg"),
        partial(by_connection, "postgresql+psycopg"),
    ],
    "sqlite": [
        by_aiosqlite,
        partial(by_session, "sqlite+aiosqlite"),
        partial(by_connection, "sqlite+aiosqlite"),
    ],
}
EVERY = [(engine, connect) for engine, drivers in DRIVERS.items() for connect in drivers]


def named(value: Any) -> str:
    if isinstance(value, partial):
        return f"{value.func.__name__}-{value.args[0]}"
    return value if isinstance(value, str) else str(value.__name__)


every_driver = pytest.mark.parametrize(("engine", "connect"), EVERY, ids=named)


@every_driver
def test_every_call_works_in_the_callers_transaction(target: str, connect: Connect) -> None:
    async def main() -> None:
        async with alkstore.open_async(target) as store, connect(target) as tx:
            emails, mail = store.queue("emails"), store.outbox("mail")
            first = await emails.enqueue({"to": 7}, tx=tx)
            more = await emails.enqueue_batch(["é", None], delay_s=0, tx=tx)
            raw = await emails.enqueue_batch([alkstore.RawJson(" [1, 2] ")], tx=tx)
            message = await mail.enqueue("100 %", max_attempts=1, tx=tx)
            assert [first, *more, *raw, message] == list(range(first, first + 5))

            jobs = await emails.claim_batch("worker", 9, tx=tx)
            assert [job.id for job in jobs] == [first, *more, *raw]
            assert [job.payload_text for job in jobs] == [
                '{"to": 7}',
                '"\\u00e9"',
                "null",
                " [1, 2] ",
            ]
            assert await jobs[0].heartbeat(60, tx=tx) is True
            assert await jobs[0].ack(tx=tx) is True
            assert await jobs[0].ack(tx=tx) is False
            assert await jobs[1].retry(ValueError("no"), 60, tx=tx) is True
            assert await jobs[2].fail("never", tx=tx) is True
            assert await emails.ack_batch([jobs[3], jobs[2]], tx=tx) == 1
            assert await emails.claim_one("worker", tx=tx) is None

            read = await emails.get_job(jobs[1].id, tx=tx)
            assert read is not None
            assert (read.state, read.retry_error, read.attempts) == ("pending", "no", 1)
            assert await emails.next_due(tx=tx) == read.run_at
            assert await emails.get_job(first, tx=tx) is None
            assert await mail.cancel(message, tx=tx) is True
            assert await emails.cancel(message, tx=tx) is False
            assert await emails.sweep_expired(tx=tx) == (0, 0)
            due = await store.schedule("s", "@every 1h", "emails", 1, tx=tx)
            assert due > read.created_at
            assert await store.unschedule("s", tx=tx) is True

    asyncio.run(main())


@pytest.mark.slow
@every_driver
def test_a_rollback_undoes_an_enqueue_that_was_the_first_statement(
    target: str, connect: Connect
) -> None:
    async def main() -> None:
        async with alkstore.open_async(target) as store:
            async with connect(target) as tx:  # rolls back on exit
                ghost = await store.queue("ghosts").enqueue(1, tx=tx)
                assert await store.queue("ghosts").get_job(ghost, tx=tx) is not None
            assert await store.queue("ghosts").get_job(ghost) is None

    asyncio.run(main())


@pytest.mark.slow
@every_driver
def test_invalid_arguments_raise_alkstore_errors_with_every_driver(
    target: str, connect: Connect
) -> None:
    async def main() -> None:
        async with alkstore.open_async(target) as store:
            for error, wrong in (
                (alkstore.InvalidPayload, {"payload": alkstore.RawJson("{")}),
                (alkstore.InvalidOption, {"payload": 1, "delay_s": -1}),
            ):
                async with connect(target) as tx:
                    with pytest.raises(error, match=r"^invalid_(payload|option)"):
                        await store.queue("q").enqueue(**wrong, tx=tx)

    asyncio.run(main())


@pytest.mark.parametrize("driver", ["asyncpg", "psycopg", "aiosqlite"])
def test_a_job_commits_with_the_rows_of_a_sqlalchemy_session(driver: str, request: Any) -> None:
    async def main(target: str, url: str) -> None:
        engine = create_async_engine(url)
        async with alkstore.open_async(target) as store, AsyncSession(engine) as session:
            await session.execute(text("CREATE TABLE account (id INTEGER)"))
            await session.execute(text("INSERT INTO account VALUES (7)"))
            job_id = await store.queue("q").enqueue(7, tx=session)
            assert await store.queue("q").get_job(job_id) is None
            await session.commit()
            assert await store.queue("q").get_job(job_id) is not None
        await engine.dispose()

    if driver == "aiosqlite":
        target = str(request.getfixturevalue("sqlite_path"))
        asyncio.run(main(target, f"sqlite+aiosqlite:///{target}"))
    else:
        target = request.getfixturevalue("pg_url")
        asyncio.run(main(target, target.replace("://", f"+{driver}://")))


def test_an_async_store_rejects_a_sync_connection(sqlite_path: Path) -> None:
    async def main() -> None:
        async with alkstore.open_async(sqlite_path) as store:
            with (
                closing(sqlite3.connect(sqlite_path)) as own,
                pytest.raises(TypeError) as refused,
            ):
                await store.queue("q").enqueue(1, tx=own)
        assert str(refused.value) == (
            "tx must be a Transaction or a connection to SQLite, such as an SQLAlchemy session, "
            "and an async call needs an async one (for a task, enqueue() is sync and aenqueue() is "
            "async); got sqlite3.Connection"
        )

    asyncio.run(main())


def test_a_sync_store_rejects_an_async_session(sqlite_path: Path) -> None:
    session = AsyncSession(create_async_engine(f"sqlite+aiosqlite:///{sqlite_path}"))
    with alkstore.open(sqlite_path) as store, pytest.raises(TypeError) as refused:
        store.queue("q").enqueue(1, tx=session)
    assert str(refused.value) == (
        "tx must be a Transaction or a connection to SQLite, such as an SQLAlchemy session, and a "
        "sync call needs a sync one (for a task, enqueue() is sync and aenqueue() is async); "
        "got sqlalchemy.ext.asyncio.session.AsyncSession"
    )


def test_open_async_can_be_awaited_without_a_with_block(sqlite_path: Path) -> None:
    async def main() -> None:
        store = await alkstore.open_async(f"sqlite+aiosqlite:///{sqlite_path}")
        assert await store.queue("q").enqueue(1) == 1
        await store.close()
        with pytest.raises(alkstore.StoreClosed):
            await store.queue("q").enqueue(2)

    asyncio.run(main())


def test_a_connection_pool_is_rejected_as_tx(pg_url: str) -> None:
    async def main() -> None:
        async with alkstore.open_async(pg_url) as store, asyncpg.create_pool(pg_url) as pool:
            with pytest.raises(TypeError, match=r"^tx must be a Transaction or a connection"):
                await store.queue("q").enqueue(1, tx=pool)

    asyncio.run(main())


def test_an_async_transaction_executes_the_callers_sql(target: str, engine: str) -> None:
    async def main() -> None:
        mark = {"sqlite": "?", "postgres": "%s"}[engine]
        async with alkstore.open_async(target) as store, store.transaction() as tx:
            assert await tx.execute("CREATE TABLE account (name text)") == []
            assert await tx.execute(f"INSERT INTO account VALUES ({mark})", ["Ada"]) == []
            assert await tx.execute("SELECT name FROM account WHERE name LIKE 'A%'") == [("Ada",)]

    asyncio.run(main())
