"""The locks of a store share one thread and one connection for their renewals."""

import asyncio
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, ExitStack, suppress
from urllib.parse import urlsplit

import psycopg
import pytest

import alkstore
from alkstore import LockLost, locks
from tests.harness import pgbouncer
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.sync_only


@pytest.fixture(autouse=True)
def frequent_renewals(monkeypatch):
    """Renew the locks whose `ttl_s` is 600 every 50 ms, so that no test depends on its speed."""
    usual = locks.Lock._until_renewal_s
    monkeypatch.setattr(
        locks.Lock, "_until_renewal_s", lambda lock: 0.05 if lock._ttl_s == 600 else usual(lock)
    )


@pytest.fixture
def renewers():
    before = set(threading.enumerate())
    return lambda: [each for each in set(threading.enumerate()) - before if "lock" in each.name]


@pytest.fixture
def url(engine, request):
    """Never that of a router, which has no transactions."""
    return request.getfixturevalue("sqlite_path" if engine == "sqlite" else "pg_url")


def wait_for_renewals(*held):
    deadlines = {lock: lock._deadline for lock in held}
    until(lambda: all(lock._deadline > deadline for lock, deadline in deadlines.items()))


def test_one_thread_renews_all_locks_and_ends_with_the_last(store, renewers):
    for _ in range(2):
        with store.lock("due much later", 86400), ExitStack() as stack:
            wait_for_renewals(*(stack.enter_context(store.lock(f"l{n}", 600)) for n in range(10)))
            assert len(renewers()) == 1
        until(lambda: not renewers())


def test_async_locks_share_the_thread(installed_target, renewers):
    async def main():
        async with alkstore.open_async(installed_target) as store, AsyncExitStack() as stack:
            held = [await stack.enter_async_context(store.lock(f"l{n}", 600)) for n in range(10)]
            wait_for_renewals(*held)
            assert len(renewers()) == 1

    asyncio.run(main())
    until(lambda: not renewers())


def test_the_locks_of_a_transaction_share_one_connection_for_their_renewals(pg_url):
    sessions = """
        SELECT FROM pg_stat_activity
        WHERE datname = current_database() AND backend_type = 'client backend'"""
    with alkstore.open(pg_url) as store, psycopg.connect(pg_url, autocommit=True) as other:
        with store.transaction():
            held = []
            for n in range(20):
                with store.lock(f"l{n}", 600) as lock:
                    held.append(lock)
            wait_for_renewals(*held)
            # This connection, the block's, one for single calls, and one for the renewals.
            until(lambda: other.execute(sessions).rowcount == 4)
        until(lambda: other.execute(sessions).rowcount == 3)


def test_the_async_locks_of_a_transaction_keep_no_thread_each(url):
    async def main():
        async with (
            alkstore.open_async(url, pool_size=1) as store,
            store.transaction(),
            AsyncExitStack() as stack,
        ):
            await stack.enter_async_context(store.lock("first", 60))
            before = set(threading.enumerate())
            for n in range(10):
                await stack.enter_async_context(store.lock(f"l{n}", 60))
            assert set(threading.enumerate()) <= before

    asyncio.run(main())


def test_the_locks_of_a_nested_block_do_not_queue_behind_those_that_wait_for_its_end(url):
    async def take(store, name):
        async with store.lock(name, 60):
            pass

    async def nest(store, has_begun):
        async with store.transaction():
            has_begun.set()
            await asyncio.sleep(0)  # the other task asks for its lock
            await take(store, "inner")

    async def main():
        async with alkstore.open_async(url, pool_size=1) as store, store.transaction():
            nested = asyncio.create_task(nest(store, has_begun := asyncio.Event()))
            await has_begun.wait()
            await asyncio.gather(take(store, "outer"), nested, take(store, "another"))

    asyncio.run(main())


def test_a_transaction_gets_its_lock_while_the_pools_calls_wait_for_it(pg_url, monkeypatch):
    monkeypatch.setattr("alkstore._engines.postgres.engine._PATIENCE_S", 0.01)
    with alkstore.open(pg_url, pool_size=2) as store, ThreadPoolExecutor(1) as thread:
        queue = store.queue("q")
        with store.transaction():
            queue.enqueue("first", unique_key="k")
            duplicate = thread.submit(queue.enqueue, "second", unique_key="k")
            until(lambda: store._engine._pool._open_count() == 2)
            with store.lock("l", 60) as lock:
                assert lock.held
        assert duplicate.result() is None


@pytest.mark.skipif(pgbouncer.program() is None, reason="no pgbouncer")
def test_a_blocked_renewal_does_not_hold_up_the_others(pg_url, monkeypatch):
    """Behind a pooler, the session has no lock_timeout of its own."""
    monkeypatch.setattr("alkstore._engines.postgres.connections._RESPONSE_TIMEOUT_S", 600)
    with (
        pgbouncer.PgBouncer(urlsplit(pg_url).port, "transaction") as pooler,
        alkstore.open(pooler.url(pg_url.rpartition("/")[2])) as store,
        store.lock("blocked", 600) as blocked,
        store.lock("other", 600) as other,
        psycopg.connect(pg_url) as blocker,
    ):
        blocker.execute("SELECT alkstore.renew_lock('blocked', %s, 600)", [blocked.owner])
        for _ in range(3):
            wait_for_renewals(other)


@on_sqlite
def test_a_lost_lock_does_not_stop_the_renewals_of_the_others(store):
    with store.lock("kept", 600) as kept, suppress(LockLost), store.lock("lost", 600) as lost:
        assert store.release_lock("lost", lost.owner)
        until(lambda: not lost.held)
        wait_for_renewals(kept)


@on_postgres
def test_a_release_waits_for_a_renewal_in_progress(store, monkeypatch):
    order, make = [], store._calls.boolean

    def record(call, **arguments):
        if call == "renew_lock":
            order.append("renewing")
            until(lambda: lock._has_ended)
        return make(call, **arguments).then(lambda result: order.append(call) or result)

    with store.lock("l", 600) as lock:
        monkeypatch.setattr(store._calls, "boolean", record)
        until(lambda: order)
    assert order == ["renewing", "renew_lock", "release_lock"]


@on_sqlite
def test_a_lock_is_released_if_its_thread_cannot_start(store, monkeypatch):
    def refuse(_):
        raise RuntimeError("can't start new thread")

    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", refuse)
        with pytest.raises(RuntimeError), store.lock("l", 600):
            pytest.fail("the block ran")
    with store.lock("l", 600) as lock:
        wait_for_renewals(lock)


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_renews_its_own_locks_and_leaves_those_of_its_parent(store):
    with ExitStack() as stack:
        parents = stack.enter_context(store.lock("parent", 600))
        wait_for_renewals(parents)
        if (pid := os.fork()) == 0:
            try:
                with store.lock("child", 600) as own:
                    wait_for_renewals(own)
                stack.close()
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(pid, 0)[1] == 0
        assert not store.acquire_lock("parent", "rival", 60)
        wait_for_renewals(parents)
