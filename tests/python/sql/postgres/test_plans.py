"""The cost of calls on PostgreSQL does not depend on the number of jobs or on stale statistics."""

import pytest

from tests.python.helpers.postgres_costs import (
    CLAIM,
    CLAIMED,
    DELAYED,
    NEXT_DUE,
    READY,
    Session,
)

pytestmark = pytest.mark.slow

# -- stale statistics, too low and too high --------------------------------------------------------


def test_a_claim_costs_the_same_at_a_thousand_and_a_million_jobs(session: Session) -> None:
    session.run("ANALYZE alkstore._job")  # empty
    session.store(READY, 1_000)
    thousand = session.cost(CLAIM)
    session.store(READY, 1_000_000)
    believed_empty = session.cost(CLAIM)
    session.run("ANALYZE alkstore._job")
    known_full = session.cost(CLAIM)
    session.empty()  # the statistics still describe the full table
    session.store(READY, 1_000)
    believed_full = session.cost(CLAIM)
    # The larger indexes have one more level, which costs a page in each of the claim's descents.
    assert believed_empty <= thousand + 4
    assert known_full <= thousand + 4
    assert believed_full <= 1.2 * thousand


BY_ID = {
    "ack": "SELECT alkstore.ack('q', {id}, 1)",
    "ack_batch": "SELECT alkstore.ack_batch('q', ARRAY[{id}, {id} - 1], '{{1, 1}}')",
    "ack_batch without gaps": "SELECT alkstore.ack_batch('q', ARRAY[{id} - 1, {id}], '{{1, 1}}')",
    "ack_batch without attempts": "SELECT alkstore.ack_batch('q', ARRAY[{id}, {id} - 1])",
    "retry": "SELECT alkstore.retry('q', {id}, 1, 'error')",
    "retry, to the dead": "SELECT alkstore.retry('q', {id}, 3, 'error')",
    "release": "SELECT alkstore.release('q', {id}, 1)",
    "fail": "SELECT alkstore.fail('q', {id}, 1)",
    "heartbeat": "SELECT alkstore.heartbeat('q', {id}, 1)",
    "cancel": "SELECT alkstore.cancel('q', {id})",
    "get_job": "SELECT * FROM alkstore.get_job('q', {id})",
}
SCANS = """
    SELECT relation::regclass::text, pg_stat_get_xact_numscans(relation) FROM (
        SELECT i.indexrelid FROM pg_index i
        WHERE i.indrelid IN ('alkstore._job'::regclass, 'alkstore._dead_job'::regclass)
        UNION ALL VALUES ('alkstore._job'::regclass), ('alkstore._dead_job'::regclass)
    ) relations (relation)"""


@pytest.mark.parametrize("call", BY_ID)
def test_a_call_by_id_uses_the_primary_key_only(session: Session, call: str) -> None:
    spent = call.endswith("dead")

    def check() -> int:
        """Check what the call scans and return its page count. The call is rolled back."""
        (((last_id,),),) = [session.run("SELECT max(id) FROM alkstore._job")]
        sql = BY_ID[call].format(id=last_id)
        with session.connection.transaction(force_rollback=True):
            before = dict(session.run(SCANS))
            assert session.run(sql)[0][0] not in (False, 0)
            scans = dict(session.run(SCANS))
        used = {name for name in scans if scans[name] > before[name]}
        assert "alkstore._job_pkey" in used
        assert used <= {"alkstore._job_pkey", "alkstore._dead_job_pkey"}
        with session.connection.transaction(force_rollback=True):
            return session.pages(sql)

    claimed = CLAIMED | {"attempts": "3"} if spent else CLAIMED
    session.run("ANALYZE alkstore._job")  # empty
    session.store(claimed, 100)
    few = [check() for _ in range(7)][-1]
    session.store(claimed, 50_000)
    assert check() <= 2 * few  # the indexes are a level deeper
    session.run("ANALYZE alkstore._job")
    assert check() <= 2 * few
    session.empty()
    session.store(claimed, 100)
    assert check() <= 2 * few


