"""Background connections run at READ COMMITTED behind PgBouncer, whatever the default level is."""

from collections import Counter
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import psycopg
import pytest
from psycopg import pq

import alkstore
from alkstore import AlkstoreError, JobHandle
from alkstore._calls import Call
from alkstore._engines.postgres import connections
from tests.harness import pgbouncer
from tests.harness.pgbouncer import PgBouncer
from tests.harness.server import Server
from tests.python.engines.backends import execute
from tests.python.helpers.consumers import StreamConsumerThread
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import is_gone, running

pytestmark = pytest.mark.skipif(pgbouncer.program() is None, reason="no pgbouncer")

LEVEL = Call("SELECT current_setting('transaction_isolation')", (), lambda rows: rows[0][0])


def set_default(url: str, level: str) -> None:
    """Change the default of the sessions that start from now on."""
    database = urlsplit(url).path[1:]
    execute(url, f"ALTER DATABASE {database} SET default_transaction_isolation = '{level}'")


@contextmanager
def pooled(url: str, level: str, mode: str = "transaction") -> Iterator[str]:
    """Set the database's default isolation level, and yield its URL behind a new PgBouncer."""
    set_default(url, level)
    server = urlsplit(url)
    with PgBouncer(server.port or 0, mode) as pooler:
        yield pooler.url(server.path[1:])


@pytest.mark.parametrize("mode", ["session", "transaction", "statement"])
@pytest.mark.parametrize("level", ["repeatable read", "serializable"])
def test_a_stream_consumer_receives_events(
    pg_url: str, level: str, mode: str, caplog: pytest.LogCaptureFixture
) -> None:
    with pooled(pg_url, level, mode) as url, alkstore.open(url) as store:
        stream = store.stream("orders")
        stream.publish(1)
        with StreamConsumerThread(stream, poll_s=0.05) as consumer:
            consumer.expect(1)
            stream.publish(2)
            consumer.expect(1, 2)
        assert caplog.messages == []  # the notifier may still be connected when PgBouncer stops


@pytest.mark.parametrize("mode", ["transaction", "statement"])
def test_only_background_calls_change_their_level(pg_url: str, mode: str) -> None:
    with pooled(pg_url, "serializable", mode) as url, alkstore.open(url) as store:
        with store._engine.session() as session:
            for _ in range(8):  # twice on each of the pooler's sessions
                with pytest.raises(psycopg.errors.DivisionByZero):
                    session.execute(Call("SELECT 1 / $1::int", (0,), list))
                assert session.execute(LEVEL) == "read committed"
        assert {store._engine.execute(LEVEL) for _ in range(8)} == {"serializable"}


def test_values_arrive_unchanged_and_meanwhile_is_called_once(pg_url: str) -> None:
    values = ("it's 100% \\ $2::text %s é", None, -5, True, ["a'", 'b"'], [])
    sql = "SELECT $1::text, $2::text, $3::bigint, $4::boolean, $5::text[], $6::bigint[], '%'"
    called = []
    with pooled(pg_url, "serializable") as url, alkstore.open(url) as store:
        with store._engine.session() as session:
            rows = session.execute(Call(sql, values, list, meanwhile=lambda: called.append(1)))
        assert (rows, called) == ([(*values, "%")], [1])


@pytest.mark.parametrize("level", ["read committed", "repeatable read"])
def test_a_call_takes_one_round_trip(pg_url: str, tmp_path: Path, level: str) -> None:
    with (
        pooled(pg_url, level) as url,
        closing(connections.connect_background(connections.parameters(url))) as connection,
        (tmp_path / "trace").open("w") as file,
    ):
        connection.pgconn.trace(file.fileno())
        connection.pgconn.set_trace_flags(pq.Trace.SUPPRESS_TIMESTAMPS)
        assert connections.execute(connection, Call("SELECT $1::int", (7,), list)) == [(7,)]
        connection.pgconn.untrace()
    trace = (tmp_path / "trace").read_text()
    assert trace.count("ReadyForQuery") == 1
    assert ("READ COMMITTED" in trace) == (level != "read committed")


