"""inline="on_commit": a task runs after its transaction. Also the reports of a task that cannot."""

import asyncio
import sqlite3
from contextlib import closing, contextmanager, suppress
from unittest import mock

import pytest
from sqlalchemy import AsyncAdaptedQueuePool, create_engine, event, text
from sqlalchemy.exc import IntegrityError
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

import alkstore
from alkstore.tasks import App
from alkstore.testing import enqueued

INSERT = "INSERT INTO orders (id) VALUES (1)"
COUNT = text("SELECT count(*) FROM orders")
ONE_CONNECTION = {"pool_size": 1, "max_overflow": 0}


def url(target, sqlite="pysqlite", postgres="psycopg"):
    address = target.partition("://")[2]
    return f"postgresql+{postgres}://{address}" if address else f"sqlite+{sqlite}:///{target}"


@pytest.fixture
def app(installed_target):
    with closing(App(installed_target, inline="on_commit", pool_size=1)) as app:
        with app.store.transaction() as tx:
            tx.connection.execute(
                "CREATE TABLE orders (id int PRIMARY KEY, "
                "parent int REFERENCES orders DEFERRABLE INITIALLY DEFERRED)"
            )
        yield app


@pytest.fixture
def pool(installed_target):
    pool = create_engine(url(installed_target), **ONE_CONNECTION)
    if pool.name == "sqlite":
        event.listen(pool, "connect", lambda driver, _: driver.execute("PRAGMA foreign_keys = ON"))
    yield pool
    pool.dispose()


@pytest.fixture
def ran():
    return []


@pytest.fixture
def note(app, ran):
    return app.task(lambda value: ran.append(value), name="note")


@pytest.fixture
def broken(app):
    return app.task(lambda: {}["key"], name="broken", max_attempts=1)


@pytest.fixture(params=["session", "store"])
def begin(request, app, pool):
    @contextmanager
    def begin():
        if request.param == "store":
            with app.store.transaction() as tx:
                yield tx, tx.connection.execute
        else:
            with Session(pool) as session, session.begin():
                yield session, lambda sql: session.execute(text(sql))

    return begin


def test_tasks_run_after_the_commit_and_see_its_rows(app, begin, ran, note):
    @app.task
    def confirm():
        with begin() as (tx, execute):
            note.using(tx=tx).enqueue("nested")
            ran.append(execute("UPDATE orders SET parent = 1").rowcount)

    note.enqueue("at once")
    with begin() as (tx, execute):
        confirm.using(tx=tx).enqueue()
        note.using(tx=tx).enqueue_batch([note.prepare("a"), note.prepare("b")])
        note.after([note.using(tx=tx).prepare("child")]).enqueue("parent")
        execute(INSERT)
        assert ran == ["at once"]
    assert ran == ["at once", 1, "nested", "a", "b", "child", "parent"]


def test_rolled_back_jobs_do_not_run(begin, ran, note, caplog):
    with suppress(KeyError), begin() as (tx, _):
        note.using(tx=tx).enqueue("rolled back")
        raise KeyError
    with begin() as (tx, execute):
        note.using(tx=tx).enqueue("before")
        execute("SAVEPOINT mine")
        note.using(tx=tx).enqueue_batch([note.prepare("undone")] * 2)
        execute("ROLLBACK TO mine")
        note.using(tx=tx, tenant=7).enqueue("after")
    assert (ran, caplog.messages) == (["before", "after"], [])


def test_the_commit_raises_after_all_tasks_have_run(begin, ran, note, broken):
    with pytest.raises(KeyError), begin() as (tx, execute):  # noqa: PT012
        execute(INSERT)
        broken.using(tx=tx).enqueue()
        note.using(tx=tx).enqueue("next")
    with begin() as (_, execute):
        assert (ran, execute(COUNT.text).fetchall()) == (["next"], [(1,)])


def test_a_session_is_reusable_after_any_ending(pool, ran, note, broken):
    session = scoped_session(sessionmaker(pool))
    task = note.using(tx=session)
    task.enqueue("failed commit")
    session.execute(text("INSERT INTO orders VALUES (1, 404)"))
    with pytest.raises(IntegrityError):
        session.commit()
    session.rollback()
    task.enqueue("closed")
    session.close()
    broken.using(tx=session).enqueue()
    with pytest.raises(KeyError):
        session.commit()
    task.enqueue("a")
    with session.begin_nested():
        task.enqueue("b")
    with suppress(KeyError), session.begin_nested():
        task.enqueue("undone")
        raise KeyError
    session.begin_nested()
    assert ran == []
    session.commit()
    assert ran == ["a", "b"]


