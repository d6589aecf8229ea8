"""[version] Calls that are in progress while the PostgreSQL schema is upgraded.

They wait for the job table's lock inside a function of the old version, and then resume in it.
"""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from alkstore.engines.installers import installer
from tests.harness import releases
from tests.python.helpers.waiting import until
from tests.python.sql.postgres.test_upgrade import WAITING, install_release, set_clock

# What there is before, by two clocks: the first calls a minute ago, the second now.
BEFORE = (
    """
    SELECT alkstore.enqueue_batch('due', '["due"]', delay_s => 30);
    SELECT alkstore.enqueue_batch('lapsed', '["lapsed"]', visibility_timeout_s => 30);
    SELECT alkstore.enqueue_batch(
      'spent', '[1, "next"]', visibility_timeout_s => 30, max_attempts => 1);
    SELECT alkstore.claim('lapsed', 'gone'), alkstore.claim('spent', 'gone');
    SELECT alkstore.enqueue('sweep', '1', expires_s => 30);
    SELECT alkstore.schedule('minutely', '@every 1m', 'fired', '1')
    """,
    """
    SELECT alkstore.enqueue_batch('ready', '["first", "second"]');
    SELECT alkstore.enqueue_batch('held', '[1, 2, 3, 4, 5, 6, 7, 8, 9]');
    SELECT alkstore.claim('held', 'worker', 9);
    SELECT alkstore.enqueue('last', '1', max_attempts => 1), alkstore.claim('last', 'worker');
    SELECT alkstore.outbox_enqueue('box', '"message"'), alkstore.enqueue('look', '1')
    """,
)  # fmt: skip
# The jobs of "held" are 8 to 16, that of "last" is 17.
CALLS = {
    "SELECT payload #>> '{}' FROM alkstore.claim('ready', 'w', 2)": ["first", "second"],
    "SELECT payload #>> '{}' FROM alkstore.claim('due', 'w')": ["due"],
    "SELECT payload #>> '{}' FROM alkstore.claim('lapsed', 'w')": ["lapsed"],
    "SELECT payload #>> '{}' FROM alkstore.claim('spent', 'w', 2)": ["next"],
    "SELECT payload #>> '{}' FROM alkstore.outbox_claim('box', 'w')": ["message"],
    "SELECT alkstore.enqueue('new', '1') > 19": [True],
    "SELECT alkstore.enqueue_batch('new', '[4, 5]') > 19": [True, True],
    "SELECT alkstore.outbox_enqueue('new', '1') > 19": [True],
    "SELECT alkstore.ack('held', 8, 1) AND alkstore.ack('held', 9, 1)": [True],
    "SELECT alkstore.ack_batch('held', '{10, 11}', '{1, 1}')": [2],
    "SELECT alkstore.retry('held', 12, 1, 'e', 0)": [True],
    "SELECT alkstore.retry('last', 17, 1, 'e')": [True],
    "SELECT alkstore.release('held', 13, 1)": [True],
    "SELECT alkstore.fail('held', 14, 1)": [True],
    "SELECT alkstore.heartbeat('held', 15, 1)": [True],
    "SELECT alkstore.cancel('held', 16)": [True],
    "SELECT expired FROM alkstore.sweep_expired('sweep')": [1],
    "SELECT alkstore.next_due('look') <= now()": [True],
    (FIRE := "SELECT name FROM alkstore.fire_schedules()"): ["minutely"],
}


@pytest.mark.parametrize("version", releases.releases())
@pytest.mark.parametrize("used", [False, True], ids=["new session", "used session"])
def test_they_are_answered_as_ever(empty_pg_url: str, version: str, used: bool) -> None:
    install_release(version, empty_pg_url)
    sessions = {call: psycopg.connect(empty_pg_url, autocommit=True) for call in CALLS}
    for call, session in sessions.items():
        if used or "retry" in call:  # the first retry of a session is the one call that can fail
            for _ in range(7):  # after the fifth time the plan is kept
                session.execute(call.encode(), prepare=True)
    with psycopg.connect(empty_pg_url, autocommit=True) as owner:
        owner.execute("TRUNCATE alkstore._job, alkstore._dead_job RESTART IDENTITY")
        for offset_s, calls in zip((-60, 0), BEFORE, strict=True):
            set_clock(owner, offset_s)
            owner.execute(calls.encode())
        with (
            ThreadPoolExecutor(len(CALLS)) as pool,
            psycopg.connect(empty_pg_url) as upgrade,
        ):
            upgrade.execute(installer("postgres").encode())
            answers = {
                call: pool.submit(
                    lambda s=session, c=call: s.execute(c.encode(), prepare=True).fetchall()
                )
                for call, session in sessions.items()
            }
            waiting = f"SELECT count(DISTINCT pid) {WAITING}"
            until(lambda: owner.execute(waiting).fetchall() == [(len(CALLS),)])
            upgrade.commit()
            told = {call: [row[0] for row in answer.result()] for call, answer in answers.items()}
        # That of 0.1.0 leaves it to the next call.
        told[FIRE] += [row[0] for row in owner.execute(FIRE.encode())]
    assert told == CALLS
    for session in sessions.values():
        session.close()


