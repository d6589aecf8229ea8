"""[wake] The notifications that a listening PostgreSQL session receives for each call."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from contextlib import closing

import psycopg
import pytest
from psycopg.sql import SQL, Identifier

import alkstore
from tests.harness.server import Server
from tests.python.helpers.clock import Clock
from tests.python.helpers.roles import Roles
from tests.python.helpers.schedules import FORBID

END = "end_of_wakes"


class Listener:
    """A session that listens for the wake-up notifications of some queues."""

    def __init__(self, url: str, *queues: str) -> None:
        self._connection = psycopg.connect(url, autocommit=True)
        self._other = psycopg.connect(url, autocommit=True)
        self._queue_of = {self._channel(queue): queue for queue in queues}
        for channel in [*self._queue_of, END]:
            self._connection.execute(SQL("LISTEN {}").format(Identifier(channel)))

    def _channel(self, queue: str) -> str:
        ((channel,),) = self._connection.execute("SELECT alkstore.wake_channel(%s)", [queue])
        return str(channel)

    def wakes(self) -> list[str]:
        """Return the queues that were woken since the last call."""
        # Notifications arrive in commit order, so all earlier ones arrive before this marker.
        self._other.execute(SQL("NOTIFY {}").format(Identifier(END)))
        told = list(itertools.takewhile(lambda n: n.channel != END, self._connection.notifies()))
        assert {notify.payload for notify in told} <= {""}
        return [self._queue_of[notify.channel] for notify in told]

    def close(self) -> None:
        self._connection.close()
        self._other.close()


@pytest.fixture
def listener(pg_url: str) -> Iterator[Listener]:
    listener = Listener(pg_url, "q", "p", "o", "__alkstore_outbox_o", "__alkstore_stream_s")
    yield listener
    listener.close()


@pytest.fixture
def caller(pg_url: str) -> Iterator[psycopg.Connection]:
    with psycopg.connect(pg_url, autocommit=True) as connection:
        yield connection


def enqueue(caller: psycopg.Connection, queue: str = "q") -> None:
    caller.execute("SELECT alkstore.enqueue(%s, '1')", [queue])


def count(caller: psycopg.Connection, state: str) -> int:
    rows = caller.execute("SELECT FROM alkstore.jobs WHERE state = %s", [state])
    return rows.rowcount


CALLS = [
    ("enqueue('q', '1')", ["q"]),
    ("enqueue('q', '2', delay_s => 1000)", ["q"]),
    ("enqueue('q', '3', run_at => '2100-01-01')", ["q"]),
    ("enqueue_batch('q', '[4, 5, 6, 7]')", ["q"]),
    ("enqueue_batch('q', '[]')", []),
    ("enqueue('p', '8')", ["p"]),
    ("enqueue('q', '9', max_attempts => 1)", ["q"]),
    ("claim('q', 'w', 9)", []),
    ("claim('q', 'w')", []),
    ("heartbeat('q', 1, 1)", []),
    ("heartbeat('q', 1, 9)", []),
    ("retry('q', 1, 1, 'oops')", ["q"]),
    ("retry('q', 1, 1, 'oops')", []),
    ("retry('q', 4, 1, NULL, 1000)", ["q"]),
    ("retry('q', 9, 1, 'oops')", []),  # no attempts left: dead
    ("release('q', 5, 1)", ["q"]),
    ("release('q', 5, 1)", []),
    ("fail('q', 6, 1)", []),
    ("fail('q', 6, 1)", []),
    ("ack('q', 7, 1)", []),
    ("ack('q', 7, 1)", []),
    ("ack_batch('q', '{7}')", []),
    ("cancel('q', 5)", []),
    ("cancel('q', 5)", []),
    ("next_due('q')", []),
    ("get_job('q', 1)", []),
    ("wake_channel('q')", []),
    ("mute('q')", []),
    ("sweep_expired('q')", []),
    ("revive('q', 9)", ["q"]),
    ("revive('q', 9)", []),
    ("discard('q', 6)", []),
    ("pause('q')", []),
    ("resume('q')", ["q"]),
    ("resume('q')", []),
    ("set_limit('p', 1)", ["p"]),
    ("set_limit('p', 1)", []),
    ("claim('p', 'w')", []),
    ("release('p', 8, 1, 60)", ["p"]),
    ("release('p', 8, 1, 60)", []),
    ("set_limit('p')", ["p"]),
    ("outbox_enqueue('o', '10')", ["__alkstore_outbox_o"]),
    ("outbox_claim('o', 'w')", []),
    ("outbox_get_job('o', 10)", []),
    ("release('__alkstore_outbox_o', 10, 1)", ["__alkstore_outbox_o"]),
    ("outbox_claim('o', 'w')", []),
    ("retry('__alkstore_outbox_o', 10, 2, 'oops')", ["__alkstore_outbox_o"]),
    ("outbox_cancel('o', 10)", []),
    ("outbox_sweep_expired('o')", []),
    ("outbox_claim_with_capacity('o', 'w')", []),
    ("outbox_claim_with_key_prefetch('o', 'w')", []),
    ("enqueue('q', '11', priority => 9)", ["q"]),
    ("claim_with_capacity('q', 'w', instance => 'i', request => 1)", []),
    ("claim_with_key_prefetch('q', 'w', instance => 'i', request => 1)", []),
    ("find_claims('q', 'i', 1)", []),
    ("settle_batch('q', '{11}', '{1}', '{heartbeat}')", []),
    ("settle_batch('q', '{11}', '{1}', '{release}')", ["q"]),
    ("settle_batch('q', '{11}', '{1}', '{release}')", []),
    ("reschedule('q', 11, 0)", ["q"]),
    ("reschedule('q', 99, 0)", []),
    ("enqueue('p', '12', unique_key => 'u')", ["p"]),
    ("replace_job('p', 'u', '0')", ["p"]),
    ("replace_job('p', 'v', '0')", []),
    ("set_history('p', 60)", []),
    ("set_dead_notice('p', 'q')", []),
    ("claim('p', 'w')", []),
    ("set_progress('p', 12, 1, '1')", []),
    ("set_result('p', 12, 1, '1')", []),
    ("get_status('p', 12)", []),
    ("get_child_results('p', 12)", []),
    ("fail('p', 12, 1)", ["q"]),  # the notice
    ("get_history('p', 12)", []),
    ("is_notice('p', 12)", []),
    ("active_tenants('p')", []),
    ("enqueue('q', '14')", ["q"]),
    ("enqueue_batch('p', '[15, 16]')", ["p"]),
    ("add_children('q', 14, 'p', '{15}')", []),  # the parent is parked
    ("add_children('q', 14, 'p', '{16}')", ["q"]),  # a claim may have skipped it
    ("cancel('p', 15)", ["q"]),
    ("get_batch('q', 14)", []),
    ("get_parent('p', 16)", []),
    ("cancel_batch('q', 14, 0)", []),
    ("set_shared_limit('q', 1)", ["q"]),
    ("set_shared_limit('q', 1)", []),
    ("set_shared_limit('q')", ["q"]),
    ("erase_tenant('t')", []),
    ("purge_history('q', 0)", []),
    ("schedule('s', '@every 1d', 'q', '1')", []),
    ("fire_schedules()", []),  # it is not due
    ("set_schedule('s', 'yearly', 'q', '1', '{3000-01-01}')", []),
    ("extend_calendar('s', 'yearly', '{3001-01-01}')", []),
    ("trigger_schedule('s')", ["q"]),
    ("trigger_run('s', '2000-01-01')", ["q"]),
    ("pause_schedule('s')", []),
    ("resume_schedule('s')", []),
    ("unschedule('s')", []),
    ("trigger_schedule('s')", []),
    ("lead_schedules('w', 60)", []),
    ("resign_schedules('w')", []),
    ("acquire_lock('q', 'w', 60)", []),
    ("renew_lock('q', 'w', 60)", []),
    ("release_lock('q', 'w')", []),
    ("publish('s', '1')", ["__alkstore_stream_s"]),
    ("publish_batch('s', '[2, 3]')", ["__alkstore_stream_s"]),
    ("publish_batch('s', '[]')", []),
    ("subscribe('s', 'c')", []),
    ("read_stream('s', 'c')", []),
    ("last_offset('s')", []),
    ("save_offset('s', 'c', 2)", []),
    ("trim_stream('s')", []),
    ("unsubscribe('s', 'c')", []),
    ("notify('c', '1')", []),
    ("""check_in_tasks('q', '[{"task": "t", "done": 1}]')""", []),
    ("check_in('w', 'q', 1)", []),
    ("check_out('w')", []),
    ("payload_limit()", []),
    ("set_payload_limit(NULL)", []),
    ("notify_default()", []),
    ("set_notify_default(alkstore.notify_default())", []),
    ("version()", []),
]


def test_every_call_is_listed(caller: psycopg.Connection) -> None:
    rows = caller.execute("""
        SELECT proname FROM pg_proc
        WHERE pronamespace = 'alkstore'::regnamespace AND proname !~ '^(_|grant_|revoke_)'""")
    assert {call.partition("(")[0] for call, _ in CALLS} == {name for (name,) in rows.fetchall()}


def told_by_calls(
    listener: Listener, caller: psycopg.Connection, calls: list[tuple[str, list[str]]] = CALLS
) -> list[tuple[str, list[str]]]:
    told = []
    for call, _ in calls:
        caller.execute(f"SELECT alkstore.{call}".encode())
        told.append((call, listener.wakes()))
    return told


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
