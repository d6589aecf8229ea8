"""[tenant-wake] The notifications that the channel of a prefix receives."""

from itertools import takewhile

import psycopg
import pytest

pytestmark = pytest.mark.slow

A, B = "q/tenant=a", "q/tenant=b"


@pytest.fixture
def listener(pg_url):
    with psycopg.connect(pg_url, autocommit=True) as connection:
        [(channel,)] = connection.execute("SELECT alkstore.wake_channel('q/tenant=')")
        connection.execute(f"LISTEN {channel}; LISTEN done")
        yield connection


@pytest.fixture
def payloads(pg_url, listener):
    """Run statements in another session, and return the payloads that they sent."""

    def payloads(sql):
        caller.execute(sql)
        caller.execute("NOTIFY done")
        return [n.payload for n in takewhile(lambda n: n.channel != "done", listener.notifies())]

    with psycopg.connect(pg_url, autocommit=True) as caller:
        yield payloads


def test_every_call_that_makes_a_job_ready_names_its_queue(payloads):
    calls = [
        (f"enqueue('{A}', '1')", [A]),
        (f"claim('{A}', 'w')", []),
        (f"retry('{A}', 1, 1, NULL, 0)", [A]),
        (f"claim('{A}', 'w')", []),
        (f"release('{A}', 1, 2, 60)", [A]),
        (f"set_payload('{A}', 1, '0')", [A]),
        (f"reschedule('{A}', 1, 0)", [A]),
        (f"claim('{A}', 'w')", []),
        (f"fail('{A}', 1, 3)", []),
        (f"revive('{A}', 1)", [A]),
        (f"enqueue('{A}', '2')", [A]),
        (f"enqueue_batch('{B}', '[3, 4]')", [B]),
        (f"add_children('{A}', 2, '{B}', '{{3}}')", []),
        (f"claim('{B}', 'w')", []),
        (f"ack('{B}', 3, 1)", [A]),  # the parent
        (f"set_limit('{B}', 1)", [B]),
        (f"claim('{B}', 'w')", []),
        (f"settle_batch('{B}', '{{4}}', '{{1}}')", [B]),  # a slot
        (f"set_limit('{B}')", [B]),
        (f"enqueue('{B}', '5', serial_key => 'k')", [B]),
        (f"cancel('{B}', 5)", [B]),  # a key
        ("set_dead_notice('q', 'q/tenant=__alkstore_notices')", []),
        ("enqueue('q', '6')", []),
        ("claim('q', 'w')", []),
        ("fail('q', 6, 1)", ["q/tenant=__alkstore_notices"]),
        (f"schedule('s', '@every 1d', '{A}', '1')", []),
        ("trigger_schedule('s')", [A]),
        (f"pause('{A}')", []),
        (f"resume('{A}')", [A]),
        ("pause('q')", []),
        ("resume('q')", [""]),
        ("set_limit('q/tenant=', 2)", [""]),
        ("enqueue('other/tenant=a', '1')", []),
    ]
    assert [(call, payloads(f"SELECT alkstore.{call}")) for call, _ in calls] == calls


def test_each_transaction_sends_at_most_100_names(payloads):
    sql = "SELECT alkstore.enqueue('q/tenant=' || n, '1') FROM generate_series(0, 149) n"
    for _ in range(2):
        assert payloads(sql) == [*(f"q/tenant={n}" for n in range(100)), ""]
    undone = f"BEGIN; SAVEPOINT s; {sql}; ROLLBACK TO s"
    assert payloads(f"{undone}; SELECT alkstore.enqueue('{A}', '1'); COMMIT") == [A]


def test_names_follow_requests_and_the_notify_setting(listener, payloads):
    enqueue = f"SELECT alkstore.enqueue('{A}', '1')"
    assert payloads(f"{enqueue}; {enqueue}") == [A]
    assert payloads(f"SET LOCAL alkstore.notify = off; {enqueue}") == []
    listener.execute("SELECT alkstore.mute('q/tenant='), alkstore.wake_channel('q')")
    assert payloads(enqueue) == []  # as with a worker that only lists tenants
    assert payloads(f"SET LOCAL alkstore.notify = always; {enqueue}") == [A]
    assert payloads(f"SELECT alkstore.set_notify_default('always'); {enqueue}") == [A]
    assert payloads(f"SET LOCAL alkstore.notify = on; {enqueue}") == []
