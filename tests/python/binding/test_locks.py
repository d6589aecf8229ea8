"""Store.lock() and the methods that acquire, renew and release locks, on both engines."""

import asyncio
import logging
import sqlite3
import threading
import time
from contextlib import closing
from functools import partial, wraps
from typing import Any, cast

import psycopg
import pytest

import alkstore
from alkstore import InvalidName, InvalidOption, Lock, LockHeld, LockLost, Store, StoreClosed
from tests.python.helpers.clock import Clock
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute

LOCKS = {"sqlite": "alkstore_locks", "postgres": "alkstore.locks"}
TAKE_AWAY = {
    "sqlite": "UPDATE __alkstore_lock SET owner = 'thief'",
    "postgres": "UPDATE alkstore._lock SET owner = 'thief'",
}
REMOVE = {"sqlite": "DELETE FROM __alkstore_lock", "postgres": "DELETE FROM alkstore._lock"}


def owners(store: Store, engine: str) -> list[str]:
    return [owner for (owner,) in execute(store, f"SELECT owner FROM {LOCKS[engine]}")]


# -- acquire, renew and release --------------------------------------------------------------------


def test_only_the_owner_can_renew_or_release_a_lock(store: Store, target: str) -> None:
    clock = Clock(target)
    assert store.acquire_lock("l", "a", 60) is True
    assert store.acquire_lock("l", "b", 60) is False
    assert store.acquire_lock("m", "b", 60) is True
    assert store.renew_lock("l", "b", 60) is False
    assert store.release_lock("l", "b") is False
    clock.advance(60)
    assert store.renew_lock("l", "a", 60) is True
    clock.advance(60)
    assert store.release_lock("l", "a") is True
    assert store.release_lock("l", "a") is False
    assert store.renew_lock("l", "a", 60) is False
    assert store.acquire_lock("l", "b", 60) is True


def test_invalid_lock_names_are_rejected(store: Store) -> None:
    for name in cast("list[str]", ["", "__alkstore_scheduler", "x" * 256, "a\0b", 7]):
        with pytest.raises(InvalidName):
            store.acquire_lock(name, "a", 60)
        with pytest.raises(InvalidName):
            store.renew_lock(name, "a", 60)
        with pytest.raises(InvalidName):
            store.release_lock(name, "a")
        with pytest.raises(InvalidName), store.lock(name, 60):
            pass


def test_a_ttl_out_of_range_is_refused(store: Store) -> None:
    for ttl_s in cast("list[int]", [0, -1, 2**31, 2**63, -1.5, "60", None, True]):
        with pytest.raises(InvalidOption):
            store.acquire_lock("l", "a", ttl_s)
        with pytest.raises(InvalidOption):
            store.renew_lock("l", "a", ttl_s)
        with pytest.raises(InvalidOption), store.lock("l", ttl_s):
            pass


def test_a_failed_acquire_in_an_open_transaction_does_not_block_the_owner(pg_url: str) -> None:
    with alkstore.open(pg_url) as store, psycopg.connect(pg_url) as other:
        store.acquire_lock("l", "a", 60)
        ((taken,),) = other.execute("SELECT alkstore.acquire_lock('l', 'b', 60)").fetchall()
        assert taken is False
        with store.transaction() as tx:
            # The other transaction is still open.
            tx.connection.execute("SET LOCAL lock_timeout = '10s'")
            ((renewed,),) = tx.connection.execute("SELECT alkstore.renew_lock('l', 'a', 60)")
        assert renewed is True


# -- the context manager ---------------------------------------------------------------------------


def test_a_lock_is_held_for_the_block(store: Store, engine: str) -> None:
    with store.lock("l", 60) as lock:
        assert lock.held
        assert owners(store, engine) == [lock.owner]
        with pytest.raises(LockHeld), store.lock("l", 60):
            pass
        with store.lock("another", 60):
            pass
    assert owners(store, engine) == []
    with store.lock("l", 60):
        pass