def test_a_batch_of_consecutive_ids_scans_the_primary_key_once(session: Session) -> None:
    session.store(CLAIMED, 1_000)
    ids = "ARRAY(SELECT generate_series(501, 600))"
    with session.connection.transaction():
        before = dict(session.run(SCANS))["alkstore._job_pkey"]
        acked = session.run(f"SELECT alkstore.ack_batch('q', {ids}, array_fill(1, '{{100}}'))")
        assert (acked, dict(session.run(SCANS))["alkstore._job_pkey"] - before) == ([(100,)], 1)


def test_functions_with_generic_plans_disable_jit(session: Session) -> None:
    """A generic plan's estimated cost grows with the table, however few rows are requested."""
    compiled = """
        SELECT DISTINCT 'jit=off' <> ALL (proconfig) FROM pg_proc
        WHERE 'plan_cache_mode=force_generic_plan' = ANY (proconfig)"""
    assert session.run(compiled) == [(False,)]


# -- unrelated jobs in the table -------------------------------------------------------------------


@pytest.mark.parametrize("analyse", [False, True])
def test_delayed_jobs_of_higher_priority_do_not_slow_down_a_claim(
    session: Session, analyse: bool
) -> None:
    session.run("ANALYZE alkstore._job")
    session.store(READY, 1_000)
    alone = session.cost(CLAIM)
    session.store(DELAYED, 100_000, priority="9")
    if analyse:
        session.run("ANALYZE alkstore._job")
    assert session.cost(CLAIM) <= 2 * alone


@pytest.mark.parametrize("analyse", [False, True])
def test_an_empty_claim_is_cheap_among_delayed_and_claimed_jobs(
    session: Session, analyse: bool
) -> None:
    session.run("ANALYZE alkstore._job")
    session.store(DELAYED, 1)
    session.store(CLAIMED, 1)
    claim, due = session.cost(CLAIM), session.cost(NEXT_DUE)
    session.store(DELAYED, 100_000)
    session.store(CLAIMED, 100_000)
    if analyse:
        session.run("ANALYZE alkstore._job")
    assert session.run(CLAIM) == []
    assert session.cost(CLAIM) <= 2 * claim
    assert session.cost(NEXT_DUE) <= 2 * due


def test_next_due_is_cheap_before_the_table_is_analyzed(
    session: Session,
) -> None:
    session.store(DELAYED, 1)
    due = session.costs(NEXT_DUE, 2)[1]
    session.store(DELAYED, 2_000)
    assert session.costs(NEXT_DUE, 1)[0] <= 2 * due


@pytest.mark.parametrize("analyse", [False, True])
def test_claiming_a_due_job_is_cheap_among_delayed_and_claimed_jobs(
    session: Session, analyse: bool
) -> None:
    session.run("ANALYZE alkstore._job")
    session.store(DELAYED, 50, run_at="now", due_at="now")
    few = session.cost(CLAIM)
    session.store(DELAYED, 50_000)
    session.store(CLAIMED, 50_000)
    if analyse:
        session.run("ANALYZE alkstore._job")
    assert session.cost(CLAIM) <= 2 * few


def test_a_sweep_costs_little_when_nothing_has_expired(session: Session) -> None:
    sweep = "SELECT alkstore.sweep_expired('q')"
    session.run("ANALYZE alkstore._job")
    session.store(READY, 1, expires_at="now + interval '1 hour'")
    few = session.cost(sweep)
    session.store(READY, 100_000, expires_at="now + interval '1 hour'")
    assert session.cost(sweep) <= 2 * few
    session.run("ANALYZE alkstore._job")
    assert session.cost(sweep) <= 2 * few


