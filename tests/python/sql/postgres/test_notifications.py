"""[wake] The notifications that a listening PostgreSQL session receives for each call."""

from collections.abc import Iterator
from contextlib import closing

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

import alkstore
from tests.harness.server import Server
from tests.python.helpers.clock import Clock
from tests.python.helpers.notifications import CALLS, BareListener, Listener, enqueue, told_by_calls
from tests.python.helpers.postgres_costs import Session
from tests.python.helpers.roles import Roles
from tests.python.helpers.sample_calls import BEFORE, OUTBOX, SAMPLES, STREAM
from tests.python.helpers.schedules import FORBID

pytestmark = pytest.mark.slow


@pytest.fixture
def listener(pg_url: str) -> Iterator[Listener]:
    listener = Listener(pg_url, "q", "p", "o", "__alkstore_outbox_o", "__alkstore_stream_s")
    yield listener
    listener.close()


@pytest.fixture
def caller(pg_url: str) -> Iterator[psycopg.Connection]:
    with psycopg.connect(pg_url, autocommit=True) as connection:
        yield connection


def count(caller: psycopg.Connection, state: str) -> int:
    rows = caller.execute("SELECT FROM alkstore.jobs WHERE state = %s", [state])
    return rows.rowcount


@pytest.mark.parametrize("mode", ["on", pytest.param("always", marks=pytest.mark.slow)])
def test_each_sample_call_wakes_only_its_queue(session: Session, mode: str) -> None:
    reset = """
        TRUNCATE alkstore._paused_queue, alkstore._queue_limit, alkstore._queue_setting,
          alkstore._schedule, alkstore._schedule_detail, alkstore._schedule_state,
          alkstore._planned_run, alkstore._status, alkstore._receipt"""
    session.run(f"SET alkstore.notify = '{mode}'")
    listen = BareListener if mode == "always" else Listener
    woken = {}
    with closing(listen(session.url, "q", "paused", OUTBOX, STREAM)) as listener:
        for name, sample in SAMPLES.items():
            session.run(f"{reset}; {BEFORE}")
            session.advance(2)
            listener.wakes()
            session.run(f"SELECT alkstore.{sample.calls[0]}")
            woken[name] = " ".join(listener.wakes())
    assert woken == {name: sample.wakes for name, sample in SAMPLES.items()}


def test_only_calls_that_make_work_available_send_a_wake_up(
    listener: Listener, caller: psycopg.Connection
) -> None:
    assert told_by_calls(listener, caller) == CALLS


def test_a_firing_wakes_each_queue_once(
    pg_url: str, listener: Listener, caller: psycopg.Connection
) -> None:
    clock = Clock(pg_url)
    for name, queue in (("a", "q"), ("b", "q"), ("c", "p")):
        caller.execute("SELECT alkstore.schedule(%s, '@every 1s', %s, '1')", [name, queue])
    clock.advance(3)
    with caller.transaction(force_rollback=True):
        assert caller.execute("SELECT alkstore.fire_schedules()").rowcount == 9
    assert listener.wakes() == []
    with caller.transaction():
        assert caller.execute("SELECT alkstore.fire_schedules()").rowcount == 9
        assert listener.wakes() == []
    assert sorted(listener.wakes()) == ["p", "q"]

    clock.advance(1)
    caller.execute("SET alkstore.notify = off")
    assert caller.execute("SELECT alkstore.fire_schedules()").rowcount == 3
    assert listener.wakes() == []


def test_a_schedule_that_cannot_fire_sends_no_wake_up(
    pg_url: str, listener: Listener, caller: psycopg.Connection
) -> None:
    clock = Clock(pg_url)
    caller.execute(FORBID["postgres"].encode())
    for queue, payload in (("q", "good"), ("p", "bad")):
        caller.execute(
            "SELECT alkstore.schedule(%s, '@every 1s', %s, %s)", [payload, queue, f'"{payload}"']
        )
    clock.advance(3)
    for wakes in (["q"], []):
        caller.execute("SELECT alkstore.fire_schedules()")
        assert listener.wakes() == wakes


def test_moving_jobs_to_the_dead_letter_queue_sends_no_wake_up(
    pg_url: str, listener: Listener, caller: psycopg.Connection
) -> None:
    clock = Clock(pg_url)
    caller.execute("SELECT alkstore.enqueue('q', '1', max_attempts => 1)")
    caller.execute("SELECT alkstore.claim('q', 'w')")
    caller.execute("SELECT alkstore.enqueue('q', '2', expires_s => 5)")
    assert listener.wakes() == ["q", "q"]
    clock.advance(301)
    caller.execute("SELECT alkstore.sweep_expired('q')")
    caller.execute("SELECT alkstore.claim('q', 'w')")
    assert count(caller, "dead") == 2
    assert listener.wakes() == []