def test_threads_exclude_each_other(store: Store) -> None:
    outcomes: list[str] = []

    def enter() -> None:
        try:
            with store.lock("l", 60):
                outcomes.append("entered")
        except LockHeld:
            outcomes.append("held")

    with store.lock("l", 60):
        thread = threading.Thread(target=enter)
        thread.start()
        thread.join()
    enter()
    assert outcomes == ["held", "entered"]


def is_held_for(lock: Lock, seconds: float) -> bool:
    end = time.monotonic() + seconds
    until(lambda: not lock.held or time.monotonic() >= end)
    return lock.held


@pytest.mark.slow
def test_a_lock_is_renewed_beyond_its_ttl(store: Store) -> None:
    with store.lock("l", 3) as lock:
        assert is_held_for(lock, 4)
        assert store.acquire_lock("l", "other", 60) is False


@pytest.mark.slow
def test_the_lock_deadline_is_measured_from_the_start_of_each_call(
    store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The database may grant the lock immediately, and its reply may be delayed."""
    accepted = store._calls.boolean

    def late(call: str, **arguments: Any) -> Any:
        return accepted(call, **arguments).then(lambda answer: (time.sleep(0.5), answer)[1])

    monkeypatch.setattr(store._calls, "boolean", late)
    with store.lock("l", 3) as lock:
        first = lock._deadline
        assert first <= time.monotonic() - 0.5 + 3
        until(lambda: lock._deadline > first)
        assert lock._deadline <= time.monotonic() - 0.5 + 3


@pytest.mark.slow
def test_a_lock_is_renewed_while_the_connection_pool_is_exhausted(pg_url: str) -> None:
    with (
        alkstore.open(pg_url, pool_size=1) as store,
        store.lock("l", 3) as lock,
        store.transaction(),
    ):
        assert is_held_for(lock, 4)


@pytest.mark.slow
@pytest.mark.parametrize("loss", [TAKE_AWAY, REMOVE])
def test_a_lost_lock_is_logged_in_the_block_and_raises_on_exit(
    store: Store, engine: str, loss: dict[str, str], caplog: pytest.LogCaptureFixture
) -> None:
    with pytest.raises(LockLost), store.lock("l", 1) as lock:  # noqa: PT012
        execute(store, loss[engine])
        until(lambda: any(line.startswith("lost the lock 'l': ") for line in caplog.messages))
        assert not lock.held
    assert owners(store, engine) == (["thief"] if loss is TAKE_AWAY else [])


def test_an_unnoticed_lock_loss_raises_on_exit(store: Store, engine: str) -> None:
    with pytest.raises(LockLost), store.lock("l", 60):
        execute(store, TAKE_AWAY[engine])
    assert owners(store, engine) == ["thief"]


def test_an_error_in_the_block_releases_the_lock_and_overrides_lock_lost(
    store: Store, engine: str
) -> None:
    with pytest.raises(ZeroDivisionError), store.lock("l", 60):
        raise ZeroDivisionError
    assert owners(store, engine) == []
    with pytest.raises(ZeroDivisionError), store.lock("l", 60):  # noqa: PT012
        execute(store, TAKE_AWAY[engine])
        raise ZeroDivisionError
    assert owners(store, engine) == ["thief"]


def test_closing_the_store_in_the_block_raises_store_closed(target: str, engine: str) -> None:
    store = alkstore.open(target)
    with pytest.raises(StoreClosed), store.lock("l", 60):
        store.close()


def test_a_closed_store_refuses_a_lock_before_its_block(installed_target: str) -> None:
    async def closed_async_store() -> Any:
        async with alkstore.open_async(installed_target) as store:
            return store

    with alkstore.open(installed_target) as store:
        pass
    for closed in (store, asyncio.run(closed_async_store())):
        with pytest.raises(StoreClosed):
            closed.lock("l", 60)


@pytest.mark.slow
def test_a_failed_renewal_is_retried(sqlite_path: Any, caplog: pytest.LogCaptureFixture) -> None:
    path = str(sqlite_path)
    with (
        alkstore.open(path, busy_timeout_s=0) as store,
        alkstore.open(path) as other,
        store.lock("l", 3) as lock,
    ):
        with other.transaction():  # holds the write lock
            until(lambda: any("could not renew" in message for message in caplog.messages))
            assert lock.held
        assert is_held_for(lock, 4)


def test_a_lock_that_cannot_be_renewed_is_lost_after_its_ttl(sqlite_path: Any) -> None:
    path = str(sqlite_path)
    with (
        alkstore.open(path, busy_timeout_s=0) as store,
        alkstore.open(path) as other,
        pytest.raises(LockLost),
        store.lock("l", 1) as lock,
        other.transaction(),
    ):
        until(lambda: not lock.held)


def test_a_failed_release_is_logged_and_leaves_the_lock_to_expire(
    sqlite_path: Any, caplog: pytest.LogCaptureFixture
) -> None:
    path = str(sqlite_path)
    with alkstore.open(path, busy_timeout_s=0) as store:
        with closing(sqlite3.connect(path)) as other, store.lock("l", 60):
            other.execute("BEGIN IMMEDIATE")
        assert [record.levelno for record in caplog.records] == [logging.WARNING]
        assert "could not release the lock" in caplog.messages[0]
        assert store.acquire_lock("l", "other", 60) is False


def test_a_lock_as_a_decorator_is_held_during_every_call(store: Store, engine: str) -> None:
    @store.lock("l", 60)
    def holders() -> list[str]:
        return owners(store, engine)

    [first], [second] = holders(), holders()
    assert first != second
    assert owners(store, engine) == []


async def coroutine(*_: Any) -> None: ...


def generator(*_: Any) -> Any:
    yield


async def async_generator(*_: Any) -> Any:
    yield


@on_sqlite
def test_a_sync_lock_refuses_to_decorate_code_that_runs_after_the_call(store: Store) -> None:
    for function in (coroutine, generator, async_generator):
        instance = type("Callable", (), {"__call__": function})()
        for each in (function, instance, instance.__call__):
            for decorated in (each, partial(each, 1)):
                with pytest.raises(TypeError, match=r"released before .*: take it in a `with`"):
                    store.lock("l", 60)(decorated)


@on_sqlite
def test_a_sync_lock_refuses_a_call_that_returns_a_coroutine(store: Store, engine: str) -> None:
    locked = store.lock("l", 60)(lambda: coroutine())
    with pytest.raises(TypeError, match=r"released before .*: take it in a `with`"):
        locked()
    assert owners(store, engine) == []


@on_sqlite
def test_a_sync_lock_decorates_any_callable_that_runs_during_the_call(store: Store) -> None:
    @wraps(coroutine)  # as a decorator that runs a coroutine function to its end does
    def is_free(*_: Any) -> bool:
        return store.acquire_lock("l", "another", 60)

    lock, instance = store.lock("l", 60), type("Callable", (), {"__call__": is_free})()
    assert [lock(each)() for each in (is_free, partial(is_free, 1), instance)] == [False] * 3
    assert lock(is_free).__wrapped__ is is_free


def test_an_async_lock_never_lets_a_generator_run_without_it(sqlite_path: Any) -> None:
    async def main() -> None:
        async with alkstore.open_async(str(sqlite_path)) as store:
            for function in (generator, async_generator):
                with pytest.raises(TypeError, match="await"):
                    await store.lock("l", 60)(function)()

    asyncio.run(main())


def test_an_async_lock_decorates_a_coroutine_function_and_checks_its_arguments_at_once(
    installed_target: str,
) -> None:
    async def main() -> None:
        async with alkstore.open_async(installed_target) as store:

            @store.lock("l", 60)
            async def is_free() -> bool:
                return await store.acquire_lock("l", "another", 60)

            assert [await is_free(), await is_free()] == [False, False]
            assert await store.acquire_lock("l", "another", 60)
            for each in (store, store._sync_store):
                with pytest.raises(alkstore.InvalidName):
                    each.lock(7, 60)
                with pytest.raises(alkstore.InvalidOption):
                    each.lock("l", "a minute")

    asyncio.run(main())
