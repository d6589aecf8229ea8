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
from alkstore._engines.postgres import job_locks
from alkstore._engines.target import is_postgres
from alkstore.tasks import App, current_job
from alkstore.testing import drain
from tests.harness import pgbouncer
from tests.python.helpers.waiting import until

LOCK = "SELECT FROM alkstore._job FOR UPDATE"


@pytest.fixture
def url(engine, request):
    """Unlike `target`, never a router, whose calls are not part of the caller's transaction."""
    return str(request.getfixturevalue("sqlite_path" if engine == "sqlite" else "pg_url"))


@pytest.fixture
def store(url, monkeypatch):
    monkeypatch.setattr(job_locks, "_IDLE_LIMIT_S", 0.05)
    monkeypatch.setattr(job_locks, "_RECHECK_S", 0.05)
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
                        assert await job.set_progress(0, tx=await begin(kind, store, url, stack))
                        assert await job.set_progress("lost")
                        assert await job.progress == "lost"
                        raise KeyError
                assert await job.progress == kind

    asyncio.run(main())


def test_every_method_joins(store, job):
    for settle in job.ack, job.release:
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


@pytest.mark.parametrize("kind", ["sync", "async", "mixed"])
def test_a_continuation_joins_the_transaction_that_has_locked_its_job(store, url, kind):
    app, ran = App(url), []

    @app.task
    def follow(value):
        ran.append(value)

    @app.task
    def plain():
        for value in "lost", "kept":
            with suppress(KeyError), app.store.transaction() as tx:
                assert current_job().heartbeat(tx=tx)
                assert app.continue_with([follow.prepare(value)])
                if value == "lost":
                    raise KeyError

    @app.task
    async def awaited():
        async with AsyncExitStack() as stack:
            tx = await begin("session", None, url, stack)
            for value, end in ("lost", tx.rollback), ("kept", tx.commit):
                assert await current_job().heartbeat(tx=tx)
                assert await app.acontinue_with([follow.prepare(value)])
                await end()

    @app.task
    async def mixed():
        with app.store.transaction():
            assert await app.acontinue_with([follow.prepare("kept")])

    with closing(app):
        {"sync": plain, "async": awaited, "mixed": mixed}[kind].enqueue()
        drain(app)
    assert ran == ["kept"]


@pytest.mark.parametrize("engine", ["postgres"])
def test_a_continuation_names_an_unknown_transaction(store, url):
    app = App(url)

    @app.task
    def step():
        with connect(url) as tx:
            tx.execute(LOCK)
            with pytest.raises(Busy, match="as tx="):
                app.continue_with([])
            tx.rollback()

    with closing(app):
        step.enqueue()
        assert drain(app) == 1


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
            with pytest.raises(Busy, match="open transaction") as raised:
                call(None)
            assert "as tx=" in str(raised.value)  # `match` also searches the notes
    until(lambda: is_acked(job))


def is_acked(job):
    with suppress(Busy):  # the server may still be closing the session that holds the lock
        return job.ack()


@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_an_abandoned_connection_is_not_kept_open(url, job):
    assert job.ack(tx=connect(url).thing)
    gc.collect()
    until(lambda: is_acked(job))


@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize("engine", ["sqlite"])
def test_a_connection_without_a_weak_reference_is_forgotten(url, job, monkeypatch):
    monkeypatch.setattr(gc, "get_referents", lambda _: [])
    assert job.ack(tx=connect(url).thing)
    gc.collect()
    assert job.ack()


@pytest.mark.parametrize("engine", ["sqlite"])
def test_sqlite_joins_any_known_writer_of_the_same_file(store, url, job, tmp_path):
    with connect(url) as tx:
        store.queue("q").enqueue(2, tx=tx)
        assert job.set_progress("lost")
    assert committed(store, job) is None
    with alkstore.open(tmp_path / "other.db") as other, store.transaction(), other.transaction():
        assert job.set_progress(1)
    assert committed(store, job) == 1


@pytest.mark.parametrize("engine", ["sqlite"])
def test_a_shared_connection_is_joined_only_if_it_has_changed_the_job(url, job):
    with (
        ThreadPoolExecutor() as threads,
        closing(sqlite3.connect(url, check_same_thread=False)) as tx,
    ):
        assert job.set_progress(1, tx=tx)
        assert job.set_progress(2)
        tx.commit()
        threads.submit(tx.execute, "BEGIN IMMEDIATE").result()
        with pytest.raises(Busy):
            job.ack()


@pytest.mark.parametrize("engine", ["sqlite"])
def test_another_asyncio_tasks_transaction_on_a_known_connection_is_not_joined(url):
    async def main():
        async with (
            alkstore.open_async(url, busy_timeout_s=0.05) as store,
            aiosqlite.connect(url) as tx,
        ):
            await store.queue("q").enqueue(1, tx=tx)
            await tx.commit()
            job = await store.queue("q").claim_one("w")
            await asyncio.ensure_future(tx.execute("BEGIN IMMEDIATE"))
            with pytest.raises(Busy):
                await job.ack()

    asyncio.run(main())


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


@pytest.fixture
def checks(monkeypatch):
    """Gains an item whenever a waiting call looks for an idle transaction."""
    made, find = [], job_locks.idle_blocker
    monkeypatch.setattr(job_locks, "idle_blocker", lambda *given: made.append(1) or find(*given))
    return made


@pytest.fixture(params=["direct", "restricted", "pooled"])
def worker_url(request, url):
    """A restricted role cannot see the state of the sessions that `url` opens."""
    if request.param == "pooled":
        if pgbouncer.program() is None:
            pytest.skip("no pgbouncer")
        with pgbouncer.PgBouncer(urlsplit(url).port, "transaction", pool_size=6) as pooler:
            yield pooler.url(url.rpartition("/")[2])
    else:
        yield (
            url if request.param == "direct" else request.getfixturevalue("roles").create("worker")
        )