@pytest.mark.parametrize("is_proxy", [True, False])
def test_a_task_can_use_the_scoped_session_of_its_caller(app, pool, ran, note, is_proxy):
    scoped = scoped_session(sessionmaker(pool))

    @app.task
    def confirm():
        with scoped.begin():
            note.using(tx=scoped).enqueue(scoped.scalar(COUNT))

    with scoped.begin():
        confirm.using(tx=scoped if is_proxy else scoped()).enqueue()
        scoped.execute(text(INSERT))
    assert ran == [1]


@pytest.mark.parametrize("ending", ["remove", "leave open", "raise"])
def test_a_task_does_not_change_the_scoped_session_of_its_caller(app, pool, ending):
    scoped = scoped_session(sessionmaker(pool))
    own = scoped()

    @app.task(max_attempts=1)
    def look():
        scoped.scalar(COUNT)
        if ending == "remove":
            scoped.remove()
        elif ending == "raise":
            raise KeyError

    look.using(tx=scoped).enqueue()
    with suppress(KeyError):
        scoped.commit()
    assert (scoped(), own.in_transaction(), pool.pool.checkedout()) == (own, False, 0)


def test_a_session_inside_the_transaction_of_a_test(pool, ran, note):
    with pool.connect() as connection:
        connection.execute(text(INSERT))
        with Session(connection, join_transaction_mode="create_savepoint") as session:
            note.using(tx=session).enqueue("a")
            assert ran == []
            session.commit()
        assert ran == ["a"]


def test_async_transactions(app, installed_target, ran, note, broken):
    options = ONE_CONNECTION | {"poolclass": AsyncAdaptedQueuePool}  # not the default of 2.0.0
    pool = create_async_engine(url(installed_target, "aiosqlite", "asyncpg"), **options)
    sessions = async_sessionmaker(pool)

    @app.task
    async def confirm():
        async with sessions.begin() as session:
            await note.using(tx=session).aenqueue("nested")
            ran.append(await session.scalar(COUNT))

    async def main():
        async with sessions() as session:
            await note.using(tx=session).aenqueue("rolled back")
            await session.rollback()
            await broken.using(tx=session).aenqueue()
            await confirm.using(tx=session).aenqueue()
            await session.execute(text(INSERT))
            with pytest.raises(KeyError):
                await session.commit()
        async with alkstore.open_async(installed_target, pool_size=1) as store:
            with suppress(KeyError):
                async with store.transaction() as tx:
                    await note.using(tx=tx).aenqueue("rolled back")
                    raise KeyError
            async with store.transaction() as tx:
                await note.using(tx=tx).after([confirm.prepare()]).aenqueue("parent")
                await tx.execute("INSERT INTO orders (id) VALUES (2)")
        async with pool.begin() as connection, AsyncSession(connection) as session:
            with pytest.raises(alkstore.InvalidOption, match="AsyncConnection"):
                await note.using(tx=connection).aenqueue("refused")
            await note.using(tx=session).aenqueue("in a test")
            await session.commit()
        await pool.dispose()

    asyncio.run(main())
    assert ran == [1, "nested", 2, "nested", "parent", "in a test"]


def test_an_unobservable_commit_is_refused_before_the_enqueue(pool, note):
    with pool.begin() as connection:
        task = note.using(tx=connection)
        for enqueue in (
            lambda: task.enqueue(1),
            lambda: note.enqueue_batch([task.prepare(1)]),
            lambda: note.after([task.prepare(1)]).enqueue(2),
        ):
            with pytest.raises(alkstore.InvalidOption, match=r"commit of a sqlalchemy.*Connection"):
                enqueue()
    assert enqueued(note) == []


def test_a_task_can_enqueue_in_any_transaction(app, pool, begin, ran, note):
    @app.task
    def work():
        with pool.begin() as connection:
            note.using(tx=connection).enqueue("enqueued")
        with begin() as (tx, _):
            app.continue_with([note.using(tx=tx).prepare("continued")])
        ran.append("work")

    work.enqueue()
    assert ran == ["work", "enqueued", "continued"]


def test_the_mode_can_be_patched():
    app = App(inline="on_commit")
    for value in (True, False):
        with mock.patch.object(app, "inline", value):
            assert app.inline is value
        assert app.inline == "on_commit"


def test_a_task_that_its_caller_locks_out_of_sqlite_says_so(sqlite_path):
    with closing(App(sqlite_path, inline=True)) as app:

        @app.task(max_attempts=1)
        def write():
            with closing(sqlite3.connect(sqlite_path, timeout=0)) as other:
                other.execute("BEGIN IMMEDIATE")

        with app.store.transaction() as tx, pytest.raises(sqlite3.Error, match="on_commit"):
            write.using(tx=tx).enqueue()