@pytest.mark.parametrize("limit_first", [True, False])
def test_every_call_that_frees_a_slot_wakes_its_queue(
    pg_url: str, listener: Listener, caller: psycopg.Connection, limit_first: bool
) -> None:
    """[limit-wait] This includes claims that were made before the limit was set."""
    calls = [
        ("heartbeat('q', 1, 1)", []),
        ("ack('q', 1, 1)", ["q"]),
        ("ack('q', 1, 1)", []),
        ("ack_batch('q', '{2, 3}', '{1, 1}')", ["q"]),
        ("ack_batch('q', '{4, 1}')", ["q"]),
        ("retry('q', 5, 1)", ["q"]),  # no attempts left: dead
        ("fail('q', 6, 1)", ["q"]),
        ("cancel('q', 7)", ["q"]),
        ("release('q', 8, 1)", ["q"]),
        ("release('q', 9, 1, 60)", ["q"]),
        ("sweep_expired('q')", ["q"]),
        ("cancel('q', 11)", []),  # never claimed
    ]
    clock = Clock(pg_url)
    caller.execute("""
        SELECT alkstore.enqueue('q', '0', max_attempts => 1, expires_s => CASE n WHEN 10 THEN 5 END)
        FROM generate_series(1, 11) n""")
    setup = ["set_limit('q', 10)", "claim('q', 'w', 10)"]
    for call in setup if limit_first else reversed(setup):
        caller.execute(f"SELECT alkstore.{call}".encode())
    clock.advance(6)
    listener.wakes()
    assert told_by_calls(listener, caller, calls) == calls


def test_an_ack_sends_no_wake_up_if_the_queue_has_only_a_rate_limit(
    listener: Listener, caller: psycopg.Connection
) -> None:
    calls = [
        ("set_limit('q', rate => 5)", ["q"]),
        ("enqueue('q', '1')", ["q"]),
        ("claim('q', 'w')", []),
        ("ack('q', 1, 1)", []),
    ]
    assert told_by_calls(listener, caller, calls) == calls
    assert count(caller, "pending") == count(caller, "processing") == 0


def test_a_transaction_sends_one_wake_up_per_queue(
    listener: Listener, caller: psycopg.Connection
) -> None:
    with caller.transaction():
        for _ in range(3):
            enqueue(caller, "q")
            enqueue(caller, "p")
        caller.execute("SELECT alkstore.enqueue_batch('q', '[1, 2, 3, 4, 5]')")
        caller.execute("SELECT alkstore.claim('q', 'w', 2)")
        caller.execute("SELECT alkstore.retry('q', 1, 1, NULL), alkstore.release('q', 3, 1)")
        with caller.transaction():  # a savepoint
            enqueue(caller, "q")
            enqueue(caller, "p")
    assert sorted(listener.wakes()) == ["p", "q"]


def test_no_wake_up_is_sent_before_commit_or_after_rollback(
    listener: Listener, caller: psycopg.Connection
) -> None:
    with caller.transaction(force_rollback=True):
        enqueue(caller)
        assert listener.wakes() == []
    assert listener.wakes() == []
    assert count(caller, "pending") == 0

    with caller.transaction(), caller.transaction(force_rollback=True):  # a savepoint
        enqueue(caller)
    assert listener.wakes() == []
    assert count(caller, "pending") == 0

    with caller.transaction():
        enqueue(caller)
        assert listener.wakes() == []
    assert listener.wakes() == ["q"]
    assert count(caller, "pending") == 1


def test_a_refused_enqueue_sends_no_wake_up(listener: Listener, caller: psycopg.Connection) -> None:
    with pytest.raises(psycopg.Error) as refusal:
        caller.execute("SELECT alkstore.enqueue('q', '1', priority => 2147483648)")
    assert refusal.value.sqlstate == "AK003"
    assert listener.wakes() == []


# -- names -----------------------------------------------------------------------------------------


def test_wake_ups_work_for_any_valid_queue_name(pg_url: str, caller: psycopg.Connection) -> None:
    names = ["A", " ", "\t\n", "a/b", "q\"'%I$$;--", "ÜX-日本-😀", "x" * 64, "é" * 32, "x" * 255]
    listener = Listener(pg_url, *names)
    for name in names:
        enqueue(caller, name)
        assert listener.wakes() == [name]
    listener.close()


def test_wake_ups_work_for_outbox_names_of_any_length(
    pg_url: str, caller: psycopg.Connection
) -> None:
    names = ["o", "x" * 45, "x" * 46, "x" * 237]  # with the prefix 19, 63, 64 and 255 bytes
    queues = ["__alkstore_outbox_" + name for name in names]
    listener = Listener(pg_url, *queues)
    for name, queue in zip(names, queues, strict=True):
        caller.execute("SELECT alkstore.outbox_enqueue(%s, '1')", [name])
        assert listener.wakes() == [queue]
    listener.close()


def test_names_that_share_63_bytes_or_differ_in_case_have_separate_channels(
    pg_url: str, caller: psycopg.Connection
) -> None:
    names = ["x" * 63, "x" * 63 + "1", "x" * 63 + "2", "q", "Q"]
    listener = Listener(pg_url, *names)
    for name in names:
        enqueue(caller, name)
        assert listener.wakes() == [name]
    listener.close()


