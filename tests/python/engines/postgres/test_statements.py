"""The prepared statements and the ping of pooled connections."""

import os
import pickle
import resource
import select
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from types import SimpleNamespace

import psycopg
import pytest

import alkstore
from alkstore import Store
from alkstore._calls import Call
from alkstore._engines.adapters import postgres_rows
from alkstore._engines.postgres import connections
from alkstore._engines.postgres.errors import server_message
from tests.python.helpers.waiting import until


@pytest.fixture
def store(pg_url: str) -> Iterator[Store]:
    with alkstore.open(pg_url, pool_size=1) as store:
        yield store


@pytest.fixture
def connection(pg_url: str) -> Iterator[connections.Connection]:
    with closing(connections.connect(connections.parameters(pg_url))) as connection:
        yield connection


def prepared(store: Store) -> list[str]:
    sql = "SELECT statement FROM pg_prepared_statements"
    return [statement for (statement,) in store._engine.execute(Call(sql, (), list))]


def test_a_statement_is_prepared_once_even_if_a_call_fails(store: Store) -> None:
    queue = store.queue("q")
    assert queue.enqueue("10 €") == 1
    with pytest.raises(alkstore.InvalidPayload):
        queue.enqueue(alkstore.RawJson("{"))
    assert queue.enqueue(2) > 1
    [statement] = prepared(store)
    assert "enqueue" in statement


def test_a_statement_takes_values_of_different_types(store: Store) -> None:
    for number in (1, 2**20, None, 2**40, 1):
        assert store._engine.execute(Call("SELECT $1::bigint", (number,), list)) == [(number,)]


def test_a_statement_that_could_not_be_prepared_is_tried_again(store: Store, pg_url: str) -> None:
    call = Call("SELECT later($1::text)", ("é",), list)
    with pytest.raises(psycopg.errors.UndefinedFunction):
        store._engine.execute(call)
    with psycopg.connect(pg_url) as other:
        other.execute("CREATE FUNCTION later(text) RETURNS text RETURN $1")
    assert store._engine.execute(call) == [("é",)]


