"""Store.transaction() commits or raises, and nothing commits by itself after a rollback."""

import asyncio
import sqlite3
from contextlib import suppress

import psycopg
import pytest

import alkstore
from alkstore import InvalidOption, TransactionAborted, Unavailable
from tests.python.helpers.tiers import on_postgres, on_sqlite


def run(store, body):
    """Enqueue a job, and then run the body in the same transaction."""
    with store.transaction() as tx:
        store.queue("q").enqueue("first", tx=tx)
        body(tx)


def committed(store):
    return [job.payload for job in store.queue("q").claim_batch("w", 10)]


@on_postgres
def test_a_caught_error_aborts_the_transaction_on_postgres(store):
    def body(tx):
        with suppress(InvalidOption):
            store.queue("q").enqueue("bad", delay_s=-1, tx=tx)

    with pytest.raises(TransactionAborted, match="savepoint"):
        run(store, body)
    run(store, lambda tx: None)
    assert committed(store) == ["first"]


def test_a_caught_error_aborts_an_async_transaction(engine, target):
    async def main():
        async with alkstore.open_async(target) as store, store.transaction() as tx:
            await store.queue("q").enqueue("first", tx=tx)
            await tx.execute("CREATE TABLE mine (x integer NOT NULL)")
            conflict = "OR ROLLBACK" if engine == "sqlite" else ""
            with suppress(sqlite3.IntegrityError, psycopg.IntegrityError):
                await tx.execute(f"INSERT {conflict} INTO mine VALUES (NULL)")

    with pytest.raises(TransactionAborted):
        asyncio.run(main())
    with alkstore.open(target) as store:
        assert committed(store) == []


def test_rolling_back_to_a_savepoint_recovers_from_an_error(store):
    def body(tx):
        tx.connection.execute("SAVEPOINT attempt")
        with pytest.raises(InvalidOption):
            store.queue("q").enqueue("bad", delay_s=-1, tx=tx)
        tx.connection.execute("ROLLBACK TO attempt")
        store.queue("q").enqueue("second", tx=tx)

    run(store, body)
    assert committed(store) == ["first", "second"]


@on_postgres
def test_psycopg_rollback_propagates_except_from_a_savepoint(store):
    def roll_back(tx):
        raise psycopg.Rollback

    def in_savepoint(tx):
        with tx.connection.transaction():
            store.queue("q").enqueue("second", tx=tx)
            roll_back(tx)

    with pytest.raises(psycopg.Rollback):
        run(store, roll_back)
    run(store, in_savepoint)
    assert committed(store) == ["first"]


@on_postgres
def test_a_rollback_inside_a_savepoint_leaves_the_store_usable(store):
    def body(tx):
        with tx.connection.transaction():
            tx.connection.execute("ROLLBACK")

    with pytest.raises(TransactionAborted):
        run(store, body)
    run(store, lambda tx: None)
    assert committed(store) == ["first"]


@on_postgres
def test_a_caught_connection_loss_raises_unavailable_at_commit(store):
    def body(tx):
        with suppress(psycopg.OperationalError):
            tx.connection.execute("SELECT pg_terminate_backend(pg_backend_pid())")

    with pytest.raises(Unavailable, match="lost before the commit"):
        run(store, body)
    assert committed(store) == []


def conflict(connection):
    connection.execute("INSERT OR ROLLBACK INTO mine VALUES (NULL)")


def full_disk(connection):
    connection.execute("PRAGMA max_page_count = 1")
    connection.execute("INSERT INTO mine VALUES (zeroblob(10000000))")


def interrupt(connection):
    connection.create_function("interrupt", 0, connection.interrupt)
    connection.execute("""
        INSERT INTO mine WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)
        SELECT coalesce(interrupt(), i) FROM n""")


def rollback_statement(connection):
    connection.execute("ROLLBACK")


def rollback_and_commit(connection):
    connection.rollback()
    connection.commit()


@pytest.mark.parametrize(
    ("engine", "end"),
    [
        *(("sqlite", end) for end in (conflict, full_disk, interrupt, rollback_and_commit)),
        *((engine, rollback_statement) for engine in ("sqlite", "postgres")),
    ],
)
def test_nothing_runs_after_a_rollback(store, end):
    def body(tx):
        cursor = tx.connection.cursor()
        with suppress(sqlite3.Error):
            end(tx.connection)
        for statement in (
            lambda: store.queue("q").enqueue("second", tx=tx),
            lambda: store.queue("q").enqueue("second", tx=tx.connection),
            lambda: tx.connection.execute("INSERT INTO mine VALUES (1)"),
            lambda: cursor.executemany("INSERT INTO mine VALUES (1)", [()]),
            lambda: cursor.execute("BEGIN"),
        ):
            with pytest.raises(TransactionAborted):
                statement()

    with store.transaction() as tx:
        tx.connection.execute("CREATE TABLE mine (x integer NOT NULL)")
    with pytest.raises(TransactionAborted, match="rolled back inside its block"):
        run(store, body)
    with store.transaction() as tx:
        assert tx.connection.execute("SELECT x FROM mine").fetchall() == []
    assert committed(store) == []


def test_the_block_may_commit_and_begin_again(store):
    def body(tx):
        tx.connection.execute("COMMIT")
        tx.connection.execute("BEGIN")
        store.queue("q").enqueue("second", tx=tx)

    def then_roll_back(tx):
        body(tx)
        tx.connection.execute("ROLLBACK")

    run(store, body)
    with pytest.raises(TransactionAborted):
        run(store, then_roll_back)
    assert committed(store) == ["first", "second", "first"]


def leave_with_block(connection):
    with connection:
        pass


@on_sqlite
@pytest.mark.parametrize(
    "commit",
    [lambda own: own.commit(), lambda own: own.executescript("SELECT 1"), leave_with_block],
)
def test_an_early_commit_on_sqlite_is_reported(store, commit):
    with pytest.raises(TransactionAborted, match="committed before the end") as error:
        run(store, lambda tx: commit(tx.connection))
    assert isinstance(error.value, sqlite3.OperationalError)
    assert committed(store) == ["first"]
