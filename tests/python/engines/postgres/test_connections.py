"""The connection pool: lost connections, unreachable servers, exhaustion and session names."""

import asyncio
import socket
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from contextvars import Context
from urllib.parse import urlsplit

import psycopg
import pytest

import alkstore
from alkstore import Busy, Store, StoreClosed, Unavailable
from alkstore._engines.postgres import pool
from alkstore._engines.postgres.connections import has_pending_input
from tests.harness.proxy import Proxy
from tests.harness.server import Server
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import Gate, is_gone, running, until_heartbeat

pytestmark = pytest.mark.slow

SOON_S = 10.0  # well below the 30 s timeouts; these calls take 1 or 2 s on an idle machine


@pytest.fixture
def watcher(pg_url: str) -> Iterator[psycopg.Connection]:
    with psycopg.connect(f"{pg_url}?application_name=watcher", autocommit=True) as connection:
        yield connection


@pytest.fixture
def proxy(pg_url: str) -> Iterator[Proxy]:
    with Proxy("127.0.0.1", urlsplit(pg_url).port or 0) as proxy:
        yield proxy


def through(proxy: Proxy, pg_url: str, **options: object) -> str:
    url = urlsplit(pg_url)._replace(netloc=f"postgres@127.0.0.1:{proxy.port}").geturl()
    return f"{url}?" + "&".join(f"{name}={value}" for name, value in options.items())


def sessions(watcher: psycopg.Connection) -> list[str]:
    """Return the application names of the database's other sessions."""
    sql = """
        SELECT application_name FROM pg_stat_activity
        WHERE datname = current_database() AND pid <> pg_backend_pid() ORDER BY 1"""
    return [name for (name,) in watcher.execute(sql)]


def fill(store: Store, size: int) -> None:
    """Make a pool open all its connections."""
    together = threading.Barrier(size)

    def use(_: int) -> None:
        with store.transaction():
            together.wait(60)

    with ThreadPoolExecutor(size) as threads:
        list(threads.map(use, range(size)))


def leave_idle(store: Store) -> None:
    """Age the pool's connections, so that each is pinged before its next use."""
    for connection in store._engine._pool._idle:
        connection.used_at -= 1


def at_once(callers: int, call: Callable[[], object]) -> tuple[list[object], float]:
    """Return each caller's result or error, and how long the slowest caller waited."""

    def caught(_: int) -> object:
        try:
            return call()
        except Exception as error:
            return error

    with ThreadPoolExecutor(callers) as threads:
        began = time.monotonic()
        answers = list(threads.map(caught, range(callers)))
        return answers, time.monotonic() - began


# -- connections that are lost --------------------------------------------------------------------


@pytest.mark.parametrize("size", [1, 10, 32])
@pytest.mark.parametrize("callers", [1, 30])
@pytest.mark.parametrize("how", ["cut", "silent"])
@pytest.mark.sampled
def test_lost_connections_are_replaced_without_failing_a_call(
    pg_url: str, proxy: Proxy, watcher: psycopg.Connection, size: int, callers: int, how: str
) -> None:
    with alkstore.open(through(proxy, pg_url), pool_size=size) as store:
        queue = store.queue("q")
        for _ in range(2):
            fill(store, size)
            if how == "silent":
                proxy.silence()
                leave_idle(store)
            else:
                watcher.execute(
                    """
                    SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
                    WHERE datname = current_database() AND pid <> pg_backend_pid()"""
                )
                until(lambda: all(map(has_pending_input, store._engine._pool._idle)))
            answers, took_s = at_once(callers, queue.next_due)
            assert answers == [None] * callers
            assert took_s < SOON_S


def test_an_enqueue_takes_one_round_trip_unless_the_connection_was_idle(pg_url, proxy, monkeypatch):
    monkeypatch.setattr("alkstore._engines.postgres.engine._SKIP_PING_S", 600)
    pings, ping = [], pool.pg.ping
    monkeypatch.setattr(pool.pg, "ping", lambda *arguments: pings.append(ping(*arguments)))
    with alkstore.open(through(proxy, pg_url)) as store:
        assert [store.queue("q").enqueue(1) for _ in range(3)] == [1, 2, 3]
        assert len(pings) == 0
        store._engine._pool._idle[0].used_at -= 600
        assert store.queue("q").enqueue(1) == 4
        assert len(pings) == 1


def test_a_connection_closed_by_the_application_is_replaced(pg_url: str) -> None:
    with alkstore.open(pg_url) as store:
        with store.transaction() as tx:
            connection = tx.connection
        connection.close()
        assert store.queue("q").enqueue(1) == 1


def test_a_producer_reconnects_after_idle_session_timeout(
    pg_url: str, watcher: psycopg.Connection
) -> None:
    with alkstore.open(f"{pg_url}?options=-c%20idle_session_timeout%3D300") as store:
        for _ in range(3):
            store.queue("q").enqueue(1)
            until(lambda: sessions(watcher) == [])


