"""A lock lasts as long as the transaction in which it is taken, and can wait for its owner."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

import alkstore
from alkstore import InvalidOption, LockHeld, LockLost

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


def is_free(store):
    return store.acquire_lock("l", "rival", 60) and store.release_lock("l", "rival")


@on_postgres
@pytest.mark.parametrize("commits", [True, False])
def test_a_lock_lasts_until_the_transaction_ends(store, url, commits):
    with alkstore.open(url, pool_size=1) as small, suppress(KeyError), small.transaction():
        for _ in range(2):
            with small.lock("l", 60), pytest.raises(LockHeld), small.lock("l", 60):
                pass
            assert not is_free(store)
        if not commits:
            raise KeyError
    assert is_free(store)


def test_a_lock_lasts_until_a_transaction_on_another_database_ends(store, tmp_path):
    with alkstore.open(tmp_path / "other.db") as other, other.transaction():
        for _ in range(2):
            with store.transaction(), store.lock("l", 60):
                pass
            assert not is_free(store)
    assert is_free(store)


def test_waiting_transactions_lose_no_update(store):
    with store.transaction() as tx:
        tx.connection.execute("CREATE TABLE counter AS SELECT 0 AS n")

    def add(_):
        with store.transaction() as tx, store.lock("l", 60, wait_s=60):
            [(n,)] = tx.connection.execute("SELECT n FROM counter")
            tx.connection.execute(f"UPDATE counter SET n = {n + 1}")
            return n

    with ThreadPoolExecutor(4) as threads:
        assert sorted(threads.map(add, range(12))) == list(range(12))
    assert is_free(store)


def test_a_wait_ends_with_the_lock_or_with_lock_held(store):
    assert store.acquire_lock("l", "rival", 60)
    with pytest.raises(LockHeld), store.lock("l", 60, wait_s=0.05):
        pass
    assert store.renew_lock("l", "rival", 1)
    assert store.lock("l", 60, wait_s=60)(lambda: is_free(store))() is False
    with pytest.raises(InvalidOption, match="wait_s"):
        store.lock("l", 60, wait_s=-1)


@pytest.mark.parametrize("engine", ["sqlite"])
def test_a_writer_on_sqlite_does_not_wait_for_an_owner_that_it_blocks(store):
    assert store.acquire_lock("l", "rival", 60)
    with pytest.raises(LockHeld, match="take the lock before the transaction"):  # noqa: SIM117
        with store.transaction(), store.lock("l", 60, wait_s=3600):
            pass


def test_async_waiters_can_be_cancelled_and_do_not_starve_the_owner(store, url):
    async def main():
        async with alkstore.open_async(url, pool_size=1) as awaited:

            @awaited.lock("l", 60, wait_s=60)
            async def work():
                return await awaited.queue("q").enqueue(1)

            async with awaited.lock("l", 60):
                cancelled, *others = [asyncio.create_task(work()) for _ in range(4)]
                for _ in range(2):  # the second call is queued behind their first tries
                    await awaited.queue("q").enqueue(0)
                cancelled.cancel()
            assert len(set(await asyncio.gather(*others))) == 3
            assert cancelled.cancelled()

    asyncio.run(main())
    assert is_free(store)


def test_the_tasks_of_an_async_block_take_turns(store, url):
    async def main():
        async with alkstore.open_async(url) as awaited, awaited.transaction():

            async def work(n):
                async with awaited.lock("l", 60, wait_s=60):
                    for _ in range(2):
                        order.append(n)
                        await awaited.queue("q").enqueue(n)

            await asyncio.gather(work(1), work(2))

    order = []
    asyncio.run(main())
    assert order in ([1, 1, 2, 2], [2, 2, 1, 1])
    assert is_free(store)


def test_a_task_that_outlives_its_block_keeps_the_lock_or_learns_of_the_loss(store, url, engine):
    async def main():
        taken, ended = asyncio.Event(), asyncio.Event()

        async def outlive():
            async with awaited.lock("l", 60) as lock:
                taken.set()
                await ended.wait()
                assert lock.held == (not is_free(store))

        async with alkstore.open_async(url) as awaited:
            with suppress(KeyError):
                async with awaited.transaction():
                    task = asyncio.create_task(outlive())
                    await taken.wait()
                    raise KeyError
            ended.set()
            return await asyncio.gather(task, return_exceptions=True)

    [outcome] = asyncio.run(main())
    assert isinstance(outcome, LockLost) if engine == "sqlite" else outcome is None
    assert is_free(store)


def test_a_task_that_outlives_a_committed_block_renews_its_lock(store, url):
    async def main():
        taken = asyncio.Event()

        async def outlive():
            async with awaited.lock("l", 3) as lock:
                taken.set()
                await asyncio.sleep(3.2)  # longer than the lock lasts without a renewal
                return lock.held, await asyncio.to_thread(is_free, store)

        async with alkstore.open_async(url) as awaited:
            async with awaited.transaction():
                task = asyncio.create_task(outlive())
                await taken.wait()
            return await task

    assert asyncio.run(main()) == (True, False)
    assert is_free(store)


@on_postgres
def test_the_locks_of_a_transaction_keep_no_connections(store):
    count = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()"
    with store.transaction() as tx:
        for n in range(20):
            with store.lock(f"account {n}", 600):
                pass
        [(connections,)] = tx.connection.execute(count)
    assert connections < 10  # a closed one can take a moment to disappear
