"""The prepared statements and the ping of pooled connections."""

from __future__ import annotations

import select
from collections.abc import Iterator
from contextlib import closing, suppress
from types import SimpleNamespace

import psycopg
import pytest

import alkstore
from alkstore import Store
from alkstore.calls import Call
from alkstore.engines.postgres import connections
from tests.python.helpers.waiting import until


@pytest.fixture
def store(pg_url: str) -> Iterator[Store]:
    with alkstore.open(pg_url, pool_size=1) as store:
        yield store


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
