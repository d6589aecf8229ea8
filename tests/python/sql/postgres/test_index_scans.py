"""Claims on PostgreSQL do not repeatedly scan past finished, locked or expired jobs.

After an expensive index scan, a session remembers where it ended and starts there for one second.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from statistics import mean

import psycopg
import pytest

from alkstore._engines.installers import installer
from tests.python.helpers.postgres_costs import (
    CLAIM,
    CLAIMED,
    DELAYED,
    EXPIRED,
    NEXT_DUE,
    PREPARE,
    READY,
    Session,
)

pytestmark = pytest.mark.slow


@contextmanager
def old_snapshot(url: str) -> Iterator[None]:
    """Hold a snapshot open in another session."""
    with psycopg.connect(url) as connection:
        connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        connection.execute("SELECT 1")
        yield


# -- an old snapshot ------------------------------------------------------------------------------

# Enqueues, claims and acks jobs one at a time, in separate transactions, at 200 jobs per second.
DO_JOBS = """
    DO $$
    DECLARE
      job alkstore.claimed_job;
    BEGIN
      FOR n IN 1..{count} LOOP
        PERFORM alkstore.enqueue('q', '1');
        COMMIT;
        SELECT * INTO job FROM alkstore.claim('q', 'w');
        COMMIT;
        PERFORM alkstore.ack('q', job.job_id, job.attempt);
        IF n % 200 = 0 THEN
          PERFORM set_config('test.now', (current_setting('test.now')::bigint + 1)::text, false);
        END IF;
        COMMIT;
      END LOOP;
    END $$"""


def per_claim(session: Session, seconds: int) -> float:
    """Pages per claim, when 200 are made in each second of the clock."""
    costs = []
    for _ in range(seconds):
        session.advance(1)
        costs += session.costs(CLAIM, 200)
    return mean(costs)


@pytest.mark.parametrize(("queues", "finished"), [(2, 10_000), (20, 2_000)])
def test_queues_that_take_turns_keep_their_own_marks(
    session: Session, queues: int, finished: int
) -> None:
    names = [f"q/tenant={n}" for n in range(queues)]
    work = (
        "SELECT alkstore.ack_batch('{0}', array_agg(job_id)) FROM alkstore.claim('{0}', 'w', {1})"
    )
    with old_snapshot(session.url):
        for name in names:
            session.run(f"SELECT alkstore.enqueue_batch('{name}', '{list(range(-finished, 50))}')")
            session.run(work.format(name, finished))
        session.advance(1)
        assert [claim(session, queue=name) for name in names] == [[0]] * queues
        in_turn = mean(session.pages(work.format(name, 1)) for name in names * 10)
        assert [claim(session, queue=name) for name in names] == [[11]] * queues
        assert in_turn <= 1.5 * session.cost(work.format(names[0], 1))


def test_marks_are_replaced_and_their_number_is_bounded(session: Session) -> None:
    session.store(READY, 2)
    mark = "SELECT alkstore._set_mark(n::text, alkstore._now(), {}) FROM generate_series(1, {}) n"
    read = """
        SELECT (alkstore._find_mark(current_setting('alkstore._claim_mark'), queue))[5]
        FROM unnest('{1, 2, 300, 1000}'::text[]) queue"""
    session.run(mark.format(1, 1000))
    session.run(mark.format(2, 2))
    assert session.run(read) == [(2,), (2,), (1,), (None,)]
    session.advance(1)
    session.run(mark.format(1, 1))
    assert session.run(read) == [(1,), (None,), (None,), (None,)]


def cost_after_5_000_jobs(url: str) -> float:
    with Session(url) as session:
        session.empty()
        session.run(DO_JOBS.format(count=5_000))
        session.now += 100
        session.store(READY, 1_000)
        return per_claim(session, 2)


def test_an_old_snapshot_does_not_make_claims_expensive(session: Session) -> None:
    free = cost_after_5_000_jobs(session.url)
    with old_snapshot(session.url):
        held = cost_after_5_000_jobs(session.url)
    assert held <= 2 * free
    session.run("VACUUM alkstore._job")  # without the snapshot, the cost returns to normal
    session.now += 200
    per_claim(session, 1)
    session.advance(1)
    assert session.pages(CLAIM) <= 2 * free


@pytest.mark.parametrize(
    ("limit", "queue", "claimed"),
    [
        ("set_limit('q', 99)", "q", "q"),
        ("set_limit('q/tenant=', 99)", "q/tenant=a", "q/tenant=a"),
        ("set_shared_limit('q', 99)", "q/tenant=a", "q"),
    ],
)
def test_old_versions_of_a_limit_are_not_read(
    session: Session, limit: str, queue: str, claimed: str
) -> None:
    work = "SELECT alkstore.ack(queue, job_id, attempt) FROM alkstore.{}"
    calls = [
        work.format(f"claim('{queue}', 'w', 2)"),
        work.format(f"claim_next('{claimed}', 'w', 2, capacity => 1)"),
        f"SELECT alkstore.next_due('{queue}')",
    ]
    session.run(f"SELECT alkstore.{limit}")
    session.run(f"SELECT alkstore.enqueue_batch('{queue}', '{list(range(100))}')")
    free = [session.cost(call) for call in calls]
    with old_snapshot(session.url):
        session.run("""
            DO $$
            DECLARE
              place tid := (SELECT ctid FROM alkstore._queue_limit WHERE held <> '{}');
            BEGIN
              SET LOCAL enable_seqscan = off;
              FOR n IN 1..5000 LOOP
                UPDATE alkstore._queue_limit SET held = held WHERE ctid = place
                RETURNING ctid INTO place;
              END LOOP;
            END $$""")
        added = [session.cost(call) - pages for call, pages in zip(calls, free, strict=True)]
    assert max(added) < 30, added


def clutter(session: Session, kind: dict[str, str]) -> None:
    """Add and delete 20,000 jobs, whose index entries an old snapshot keeps."""
    session.store(kind, 20_000)
    session.run("DELETE FROM alkstore._job")


def test_an_old_snapshot_of_expired_leases_does_not_make_claims_expensive(
    session: Session,
) -> None:
    session.store(READY, 1_000)
    free = per_claim(session, 2)
    session.empty()
    with old_snapshot(session.url):
        clutter(session, CLAIMED)
        session.advance(302)
        session.store(READY, 1_000)
        assert per_claim(session, 2) <= 2 * free


def test_an_old_snapshot_does_not_make_claims_of_delayed_jobs_expensive(
    session: Session,
) -> None:
    def delayed_claims() -> float:
        costs = []
        for _ in range(2):
            session.store(
                READY,
                100,
                run_at="now + interval '1 s'",
                ready="false",
                due_at="now + interval '1 s'",
            )
            session.advance(1)
            costs += session.costs(CLAIM, 100)
        return mean(costs)

    delayed_claims()
    free = delayed_claims()
    session.empty()
    with old_snapshot(session.url):
        clutter(session, CLAIMED)
        session.advance(302)
        assert delayed_claims() <= 2 * free


def test_a_locked_due_job_does_not_make_claims_expensive(session: Session) -> None:
    session.store(DELAYED, 1, due_at="now", run_at="now")
    with old_snapshot(session.url), psycopg.connect(session.url) as holder:
        holder.execute("SELECT FROM alkstore._job FOR UPDATE")
        session.store(READY, 1_000)
        free = per_claim(session, 2)
        session.store(READY, 20_000, priority="1")
        session.run("DELETE FROM alkstore._job WHERE priority = 1")
        assert per_claim(session, 2) <= 2 * free


# -- unclaimable jobs at the head of the queue -----------------------------------------------------


@pytest.mark.parametrize("ready", [True, False], ids=["ready", "due"])
def test_expired_jobs_make_only_the_first_claims_expensive(session: Session, ready: bool) -> None:
    expired = "SELECT * FROM alkstore.jobs WHERE condition = 'expired' ORDER BY job_id"
    session.store(READY, 1_000)
    free = per_claim(session, 2)
    session.empty()
    session.store(EXPIRED | {"run_at": "now - interval '1 h'", "ready": str(ready)}, 100_000)
    session.store(READY, 2_000)
    before = session.run(expired)
    for _ in range(10):  # each moves 10,000
        assert session.run(CLAIM) != []
        session.advance(1)
    assert per_claim(session, 5) <= 2 * free
    assert session.run(expired) == before
    assert session.run("SELECT expired FROM alkstore.sweep_expired('q')") == [(100_000,)]


def test_a_claim_updates_a_bounded_number_of_expired_or_due_jobs(session: Session) -> None:
    """Otherwise a claim that times out would leave all its work to the next, which would too."""
    session.store(EXPIRED, 15_000)
    session.run(CLAIM)
    assert session.run("SELECT count(*) FROM alkstore._job WHERE ready IS NULL") == [(10_000,)]
    session.empty()
    session.store(DELAYED, 15_000, run_at="now", due_at="now")
    assert len(session.run(CLAIM)) == 1
    assert session.run("SELECT count(*) FROM alkstore._job WHERE ready") == [(9_999,)]


def test_expired_jobs_that_a_claim_set_aside_stay_expired_if_the_clock_goes_back(
    session: Session,
) -> None:
    session.store(EXPIRED, 10_000)
    assert session.run(CLAIM) == []
    session.advance(-2)
    assert session.run(CLAIM) == []
    assert session.run(NEXT_DUE) == [(None,)]
    assert session.run("SELECT ready, expired FROM alkstore.queue_stats") == [(0, 10_000)]


def test_locked_jobs_make_only_one_claim_per_second_expensive(session: Session) -> None:
    session.store(READY, 1_000)
    free = session.cost(CLAIM)
    session.store(READY, 100_000, priority="9")
    with psycopg.connect(session.url) as holder:
        holder.execute("SELECT FROM alkstore._job WHERE priority = 9 FOR UPDATE")
        session.costs(CLAIM, 2)  # warms up the plan cache
        session.advance(1)
        _, *others = session.costs(CLAIM, 11)
        assert max(others) <= 2 * free


# -- the claim mark: which jobs a session may skip -------------------------------------------------


@pytest.fixture
def marked(session: Session) -> Session:
    """A session with a claim mark behind 10,000 expired jobs. It has claimed job 1 of 5."""
    session.store(EXPIRED, 10_000, priority="9")
    session.run("SELECT alkstore.enqueue_batch('q', '[1, 2, 3, 4, 5]')")
    assert claim(session) == [1]
    assert session.run("SELECT current_setting('alkstore._claim_mark')") != [("",)]
    return session


def claim(session: Session, n: int = 1, queue: str = "q") -> list[int]:
    return [
        payload
        for (payload,) in session.run(f"SELECT payload FROM alkstore.claim('{queue}', 'w', {n})")
    ]


def enqueue(session: Session, payload: int, options: str, queue: str = "q") -> None:
    session.run(f"SELECT alkstore.enqueue('{queue}', '{payload}', {options})")


@contextmanager
def slow_scan(session: Session) -> Iterator[None]:
    """Begin the next second as soon as the block has read from the ready index."""
    entries = "pg_stat_get_xact_tuples_returned('alkstore._job_ready'::regclass)"
    with session.connection.transaction():
        [(before,)] = session.run(f"SELECT {entries}")
        session.run(f"""
            CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz LANGUAGE sql VOLATILE
            AS $$ SELECT to_timestamp({session.now} + ({entries} > {before})::int) $$""")
        yield
        session.run(PREPARE)
    session.advance(1)


def test_a_scan_that_outlasts_its_second_shortens_the_next_claims(session: Session) -> None:
    """[claim-order] A job that became due during the scan is claimed when no other is left."""
    with old_snapshot(session.url):
        clutter(session, READY)
        session.store(READY, 12)
        enqueue(session, 2, "delay_s => 1")
        with slow_scan(session):
            assert claim(session) == [1]
        session.run("SELECT alkstore.enqueue('other', '1'), alkstore.claim('other', 'w')")  # plans
        assert max(session.costs(CLAIM, 11)) < 200
        assert claim(session) == [2]


def test_a_slow_scan_from_the_mark_does_not_renew_it(marked: Session) -> None:
    """[claim-order] Otherwise a job before the mark could be skipped forever."""
    with old_snapshot(marked.url):
        clutter(marked, READY)
        marked.store(READY, 2)
        enqueue(marked, 9, "priority => 9")
        with slow_scan(marked):
            assert claim(marked) == [1]
        assert claim(marked) == [9]


def test_a_claim_from_the_mark_is_cheap(marked: Session) -> None:
    marked.store(READY, 100)
    assert marked.cost(CLAIM) < 30


def test_a_job_enqueued_ahead_of_the_mark_is_claimed_a_second_later(marked: Session) -> None:
    enqueue(marked, 99, "priority => 1")
    assert claim(marked) == [2]
    marked.advance(1)
    assert claim(marked, 2) == [99, 3]


def test_a_claim_scans_from_the_start_before_it_returns_nothing(marked: Session) -> None:
    assert claim(marked, 9) == [2, 3, 4, 5]
    enqueue(marked, 99, "priority => 1")
    assert claim(marked, 9) == [99]
    assert claim(marked, 9) == []


def test_jobs_behind_the_mark_are_claimed_in_order(marked: Session) -> None:
    enqueue(marked, 98, "run_at => to_timestamp(0), priority => -1")
    enqueue(marked, 99, "priority => -1")
    assert [claim(marked) for _ in range(6)] == [[2], [3], [4], [5], [98], [99]]


def test_the_mark_does_not_affect_another_queue(marked: Session) -> None:
    enqueue(marked, 98, "priority => -1", queue="other")
    enqueue(marked, 99, "priority => 1", queue="other")
    assert [claim(marked, queue="other") for _ in range(2)] == [[99], [98]]
    # A session has only one mark. If the other queue replaced it, the normal order applies.
    enqueue(marked, 97, "priority => 1")
    assert claim(marked, 9) in ([2, 3, 4, 5], [97, 2, 3, 4, 5])


def test_the_mark_does_not_affect_another_schema(marked: Session) -> None:
    marked.run("SET alkstore.schema = 'twin'")
    marked.run(installer("postgres"))
    marked.run(
        "CREATE OR REPLACE FUNCTION twin._now() RETURNS timestamptz LANGUAGE sql VOLATILE "
        "AS 'SELECT alkstore._now()'"
    )
    marked.run(
        "SELECT twin.enqueue('q', '98', priority => -1), twin.enqueue('q', '99', priority => 9)"
    )
    assert marked.run("SELECT payload FROM twin.claim('q', 'w')") == [(99,)]


def test_the_mark_is_rolled_back_with_its_transaction(marked: Session) -> None:
    marked.advance(1)
    marked.run("BEGIN")
    assert claim(marked, 2) == [2, 3]
    marked.run("ROLLBACK")
    assert claim(marked) == [2]
    marked.run("BEGIN; SAVEPOINT here")
    assert claim(marked, 2) == [3, 4]
    marked.run("ROLLBACK TO here")
    assert claim(marked, 2) == [3, 4]
    marked.run("COMMIT")
    assert claim(marked, 2) == [5]


def test_a_job_released_ahead_of_the_mark_is_not_lost(marked: Session) -> None:
    (((job_id,),),) = [
        marked.run("SELECT min(job_id) FROM alkstore.jobs WHERE state = 'processing'")
    ]
    assert marked.run(f"SELECT alkstore.release('q', {job_id}, 1)") == [(True,)]
    assert claim(marked) == [2]
    marked.advance(1)
    assert claim(marked, 9) == [1, 3, 4, 5]


def test_due_jobs_keep_their_claim_order_despite_a_mark(marked: Session) -> None:
    for payload, priority in ((96, 3), (97, 2), (98, -1), (99, -2)):
        enqueue(marked, payload, f"delay_s => 1, priority => {priority}")
    marked.advance(1)
    marked.run("SELECT alkstore.enqueue('q', '6', priority => -1)")
    assert [claim(marked) for _ in range(9)] == [[96], [97], [2], [3], [4], [5], [98], [6], [99]]