def test_a_check_in_costs_the_same_after_a_day(session: Session) -> None:
    check_in = "SELECT alkstore.check_in('w', 'q1', 8, done => 1, took => '{1}')"
    session.run("ANALYZE alkstore._activity")  # empty
    few = session.cost(check_in)
    session.run("""
        INSERT INTO alkstore._activity (
          worker_id, minute, queue, workers, done, retried, failed, waited, took)
        SELECT '', alkstore._now() - make_interval(mins => m), 'q' || q, 1, 1, 0, 0, '{1}', '{1}'
        FROM generate_series(3, 1439) m, generate_series(1, 20) q""")
    assert session.cost(check_in) <= few + 5
    session.run("ANALYZE alkstore._activity")
    assert session.cost(check_in) <= few + 5


def test_a_check_in_costs_the_same_beside_thousands_of_workers(session: Session) -> None:
    """After one check-in has aggregated past minutes, the others skip those rows for a minute."""
    check_in = "SELECT alkstore.check_in('w', 'q1', 8, done => 1, took => '{1}')"
    few = session.cost(check_in)
    session.run("""
        INSERT INTO alkstore._activity (
          worker_id, minute, queue, workers, done, retried, failed, waited, took)
        SELECT CASE w WHEN 0 THEN '' ELSE 'w' || w END,
          date_trunc('minute', alkstore._now()) - make_interval(mins => m),
          'q', 1, 1, 0, 0, '{1}', '{1}'
        FROM generate_series(-3, 3) m, generate_series(0, 5000) w WHERE w = 0 OR m IN (0, 1)""")
    assert session.cost(check_in) <= few + 5


# -- streams --------------------------------------------------------------------------------------

# Inserts events and their offsets directly, and adds a consumer with 100 unread events.
FILL = """
    TRUNCATE alkstore._event, alkstore._place, alkstore._consumer RESTART IDENTITY;
    INSERT INTO alkstore._event (batch_id, position, published_at, stream, payload)
    SELECT n, 1, now(), 's', '1' FROM generate_series(1, {count}) n;
    INSERT INTO alkstore._place (stream, event_offset, batch_id, position)
    SELECT 's', n, n, 1 FROM generate_series(1, {count}) n;
    SELECT setval('alkstore._place_event_offset_seq', {count});
    SELECT alkstore.subscribe('s', 'c', {count} - 100)"""
STREAM_CALLS = {
    "read the last 100": "SELECT * FROM alkstore.read_stream('s', 'c')",
    "read the last one": "SELECT * FROM alkstore.read_stream('s', after => {count} - 1)",
    "read nothing": "SELECT * FROM alkstore.read_stream('s', after => {count})",
    "read the first": "SELECT * FROM alkstore.read_stream('s', after => 0, n => 1)",
    "last_offset": "SELECT alkstore.last_offset('s')",
    "save_offset": "SELECT alkstore.save_offset('s', 'c', {count} - 100)",
    "trim nothing": "SELECT alkstore.trim_stream('s', 0)",
    "trim the first": "SELECT alkstore.trim_stream('s', first_offset) FROM alkstore.streams",
    "streams": "SELECT * FROM alkstore.streams",
    "consumers": "SELECT * FROM alkstore.consumers",
}


def test_stream_calls_cost_about_the_same_on_short_and_long_streams(session: Session) -> None:
    """[stream-idle]"""

    def costs(count: int) -> dict[str, float]:
        return {name: session.cost(sql.format(count=count)) for name, sql in STREAM_CALLS.items()}

    analyse = "ANALYZE alkstore._event, alkstore._place"
    session.run(analyse)  # empty
    session.run(FILL.format(count=1_000))
    thousand = costs(1_000)
    session.run(FILL.format(count=1_000_000))
    believed_empty = costs(1_000_000)
    session.run(analyse)
    known_full = costs(1_000_000)
    session.run(FILL.format(count=1_000))
    believed_full = costs(1_000)
    for name, few in thousand.items():
        # The indexes are a level deeper, and each event needs its own index lookup.
        for case in (believed_empty, known_full, believed_full):
            assert (name, case[name]) <= (name, 1.4 * few + 5)