def test_a_worker_reconnects_after_idle_session_timeout(
    pg_url: str, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    failures, execute = [], pool.pg.execute

    def watched(connection, call):
        was_disconnected = has_pending_input(connection)
        try:
            return execute(connection, call)
        except psycopg.Error:
            failures.append(was_disconnected)
            raise

    monkeypatch.setattr(pool.pg, "execute", watched)
    with (
        alkstore.open(f"{pg_url}?options=-c%20idle_session_timeout%3D300") as store,
        alkstore.open(pg_url) as other,
        running(store, {"q": print}, poll_s=0.5),
    ):
        for _ in range(3):
            time.sleep(1)
            job_id = other.queue("q").enqueue(1)
            until(lambda job_id=job_id: is_gone(other.queue("q"), job_id))
    # A call may fail if the timeout expires after the pool has checked the connection. Rarely, that
    # happens even before `watched` checks it.
    assert failures.count(True) <= 1
    others = [each for each in caplog.messages if "wake-up notifications failed: " not in each]
    assert len(others) <= len(failures)


def test_a_worker_keeps_its_claim_when_connections_go_half_open(
    pg_url: str, proxy: Proxy, gate: Gate
) -> None:
    with alkstore.open(through(proxy, pg_url)) as store, alkstore.open(pg_url) as other:
        queue = other.queue("q", visibility_timeout_s=9)
        job_id = queue.enqueue(1)
        with running(store, {"q": gate}):
            until(lambda: gate.begun)
            until_heartbeat(queue, job_id)
            until(proxy.rests)  # a lost response would block its call until the timeout
            proxy.silence()
            with running(other, {"q": gate}):
                until_heartbeat(queue, job_id)
                until_heartbeat(queue, job_id)
                gate.open()
                until(lambda: is_gone(queue, job_id))
    assert gate.begun == [job_id]


# -- unreachable servers ---------------------------------------------------------------------------


def test_a_stopped_server_raises_unavailable_at_once() -> None:
    with Server() as server:
        alkstore.install(server.url)
        with alkstore.open(server.url, pool_size=2) as store:
            fill(store, 2)
            server.stop()
            answers, took_s = at_once(5, store.queue("q").next_due)
            assert took_s < SOON_S
            for answer in answers:
                assert isinstance(answer, Unavailable)
                assert "Connection refused" in str(answer)
            server.start()
            assert store.queue("q").next_due() is None


def test_waiting_threads_share_one_connect_timeout(pg_url: str, proxy: Proxy) -> None:
    with alkstore.open(through(proxy, pg_url, connect_timeout=2), pool_size=1) as store:
        fill(store, 1)
        leave_idle(store)
        proxy.swallows = True
        answers, took_s = at_once(30, store.queue("q").next_due)
        assert took_s < SOON_S
        for answer in answers:
            assert isinstance(answer, Unavailable)
            assert "timeout expired" in str(answer)
        proxy.swallows = False
        assert store.queue("q").next_due() is None


def tcp(store: Store) -> list[int]:
    options = ("TCP_KEEPIDLE", "TCP_KEEPINTVL", "TCP_KEEPCNT", "TCP_USER_TIMEOUT")
    with store.transaction() as tx, socket.socket(fileno=tx.connection.fileno()) as connected:
        try:
            return [
                connected.getsockopt(socket.IPPROTO_TCP, getattr(socket, option))
                for option in options
            ]
        finally:
            connected.detach()


@pytest.mark.skipif(not hasattr(socket, "TCP_USER_TIMEOUT"), reason="not on this system")
def test_connections_set_keepalives_and_tcp_user_timeout(pg_url: str) -> None:
    with alkstore.open(pg_url) as store:
        assert tcp(store) == [5, 5, 3, 20_000]
    with alkstore.open(f"{pg_url}?keepalives_idle=60&tcp_user_timeout=90000") as store:
        assert tcp(store) == [60, 5, 3, 90_000]


# -- an exhausted pool -----------------------------------------------------------------------------


def test_the_pool_serves_waiting_threads_in_arrival_order(pg_url: str) -> None:
    served: list[int] = []
    with alkstore.open(pg_url, pool_size=1) as store, ThreadPoolExecutor(5) as threads:

        def call(number: int) -> None:
            with store.transaction():
                served.append(number)

        with store.transaction():
            for number in range(5):
                threads.submit(call, number)
                until(lambda number=number: len(store._engine._pool._blocks) == number + 2)
    assert served == [0, 1, 2, 3, 4]


def empty_block(store: Store) -> None:
    with store.transaction():
        pass


@pytest.mark.parametrize("size", [1, 3])
def test_open_transactions_leave_one_connection_for_single_calls(
    pg_url: str, watcher: psycopg.Connection, size: int
) -> None:
    with alkstore.open(pg_url, pool_size=size) as store, ThreadPoolExecutor(2 * size) as threads:
        blocks, together = store._engine._pool._blocks, threading.Barrier(size)

        def claim_in_block(_: int) -> object:
            with store.transaction():
                if not together.broken:
                    until(lambda: len(blocks) == 2 * size)  # the others wait for a connection
                job = store.queue("q").claim_one("w")
                with suppress(threading.BrokenBarrierError):
                    together.wait(60)
                together.abort()
                return job

        assert list(threads.map(claim_in_block, range(2 * size))) == [None] * 2 * size
        until(lambda: len(sessions(watcher)) == size + 1)


def test_calls_that_wait_for_a_transaction_leave_a_thread_for_an_async_block(pg_url: str) -> None:
    async def main() -> None:
        async with alkstore.open_async(pg_url, pool_size=1) as store:
            async with store.transaction():
                # This occupies a thread, as a batch does that needs a transaction of its own.
                waiting = Context().run(lambda: store._threads.submit(empty_block, store._wrapped))
                async with store.lock("l", 60):
                    assert await store.queue("q").claim_one("w") is None
            await asyncio.wrap_future(waiting)

    asyncio.run(main())


def test_single_calls_alone_use_at_most_pool_size_connections(
    pg_url: str, watcher: psycopg.Connection, monkeypatch: pytest.MonkeyPatch
) -> None:
    with alkstore.open(pg_url, pool_size=1) as store, ThreadPoolExecutor(1) as threads:
        with watcher.transaction():
            watcher.execute("LOCK alkstore._job")
            first = threads.submit(store.queue("q").enqueue, 1)
            until(lambda: not store._engine._pool._free_slots)
            monkeypatch.setattr(pool, "_ACQUIRE_TIMEOUT_S", 0.1)
            with pytest.raises(Busy, match=r"no pooled connection .* \(pool_size=1\)"):
                store.payload_limit()
        assert first.result() == 1


def test_a_pool_timeout_raises_busy(pg_url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pool, "_ACQUIRE_TIMEOUT_S", 0.1)
    with alkstore.open(pg_url, pool_size=1) as store:
        with store.transaction(), ThreadPoolExecutor(1) as threads:
            waits = threads.submit(empty_block, store)
            with pytest.raises(Busy, match=r"no pooled connection .* \(pool_size=1\)"):
                waits.result()
        empty_block(store)


def test_closing_the_store_raises_store_closed_in_waiting_threads(pg_url: str) -> None:
    store = alkstore.open(pg_url, pool_size=1)
    store_pool = store._engine._pool
    with ThreadPoolExecutor(2) as threads, store.transaction() as tx:
        extra = store_pool._check_out(time.monotonic())
        waits = [threads.submit(store.queue("q").next_due), threads.submit(empty_block, store)]
        until(lambda: store_pool._waiting and len(store_pool._blocks) == 2)
        store.close()
        assert [type(each.exception(20)) for each in waits] == [StoreClosed] * 2
        assert tx.connection.execute("SELECT 1").fetchone() == (1,)
        store_pool._release(extra)
    assert not store_pool._idle


def test_the_pool_closes_idle_connections(
    pg_url: str, watcher: psycopg.Connection, monkeypatch: pytest.MonkeyPatch
) -> None:
    with alkstore.open(pg_url, pool_size=3) as store:
        fill(store, 3)
        assert len(sessions(watcher)) == 3
        monkeypatch.setattr(pool, "_MAX_IDLE_S", 0.0)
        for _ in range(3):
            store.queue("q").next_due()
        until(lambda: len(sessions(watcher)) <= 1)
        fill(store, 3)


# -- session settings ------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("options", "names"),
    [
        ("", ["alkstore", "alkstore", "alkstore w1", "alkstore w1"]),
        ("?application_name=shop", ["shop"] * 4),
    ],
)
@pytest.mark.usefixtures("silent")  # a check-in beside a claim takes another connection
def test_the_application_name_includes_the_worker_id(
    pg_url: str, watcher: psycopg.Connection, gate: Gate, options: str, names: list[str]
) -> None:
    with alkstore.open(pg_url + options) as store:
        store.queue("q", visibility_timeout_s=1).enqueue(1)
        with running(store, {"q": gate}, worker_id="w1"):
            # The connections of the pool, the listener, the claims and the heartbeats.
            until(lambda: sessions(watcher) == names)
            gate.open()


def test_connections_use_utf8_whatever_client_encoding_is_configured(
    pg_url: str, watcher: psycopg.Connection, monkeypatch: pytest.MonkeyPatch
) -> None:
    database = watcher.info.dbname
    watcher.execute(f'ALTER DATABASE "{database}" SET client_encoding = latin1')
    monkeypatch.setenv("PGCLIENTENCODING", "latin1")
    done: list[object] = []
    for options in ("", "?client_encoding=latin1", "?options=-c%20client_encoding%3Dlatin1"):
        with alkstore.open(pg_url + options) as store:
            watcher.execute("""SELECT alkstore.enqueue('q', '"10 €"')""")
            with running(store, {"q": lambda job: done.append(job.payload)}):
                until(lambda: store.queue("q").next_due() is None)
    assert done == ["10 €"] * 3