def test_an_error_at_commit_fails_the_call(store: Store, pg_url: str) -> None:
    with psycopg.connect(pg_url) as other:
        other.execute("CREATE TABLE once(n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    with pytest.raises(psycopg.errors.UniqueViolation):
        store._engine.execute(Call("INSERT INTO once VALUES ($1), ($1) RETURNING n", (1,), list))


def test_the_number_of_statements_is_limited(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "_MAX_PREPARED", 2)
    for n in range(4):
        assert store._engine.execute(Call(f"SELECT $1::int + {n}", (1,), list)) == [(n + 1,)]
    assert len(prepared(store)) == 2


def test_calls_work_after_the_application_has_deallocated_their_statements(store: Store) -> None:
    queue = store.queue("q")
    assert queue.enqueue(1) == 1
    with suppress(ZeroDivisionError), store.transaction() as tx:
        tx.connection.execute("SELECT 1", prepare=True)
        raise ZeroDivisionError  # psycopg follows the rollback with DEALLOCATE ALL
    assert queue.enqueue(2) == 2


@pytest.mark.parametrize("has_poll", [True, False])
def test_a_ping_delivers_notifications_and_detects_a_disconnect(
    pg_url: str, monkeypatch: pytest.MonkeyPatch, has_poll: bool
) -> None:
    with (
        closing(connections.connect(connections.parameters(pg_url))) as connection,
        psycopg.connect(pg_url, autocommit=True) as other,
    ):
        if not has_poll:
            monkeypatch.setattr(connections, "select", SimpleNamespace(select=select.select))
        received: list[str] = []
        connection.add_notify_handler(lambda notification: received.append(notification.payload))
        connection.execute("LISTEN news")
        assert not connections.has_pending_input(connection)
        other.execute("NOTIFY news, 'hello'")
        until(lambda: connections.has_pending_input(connection))
        connections.ping(connection, 60)
        assert received == ["hello"]
        other.execute("SELECT pg_terminate_backend(%s, 60000)", (connection.info.backend_pid,))
        with pytest.raises(psycopg.OperationalError):
            connections.ping(connection, 60)


@pytest.mark.parametrize("has_poll", [True, False])
def test_a_value_larger_than_the_socket_buffers_is_sent_and_received(
    store: Store, monkeypatch: pytest.MonkeyPatch, has_poll: bool
) -> None:
    if not has_poll:
        monkeypatch.setattr(connections, "select", SimpleNamespace(select=select.select))
    value = "0123456789" * 2_000_000
    [(echo,)] = store._engine.execute(Call("SELECT $1::text", (value,), list))
    is_equal = echo == value  # pytest would take minutes to explain a difference
    assert is_equal


def test_a_statement_runs_on_a_descriptor_above_1023(pg_url: str) -> None:
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    with ExitStack() as stack:
        resource.setrlimit(resource.RLIMIT_NOFILE, (max(limits[0], 2048), limits[1]))
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        while stack.enter_context(open(os.devnull)).fileno() < 1024:
            pass
        connection = connections.connect(connections.parameters(pg_url))
        stack.callback(connection.close)
        assert connection.fileno() > 1023
        assert connections.execute(connection, Call("SELECT $1::int", (1,), list)) == [(1,)]


@pytest.mark.parametrize("code", ["23505", "40001", "22ZZZ", "P0099", "ZZ001"])
def test_a_statement_raises_the_same_error_as_a_cursor(
    connection: connections.Connection, code: str
) -> None:
    connection.execute("""
        CREATE FUNCTION fail(code text) RETURNS void LANGUAGE plpgsql
        AS $$BEGIN RAISE '10 €' USING ERRCODE = code, HINT = 'hint', DETAIL = 'detail'; END$$""")
    call = Call("SELECT fail($1::text)", (code,), list)
    with pytest.raises(psycopg.Error) as of_cursor:
        postgres_rows(connection, call)
    with pytest.raises(psycopg.Error) as of_statement:
        connections.execute(connection, call)
    for error in (of_statement.value, pickle.loads(pickle.dumps(of_statement.value))):
        assert (type(error), str(error)) == (of_cursor.type, str(of_cursor.value))
        assert (error.sqlstate, error.diag.message_detail) == (code, "detail")
        assert server_message(error) == "10 €. hint"


def test_a_terminated_statement_raises_the_reason(connection: connections.Connection) -> None:
    call = Call("SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep($1::int)", (60,), list)
    with pytest.raises(psycopg.errors.AdminShutdown):
        connections.execute(connection, call)


def test_a_statement_delivers_notices_and_notifications(connection: connections.Connection) -> None:
    received: list[str | None] = []
    connection.add_notice_handler(lambda notice: received.append(notice.message_primary))
    connection.add_notify_handler(lambda notification: received.append(notification.payload))
    connection.execute("""
        LISTEN news;
        CREATE FUNCTION announce(text) RETURNS void LANGUAGE plpgsql
        AS $$BEGIN RAISE NOTICE 'notice'; PERFORM pg_notify('news', $1); END$$""")
    connections.execute(connection, Call("SELECT announce($1::text)", ("notification",), list))
    assert received == ["notice", "notification"]


@pytest.mark.parametrize("is_prepared", [True, False])
def test_the_response_timeout_applies_to_statements_and_cursors(
    connection: connections.Connection, pg_url: str, is_prepared: bool
) -> None:
    """For a cursor, this fails if psycopg stops calling `Connection.wait`."""
    connection.execute("SET lock_timeout = '60s'")
    connection.response_timeout_s = 0.01
    execute = connections.execute if is_prepared else postgres_rows
    with psycopg.connect(pg_url) as other:
        other.execute("SELECT pg_advisory_lock(1)")
        with pytest.raises(psycopg.OperationalError, match=r"^no response within 0\.01 s$"):
            execute(connection, Call("SELECT pg_advisory_lock($1::int)", (1,), list))


def test_the_transaction_guard_covers_a_cursor_that_the_application_constructs(
    store: Store,
) -> None:
    """This fails if psycopg stops calling `Connection.wait`."""
    with suppress(alkstore.TransactionAborted), store.transaction() as tx:
        tx.connection.execute("ROLLBACK")
        with pytest.raises(alkstore.TransactionAborted):
            psycopg.ClientCursor(tx.connection).execute("SELECT 1")


@pytest.mark.parametrize("can_cancel", [True, False])
def test_ctrl_c_cancels_a_statement_or_discards_its_connection(
    store: Store, pg_url: str, monkeypatch: pytest.MonkeyPatch, can_cancel: bool
) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise psycopg.OperationalError("the cancel request failed")

    if not can_cancel:
        monkeypatch.setattr(connections.Connection, "cancel_safe", refuse)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    backend = Call("SELECT pg_backend_pid()", (), list)
    [(pid,)] = store._engine.execute(backend)
    waiting = "SELECT 1 FROM pg_locks WHERE pid = %s AND NOT granted"
    with psycopg.connect(pg_url, autocommit=True) as other, ThreadPoolExecutor(1) as threads:

        def interrupt() -> None:
            until(lambda: other.execute(waiting, (pid,)).fetchall())
            signal.raise_signal(signal.SIGINT)  # in this thread, so it does not end the poll

        other.execute("SELECT pg_advisory_lock(1)")
        threads.submit(interrupt)
        with pytest.raises(KeyboardInterrupt):
            store._engine.execute(Call("SELECT pg_advisory_lock($1::int)", (1,), list))
        assert other.execute(waiting, (pid,)).fetchall() == ([] if can_cancel else [(1,)])
        assert (store._engine.execute(backend) == [(pid,)]) is can_cancel