@pytest.fixture
def workers_job(store, worker_url):
    store.queue("q").enqueue(1)
    with alkstore.open(worker_url) as workers_store:
        yield workers_store.queue("q").claim_one("w")


@contextmanager
def working(url, statements):
    """Keep a transaction active after its statements, until the end of the block."""
    sleeping = "SELECT FROM pg_stat_activity WHERE pid = %s AND wait_event = 'PgSleep'"
    with (
        ThreadPoolExecutor() as threads,
        psycopg.connect(url, autocommit=True) as tx,
        psycopg.connect(url, autocommit=True) as watcher,
    ):
        pid = tx.info.backend_pid
        threads.submit(tx.execute, f"{statements}; SELECT pg_sleep(600)")
        try:
            until(lambda: watcher.execute(sleeping, [pid]).rowcount)
            yield
        finally:
            tx.cancel_safe()


def is_blocked(connection, watcher):
    [(pids,)] = watcher.execute("SELECT pg_blocking_pids(%s)", [connection.info.backend_pid])
    return bool(pids)


def assert_keeps_waiting(call, checks, obstacle):
    with ThreadPoolExecutor() as threads, obstacle:
        checks.clear()
        reply = threads.submit(call)
        until(lambda: len(checks) > 2 or reply.done())
        assert not reply.done()
    assert reply.result()


@pytest.mark.parametrize("engine", ["postgres"])
def test_only_an_idle_transaction_ends_the_wait(request, url, workers_job, checks):
    with connect(url) as tx:
        tx.execute(LOCK)
        with pytest.raises(Busy, match=rf"process {tx.info.backend_pid}\): .* as tx="):
            workers_job.ack()
        tx.rollback()
    assert_keeps_waiting(workers_job.heartbeat, checks, working(url, "LOCK alkstore._job"))
    if "restricted" not in request.node.name:
        assert_keeps_waiting(workers_job.ack, checks, working(url, LOCK))


@pytest.mark.parametrize("engine", ["postgres"])
def test_a_call_is_not_cancelled_for_the_blocker_of_another_job(store, url, workers_job, checks):
    store.queue("q").enqueue(2)
    other = workers_job._store.queue("q").claim_one("w")
    with ThreadPoolExecutor() as threads, connect(url) as idle:
        idle.execute("SELECT alkstore.heartbeat('q', %s, 1)", [other.id])
        # A hidden session counts as active only while it waits for a lock.
        with connect(url) as holder, working(url, "SELECT pg_advisory_xact_lock(1)"):
            holder.execute("SELECT alkstore.heartbeat('q', %s, 1)", [workers_job.id])
            held = threads.submit(holder.execute, "SELECT pg_advisory_xact_lock(1)")
            until(lambda: is_blocked(holder, idle))
            reply = threads.submit(workers_job.heartbeat)
            while len(checks) < 8:
                with pytest.raises(Busy, match="as tx="):
                    other.heartbeat()
            assert not reply.done()
            holder.cancel_safe()
            held.exception()
    assert reply.result()


@pytest.mark.parametrize("engine", ["postgres"])
def test_an_idle_transaction_is_found_behind_a_waiting_upgrade(url, job):
    with ThreadPoolExecutor() as threads, connect(url) as upgrade, connect(url) as tx:
        tx.execute(LOCK)
        locked = threads.submit(upgrade.execute, "LOCK alkstore._job")
        until(lambda: is_blocked(upgrade, tx))
        with pytest.raises(Busy, match=f"process {tx.info.backend_pid}"):
            job.ack()
        tx.rollback()
        locked.result()


@pytest.mark.parametrize("engine", ["postgres"])
def test_a_lock_timeout_replaces_the_limit(store, url):
    store.queue("q").enqueue(1)
    with alkstore.open(f"{url}?options=-c%20lock_timeout%3D1s") as limited, connect(url) as tx:
        job = limited.queue("q").claim_one("w")
        tx.execute(LOCK)
        with pytest.raises(Busy, match=r"\(lock timeout\): .* as tx="):
            job.ack()


@pytest.mark.parametrize("engine", ["postgres"])
def test_a_statement_timeout_keeps_its_own_message(store, url, job):
    with working(url, LOCK), suppress(KeyError), store.transaction() as tx:
        tx.connection.execute("SET LOCAL statement_timeout = 200")
        with pytest.raises(Busy, match=r"^canceling statement due to statement timeout"):
            job.ack()
        raise KeyError


@pytest.mark.parametrize("engine", ["postgres"])
def test_the_wait_ends_if_no_connection_is_left_for_the_check(store, url, roles):
    store.queue("q").enqueue(1)
    with alkstore.open(roles.create("worker")) as limited, connect(url) as tx:
        job = limited.queue("q").claim_one("w")
        roles.owner.execute(f'ALTER ROLE "{roles._made[0]}" CONNECTION LIMIT 1')
        tx.execute(LOCK)
        with pytest.raises(Busy, match=r"no connection was available .* as tx="):
            job.ack()


@pytest.mark.parametrize("worker_url", ["pooled"], indirect=True)
@pytest.mark.parametrize("engine", ["postgres"])
def test_joining_and_the_limit_work_behind_pgbouncer(store, worker_url, workers_job):
    with connect(worker_url) as tx:
        assert workers_job.heartbeat(tx=tx)
        assert workers_job.set_progress(1)
        tx.commit()
        tx.execute(LOCK)
        with pytest.raises(Busy, match="as tx="), workers_job._store.transaction():
            workers_job.ack()
    assert committed(store, workers_job) == 1