# -- alkstore.notify -------------------------------------------------------------------------------


def test_a_session_can_turn_wake_ups_off_and_on(
    listener: Listener, caller: psycopg.Connection
) -> None:
    caller.execute("SET alkstore.notify = off")
    assert told_by_calls(listener, caller) == [(call, []) for call, _ in CALLS]
    for off in ["OFF", "false", "no", "0"]:
        caller.execute("SELECT set_config('alkstore.notify', %s, false)", [off])
        enqueue(caller)
        assert listener.wakes() == []
    caller.execute("SET alkstore.notify = on")
    enqueue(caller)
    assert listener.wakes() == ["q"]
    caller.execute("SET alkstore.notify = off")
    caller.execute("RESET alkstore.notify")
    enqueue(caller)
    assert listener.wakes() == ["q"]


def test_a_transaction_can_turn_wake_ups_off(
    listener: Listener, caller: psycopg.Connection
) -> None:
    with caller.transaction():
        caller.execute("SET LOCAL alkstore.notify = off")
        enqueue(caller)
    assert listener.wakes() == []
    enqueue(caller)
    assert listener.wakes() == ["q"]
    with caller.transaction():
        caller.execute("SET LOCAL alkstore.notify = off")
        enqueue(caller, "q")
        caller.execute("SET LOCAL alkstore.notify = on")
        enqueue(caller, "p")
    assert listener.wakes() == ["p"]


def test_a_connection_option_can_turn_wake_ups_off(pg_url: str, listener: Listener) -> None:
    url = pg_url + "?options=-c%20alkstore.notify%3Doff"
    with psycopg.connect(url, autocommit=True) as connection:
        enqueue(connection)
    assert listener.wakes() == []


@pytest.mark.parametrize("whose", ["DATABASE {database}", "ROLE {role} IN DATABASE {database}"])
def test_a_database_and_a_role_can_turn_wake_ups_off(
    whose: str, pg_url: str, listener: Listener, caller: psycopg.Connection
) -> None:
    names = {"database": Identifier(caller.info.dbname), "role": Identifier(caller.info.user)}
    caller.execute(SQL(f"ALTER {whose} SET alkstore.notify = off").format(**names))
    with psycopg.connect(pg_url, autocommit=True) as new:
        enqueue(new)
    assert listener.wakes() == []
    enqueue(caller)  # this session keeps the settings that it connected with
    assert listener.wakes() == ["q"]


def test_wake_ups_can_be_turned_off_for_one_producer_role(
    pg_url: str, listener: Listener, caller: psycopg.Connection
) -> None:
    with closing(Roles(pg_url)) as roles:
        silent, loud = roles.create("producer"), roles.create("producer")
        with psycopg.connect(silent) as connection:
            role = Identifier(connection.info.user)
        caller.execute(SQL("ALTER ROLE {} SET alkstore.notify = off").format(role))
        for url, wakes in ((silent, []), (loud, ["q"])):
            with psycopg.connect(url, autocommit=True) as producer:
                enqueue(producer)
            assert listener.wakes() == wakes


def test_two_phase_commit_works_only_if_the_transaction_sends_no_wake_up() -> None:
    def enqueue_in_two_phases(caller: psycopg.Connection, *before: str) -> None:
        with caller.transaction():
            for statement in (*before, "SELECT alkstore.enqueue('q', '1')"):
                caller.execute(statement.encode())
            caller.execute("PREPARE TRANSACTION 'x'")
        caller.execute("COMMIT PREPARED 'x'")

    with Server(settings={"max_prepared_transactions": "1"}) as server:
        alkstore.install(server.url)
        with psycopg.connect(server.url, autocommit=True) as caller:
            enqueue_in_two_phases(caller)
            with closing(Listener(server.url, "q")) as listener:
                with pytest.raises(psycopg.errors.FeatureNotSupported):
                    enqueue_in_two_phases(caller)
                enqueue_in_two_phases(caller, "SET LOCAL alkstore.notify = off")
                assert listener.wakes() == []
            assert count(caller, "pending") == 2


def test_a_listener_for_all_tenants_does_not_prevent_two_phase_commit():
    with Server(settings={"max_prepared_transactions": "1"}) as server:
        alkstore.install(server.url)
        with (
            psycopg.connect(server.url, autocommit=True) as caller,
            closing(Listener(server.url, "q/tenant=")) as listener,
        ):
            caller.execute("BEGIN")
            caller.execute("SELECT alkstore.enqueue('q/tenant=a', '1')")
            caller.execute("SELECT alkstore.set_limit('q/tenant=', 1)")
            caller.execute("PREPARE TRANSACTION 'x'")
            caller.execute("COMMIT PREPARED 'x'")
            assert listener.wakes() == []
            assert caller.execute("SELECT queue FROM alkstore.jobs").fetchall() == [("q/tenant=a",)]