@pytest.mark.parametrize("version", ["0.4.1", "0.7.0"])
def test_calls_on_jobs_with_keys_resume_in_new_sessions(empty_pg_url: str, version: str) -> None:
    """The old functions go on to call private functions of the new version."""
    install_release(version, empty_pg_url)
    calls = {
        "SELECT alkstore.ack('held', 1, 1)": True,
        "SELECT alkstore.ack_batch('held', '{2}', '{1}')": 1,
        "SELECT alkstore.retry('held', 3, 1, 'e', 60)": True,
        "SELECT alkstore.release('held', 4, 1)": True,
        "SELECT alkstore.fail('held', 5, 1)": True,
        "SELECT alkstore.cancel('held', 6)": True,
        "SELECT alkstore.revive('held', 7)": True,
        "SELECT state FROM alkstore.get_job('ready', 9)": "pending",
        "SELECT job_id FROM alkstore.claim('ready', 'w', 2)": 8,
        "SELECT alkstore.enqueue('new', '1', unique_key => 'u', serial_key => 's')": 10,
    }

    def answer(call: str) -> list[object]:
        with psycopg.connect(empty_pg_url, autocommit=True) as session:
            return [value for (value,) in session.execute(call.encode())]

    with (
        ThreadPoolExecutor(len(calls)) as pool,
        psycopg.connect(empty_pg_url, autocommit=True) as owner,
        psycopg.connect(empty_pg_url) as upgrade,
    ):
        owner.execute("""
            SELECT alkstore.enqueue('held', '1', serial_key => n::text)
            FROM generate_series(1, 7) n;
            SELECT alkstore.claim('held', 'w', 7); SELECT alkstore.fail('held', 7, 1);
            SELECT alkstore.enqueue_batch('ready', '[8, 9]', serial_key => 's')""")
        upgrade.execute(installer("postgres").encode())
        answers = {call: pool.submit(answer, call) for call in calls}
        waiting = f"SELECT count(DISTINCT pid) {WAITING}"
        until(lambda: owner.execute(waiting).fetchall() == [(len(calls),)])
        upgrade.commit()
        assert {call: answers[call].result() for call in calls} == {
            call: [value] for call, value in calls.items()
        }


@pytest.mark.parametrize("version", releases.releases())
def test_a_statement_of_several_enqueues_is_whole_or_nothing(
    empty_pg_url: str, version: str
) -> None:
    """It looks for its function at each call, and before 0.3.0 that was another one."""
    install_release(version, empty_pg_url)
    several = "SELECT alkstore.enqueue('q', to_json(n)) FROM generate_series(1, 3) n"
    with (
        ThreadPoolExecutor(1) as pool,
        psycopg.connect(empty_pg_url) as upgrade,
        psycopg.connect(empty_pg_url, autocommit=True) as producer,
    ):
        upgrade.execute(installer("postgres").encode())
        answer = pool.submit(producer.execute, several.encode())
        with psycopg.connect(empty_pg_url, autocommit=True) as looking:
            until(lambda: looking.execute(f"SELECT 1 {WAITING}".encode()).fetchall() == [(1,)])
        upgrade.commit()
        if version < "0.3.0":
            lost = "cache lookup failed for function"
            with pytest.raises(psycopg.errors.InternalError_, match=lost):
                answer.result()
            assert producer.execute("SELECT * FROM alkstore.jobs").fetchall() == []
            answer = pool.submit(producer.execute, several.encode())
        assert len(answer.result().fetchall()) == 3