def test_a_stream_consumer_continues_when_the_default_changes(pg_url: str) -> None:
    with pooled(pg_url, "read committed") as url, alkstore.open(url) as store:
        stream = store.stream("orders")
        stream.publish(1)
        with closing(stream.consume("c", poll_s=0.05)) as events:
            assert next(events).payload == 1
            with psycopg.connect(url, autocommit=True, prepare_threshold=None) as other:
                set_default(pg_url, "repeatable read")
                for _ in range(8):  # the pooler's existing sessions, in turn
                    other.execute("SET default_transaction_isolation = 'repeatable read'")
            stream.publish(2)
            assert next(events).payload == 2


def test_a_serialization_failure_reveals_a_changed_default(pg_url: str) -> None:
    conflict = """
        CREATE FUNCTION conflict() RETURNS int LANGUAGE plpgsql AS $$ BEGIN
          IF current_setting('transaction_isolation') <> 'read committed' THEN
            RAISE serialization_failure;
          END IF;
          RETURN 1;
        END $$"""
    change = "SELECT set_config('default_transaction_isolation', 'serializable', false)"
    execute(pg_url, conflict)
    called = []
    call = Call("SELECT conflict()", (), list, meanwhile=lambda: called.append(1))
    with pooled(pg_url, "read committed", "session") as url, alkstore.open(url) as store:
        with store._engine.session() as session:
            session.execute(Call(change, (), list))
            assert session.execute(LEVEL) == "serializable"
            assert (session.execute(call), called) == ([(1,)], [1])
            assert session.execute(LEVEL) == "read committed"
        store._engine.execute(Call(change, (), list))
        with pytest.raises(alkstore.Busy):  # the application's calls keep their level
            store._engine.execute(call)


@pytest.mark.parametrize("refusals", [1, 2])
def test_a_stream_consumer_raises_if_reading_is_refused_twice(pg_url: str, refusals: int) -> None:
    """The replaced function stands for a shard's isolation level, or a standby behind a proxy."""
    refuse = f"""
        CREATE SEQUENCE public.reads;
        CREATE OR REPLACE FUNCTION alkstore._settled_offset(stream text, after bigint)
        RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN
          IF mod(nextval('public.reads'), {refusals + 1}) <> 0 THEN
            RAISE feature_not_supported USING MESSAGE = 'only in READ COMMITTED';
          END IF;
          RETURN pg_sequence_last_value('alkstore._place_event_offset_seq');
        END $$"""
    with psycopg.connect(pg_url) as connection:
        connection.execute(refuse)
    with alkstore.open(pg_url) as store:
        store.stream("orders").publish_batch([1, 2])
        with closing(store.stream("orders").consume("c", batch=1)) as events:
            if refusals == 1:
                assert [next(events).payload for _ in range(2)] == [1, 2]
            else:
                with pytest.raises(AlkstoreError, match=r"stream 'orders'.*READ COMMITTED"):
                    next(events)


@pytest.mark.slow
def test_two_workers_cause_no_errors_in_the_server_log() -> None:
    runs: Counter[int] = Counter()

    def handle(job: JobHandle) -> None:
        runs[job.id] += 1

    with Server() as server:
        alkstore.install(server.url)
        with (
            pooled(server.url, "repeatable read") as url,
            alkstore.open(url) as first,
            alkstore.open(url) as second,
        ):
            queue = first.queue("q")
            options = {"concurrency": 2, "prefetch": 0, "poll_s": 0.05, "sweep_s": 0.05}
            with (
                running(first, {"q": handle}, **options),
                running(second, {"q": handle}, **options),
            ):
                jobs = queue.enqueue_batch(range(1000))
                until(lambda: len(runs) == len(jobs) and is_gone(queue, *jobs))
        log = server.log().splitlines()
    assert runs == Counter(jobs)
    assert [line for line in log if "ERROR:" in line or "WARNING:" in line] == []
