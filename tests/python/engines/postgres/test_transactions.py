"""Calls in the caller's transaction on PostgreSQL."""

from typing import Any

import psycopg
import pytest
from psycopg.rows import dict_row

import alkstore
from alkstore import (
    InvalidOption,
    InvalidPayload,
)


def test_a_rejected_call_aborts_the_transaction_unless_it_has_a_savepoint(pg_url: str) -> None:
    with alkstore.open(pg_url) as store:
        queue = store.queue("q")
        with psycopg.connect(pg_url) as own:
            with pytest.raises(InvalidOption), own.transaction():
                queue.enqueue(1, delay_s=-1, tx=own)
            good = queue.enqueue(2, tx=own)
        [handle] = queue.claim_batch("w", 9)
        assert handle.id == good
        with psycopg.connect(pg_url) as own:
            with pytest.raises(InvalidPayload):
                queue.enqueue_batch([1, alkstore.RawJson("{")], tx=own)
            with pytest.raises(psycopg.errors.InFailedSqlTransaction):
                queue.enqueue(3, tx=own)
        assert queue.claim_one("w") is None


@pytest.mark.parametrize("cursor", [psycopg.Cursor, psycopg.ClientCursor, psycopg.RawCursor])
def test_calls_ignore_custom_row_and_cursor_factories(pg_url: str, cursor: Any) -> None:
    connection = psycopg.connect(pg_url, row_factory=dict_row, cursor_factory=cursor)
    with alkstore.open(pg_url) as store, connection as own:
        queue = store.queue("q")
        assert queue.enqueue("é", tx=own) == 1
        handle = queue.claim_one("w", tx=own)
        assert handle is not None
        assert handle.payload == "é"
        job = queue.get_job(1, tx=own)
        assert job is not None
        assert job.state == "processing"
        assert handle.ack(tx=own)


def test_a_commit_on_a_lost_connection_raises_unavailable(pg_url: str) -> None:
    with (
        alkstore.open(pg_url) as store,
        psycopg.connect(pg_url) as other,
        pytest.raises(alkstore.Unavailable),
        store.transaction() as tx,
    ):
        other.execute("SELECT pg_terminate_backend(%s, 60000)", [tx.connection.info.backend_pid])
