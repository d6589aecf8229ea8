"""Streams on PostgreSQL with concurrent transactions: readers neither miss events nor block.

tests/sql/isolation/stream.spec tests specific interleavings.
"""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

import psycopg
import pytest

import alkstore
from tests.harness.server import Server
from tests.python.helpers.roles import Roles
from tests.python.helpers.waiting import until
from tests.python.sql.publishers import STREAMS, Traffic

pytestmark = pytest.mark.slow

# Makes readers ignore the marks (advisory locks) of transactions that are still committing.
IGNORE_MARKS = """
    CREATE OR REPLACE FUNCTION alkstore._settled_offset(stream text, after bigint) RETURNS bigint
    LANGUAGE sql AS 'SELECT 9223372036854775807'"""


# With such a constraint in the database, a commit queues alkstore's trigger a second time.
DEFERRED = """
    CREATE TABLE account (id int PRIMARY KEY);
    INSERT INTO account VALUES (1);
    CREATE TABLE purchase (account int REFERENCES account DEFERRABLE INITIALLY DEFERRED)"""

# Pauses a reader when it checks the marks, while another session holds advisory lock 1.
STOP_AT_MARKS = """
    CREATE OR REPLACE FUNCTION alkstore._mark_key(stream text) RETURNS int LANGUAGE plpgsql AS $$
    BEGIN
      IF current_setting('test.stop', true) = 'on' THEN
        PERFORM pg_advisory_lock_shared(1), pg_advisory_unlock_shared(1);
      END IF;
      RETURN hashtext(stream);
    END $$"""


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    """A server that allows prepared transactions and keeps committed data after a crash."""
    settings = {"max_prepared_transactions": "20", "synchronous_commit": "on"}
    with Server(settings=settings) as server:
        yield server


@pytest.fixture
def url(server: Server) -> Iterator[str]:
    server.psql("CREATE DATABASE streams")
    alkstore.install(server.database_url("streams"))
    yield server.database_url("streams")
    server.psql("DROP DATABASE streams WITH (FORCE)")


def read(connection: psycopg.Connection, after: int = 0) -> list[Any]:
    rows = connection.execute("SELECT payload FROM alkstore.read_stream('s', after => %s)", [after])
    return [payload for (payload,) in rows]


def publish(connection: psycopg.Connection, payload: int, *after: str) -> None:
    connection.execute("SELECT alkstore.publish('s', %s)", [payload])
    for statement in after:
        connection.execute(statement.encode())


@pytest.mark.parametrize("tables", ["", DEFERRED], ids=["plain", "deferred constraints"])
def test_readers_get_every_committed_event_once_and_in_order(url: str, tables: str) -> None:
    """[stream-complete] [stream-order] Some transactions are slow, prepared, aborted or killed."""
    with psycopg.connect(url) as connection:
        connection.execute(tables.encode())
    traffic = Traffic(url, transactions=40)
    traffic.run()
    for stream in STREAMS:
        events = traffic.read[stream]
        assert len(events) == len(set(events))
        committed = {n: list_ for (n, name), list_ in traffic.committed.items() if name == stream}
        assert len(events) == sum(map(len, committed.values())) > 0
        for number, own in committed.items():
            assert [event for event in events if event.startswith(f"{number}.")] == own


def test_readers_lose_events_if_marks_are_ignored(url: str) -> None:
    """This shows that the previous test can fail."""
    with psycopg.connect(url) as connection:
        connection.execute(IGNORE_MARKS)

    def loses() -> set[str]:
        with psycopg.connect(url) as connection:
            connection.execute("TRUNCATE alkstore._event, alkstore._place")
        traffic = Traffic(url, transactions=10)
        traffic.run()
        return traffic.lost()

    assert until(loses)


def test_events_published_while_a_reader_checks_the_marks_are_read_later(pg_url: str) -> None:
    """[stream-complete] The reader has already read the last offset by then."""
    with (
        psycopg.connect(pg_url, autocommit=True) as slow,
        psycopg.connect(pg_url, autocommit=True) as other,
        psycopg.connect(pg_url, autocommit=True, options="-c test.stop=on") as reader,
        ThreadPoolExecutor(1) as pool,
    ):
        other.execute(STOP_AT_MARKS)
        publish(other, 0)
        # The second lock looks like a mark of another stream.
        other.execute("SELECT pg_advisory_lock(1), pg_advisory_lock(1, 1)")
        reading = pool.submit(read, reader)
        waits = "SELECT count(*) FROM pg_locks WHERE pid = %s AND NOT granted"
        until(lambda: other.execute(waits, [reader.info.backend_pid]).fetchall() == [(1,)])
        slow.execute("BEGIN")
        publish(slow, 1, "SET CONSTRAINTS ALL IMMEDIATE")
        publish(other, 2, "SELECT pg_advisory_unlock(1)")
        assert reading.result() == [0]
        slow.execute("COMMIT")
        assert read(other) == [0, 1, 2]


@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK"])
def test_a_prepared_transaction_blocks_readers_until_it_ends_even_after_a_crash(
    server: Server, url: str, end: str
) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute("BEGIN")
        publish(connection, 1, "PREPARE TRANSACTION 'x'")
        publish(connection, 2)
        assert read(connection) == []
    server.stop("immediate")
    server.start()
    with psycopg.connect(url, autocommit=True) as connection:
        publish(connection, 3)
        assert read(connection) == []
        connection.execute(f"{end} PREPARED 'x'".encode())
        assert read(connection) == ([1, 2, 3] if end == "COMMIT" else [2, 3])


@pytest.mark.parametrize("end", [["COMMIT"], ["PREPARE TRANSACTION 'x'", "COMMIT PREPARED 'x'"]])
def test_a_commit_that_waits_for_a_foreign_key_does_not_block_readers(
    url: str, end: list[str]
) -> None:
    """[stream-complete] [stream-order]"""
    with (
        ThreadPoolExecutor(1) as pool,
        psycopg.connect(url, autocommit=True) as shop,
        psycopg.connect(url, autocommit=True) as other,
        psycopg.connect(url) as report,
    ):
        other.execute(DEFERRED)
        report.execute("SELECT FROM account FOR UPDATE")
        shop.execute("BEGIN")
        publish(shop, 2, "INSERT INTO purchase VALUES (1)")
        publish(shop, 3)
        commit = pool.submit(lambda: [shop.execute(statement.encode()) for statement in end])
        waits = "SELECT 1 FROM pg_locks WHERE pid = %s AND NOT granted"
        until(lambda: other.execute(waits, [shop.info.backend_pid]).fetchall())
        publish(other, 1)
        assert read(other) == [1]
        report.rollback()
        commit.result()
        assert read(other) == [1, 2, 3]
        assert other.execute("SELECT count(*) FROM alkstore._event").fetchall() == [(3,)]


@pytest.mark.parametrize("drawn", [2**31 - 2, 2**31 - 1, 2**32 - 2, 2**62])
def test_marks_work_when_their_numbers_wrap_around(pg_url: str, drawn: int) -> None:
    """[stream-complete] A mark keeps 31 bits of its number."""
    with (
        psycopg.connect(pg_url, autocommit=True) as slow,
        psycopg.connect(pg_url, autocommit=True) as other,
    ):
        publish(other, 0)
        other.execute("SELECT setval('alkstore._place_event_offset_seq', %s)", [drawn])
        slow.execute("BEGIN")
        publish(slow, 1, "SET CONSTRAINTS ALL IMMEDIATE")
        publish(other, 2)
        assert read(other) == [0]
        slow.execute("COMMIT")
        assert read(other) == [0, 1, 2]


def test_advisory_locks_of_another_session_do_not_block_a_commit(pg_url: str) -> None:
    """[publish] [stream-complete] They look like marks, so they delay events, but none is lost."""
    with (
        psycopg.connect(pg_url, autocommit=True) as stranger,
        psycopg.connect(pg_url, autocommit=True) as other,
    ):
        stranger.execute("""
            SELECT pg_advisory_lock(alkstore._mark_key('s'), n) FROM generate_series(1, 50) n""")
        other.execute("SET lock_timeout = '1s'")
        publish(other, 1)
        assert read(other) == []
        stranger.execute("SELECT pg_advisory_unlock_all()")
        assert read(other) == [1]


@pytest.mark.parametrize("before", ["SELECT", "SET session_replication_role = replica"])
def test_an_event_gets_an_offset_even_in_replica_mode(pg_url: str, before: str) -> None:
    """[publish] Logical replication applies changes in this mode, which disables most triggers."""
    with psycopg.connect(pg_url, autocommit=True) as connection:
        connection.execute(before.encode())
        publish(connection, 1)
        assert read(connection) == [1]


def test_a_deferred_trigger_can_publish_during_the_commit(pg_url: str) -> None:
    """[publish]"""
    with psycopg.connect(pg_url, autocommit=True) as connection:
        connection.execute("""
            CREATE TABLE account (id int);
            CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS
            $$ BEGIN PERFORM alkstore.publish('s', NEW.id); RETURN NULL; END $$;
            CREATE CONSTRAINT TRIGGER tell AFTER INSERT ON account DEFERRABLE INITIALLY DEFERRED
            FOR EACH ROW EXECUTE FUNCTION tell()""")
        connection.execute("INSERT INTO account VALUES (1), (2)")
        assert read(connection) == [1, 2]


def test_a_producer_can_publish_with_only_its_grant(pg_url: str) -> None:
    """[privileges] The work at commit time also runs with the owner's privileges."""
    with closing(Roles(pg_url)) as roles:
        with psycopg.connect(roles.create("producer")) as producer:
            publish(producer, 1, "SET search_path = pg_temp")
        with psycopg.connect(roles.create("worker"), autocommit=True) as worker:
            assert read(worker) == [1]


def test_calls_that_change_nothing_consume_no_transaction_id(pg_url: str) -> None:
    """[stream-idle]"""
    with psycopg.connect(pg_url, autocommit=True) as connection:
        publish(connection, 1, "SELECT alkstore.subscribe('s', 'c')")
        with connection.transaction():
            for call in (
                "read_stream('s', 'c')",
                "last_offset('s')",
                "publish_batch('s', '[]')",
                "subscribe('s', 'c')",
                "save_offset('s', 'c', 0, 1)",
                "save_offset('s', 'none', 0)",
                "unsubscribe('s', 'none')",
                "trim_stream('s')",
            ):
                connection.execute(f"SELECT alkstore.{call}".encode())
                taken = "SELECT pg_current_xact_id_if_assigned()::text"
                assert (call, connection.execute(taken).fetchall()) == (call, [(None,)])


def test_streams_cannot_be_read_on_a_standby(server: Server, url: str) -> None:
    """[snapshot]"""
    with psycopg.connect(url) as connection:
        publish(connection, 1)
    server.stop()
    signal = server.data / "standby.signal"
    signal.touch()
    server.start()
    try:
        with psycopg.connect(url, autocommit=True) as connection:
            for call in ("read_stream('s', after => 0)", "last_offset('s')"):
                with pytest.raises(psycopg.errors.FeatureNotSupported):
                    connection.execute(f"SELECT alkstore.{call}".encode())
    finally:
        server.stop()
        signal.unlink()
        server.start()
