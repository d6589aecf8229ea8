"""[backlog] The reads and writes of a claim on PostgreSQL do not grow with the backlog."""

import psycopg
import pytest

from tests.python.helpers.postgres_costs import CLAIM, CLAIMED, DELAYED, READY, STORE_KEYED, Session

pytestmark = pytest.mark.slow

DUE = DELAYED | {"run_at": "now", "due_at": "now"}
EXHAUSTED = CLAIMED | {"attempts": "3", "claim_expires_at": "now - interval '1 s'", "due_at": "now"}
WAITING = "SELECT waiting FROM alkstore.queue_stats"
MARK = "SELECT coalesce(current_setting('alkstore._claim_mark', true), '')"


def rows_read(session: Session, sql: str) -> int:
    """Count the rows of the job table that a statement fetches, and roll the statement back."""
    fetched = """
        SELECT sum(pg_stat_get_xact_tuples_fetched(indexrelid))::bigint FROM pg_index
        WHERE indrelid = 'alkstore._job'::regclass"""
    with session.connection.transaction(force_rollback=True):
        [(before,)] = session.run(fetched)
        session.run(sql)
        return session.run(fetched)[0][0] - before


@pytest.mark.parametrize(
    "kind",
    [DUE, DUE | {"expires_at": "now - interval '1 s'"}, EXHAUSTED],
    ids=["due", "expired", "exhausted"],
)
def test_a_claim_costs_the_same_however_many_jobs_are_due(session: Session, kind) -> None:
    costs = []
    for count in (15_000, 100_000):
        session.empty()
        session.store(kind, count)
        session.run("ANALYZE alkstore._job")
        costs.append((rows_read(session, CLAIM), session.pages(CLAIM)))
    (few_rows, few_pages), (many_rows, many_pages) = costs
    assert many_rows <= 1.1 * few_rows
    assert many_pages <= 1.5 * few_pages  # the indexes are a level deeper


def test_consumers_are_woken_while_a_backlog_is_promoted(session: Session) -> None:
    session.store(DUE, 10_000, expires_at="now - interval '1 s'")
    session.store(DUE, 1, due_at="now + interval '1 s'")
    session.advance(1)
    with psycopg.connect(session.url, autocommit=True) as listener:
        listener.execute("SELECT alkstore.wake_channel('q'); LISTEN q")
        assert session.run(CLAIM) == []
        assert [wake.channel for wake in listener.notifies(timeout=60, stop_after=1)] == ["q"]
    assert [job[0] for job in session.run(CLAIM)] == [10_001]


def test_a_claim_gets_jobs_while_an_uncommitted_claim_promotes_a_backlog(session: Session) -> None:
    session.store(DUE, 10_010)
    with Session(session.url) as holder, holder.connection.transaction():
        holder.run(CLAIM)
        assert len(session.run("SELECT * FROM alkstore.claim('q', 'w', 100)")) == 10


def test_the_limit_for_serial_keys_holds_for_all_keys_together(session: Session) -> None:
    session.run(STORE_KEYED.format(key="n % 25", ready="true", turn=1, count=50_000))
    heads = session.run("SELECT job_id FROM alkstore.claim('q', 'w', 50)")
    assert heads == [(job_id,) for job_id in range(1, 26)]
    assert 9_000 < session.run(WAITING)[0][0] <= 10_050


def test_a_claim_behind_a_serial_backlog_reads_a_bounded_part_of_it(session: Session) -> None:
    session.run(STORE_KEYED.format(key="'k'", ready="true", turn=1, count=130_000))
    session.store(READY, 1, priority="-1")
    session.run(CLAIM)
    assert rows_read(session, CLAIM) < 100_000 + 3 * 10_000
    assert [len(session.run(CLAIM)) for _ in range(3)] == [0, 0, 1]


def test_a_claim_looks_at_a_bounded_number_of_blocked_keys(session: Session) -> None:
    session.run(STORE_KEYED.format(key="n", ready="true", turn=1, count=700))
    session.run("SELECT alkstore.claim('q', 'w', 700)")
    session.run(STORE_KEYED.format(key="n", ready="true", turn=1, count=700))
    session.store(READY, 1, priority="-1")
    assert session.run(CLAIM) == []
    assert 400 < session.run(WAITING)[0][0] <= 500
    assert [job[0] for job in session.run(CLAIM)] == [1_401]


@pytest.mark.parametrize("n", [1, 100])
@pytest.mark.parametrize("due", [0, 1], ids=["main path", "slow path"])
def test_rows_that_other_claims_have_locked_set_no_mark(session: Session, n, due) -> None:
    """With a claim mark, the job of higher priority would be skipped for the rest of the second."""
    session.store(READY, 5_000)
    session.store(DUE, due, priority="-1")
    claim = f"SELECT priority FROM alkstore.claim('q', 'w', {n})"
    with psycopg.connect(session.url) as others:
        others.execute(f"SELECT FROM alkstore._job ORDER BY id LIMIT {31 * n} FOR NO KEY UPDATE")
        assert len(session.run(claim)) == n
        assert session.run(MARK) == [("",)]
        session.run("SELECT alkstore.enqueue('q', '1', priority => 9)")
        assert session.run(claim)[0] == (9,)


def test_the_sequence_check_does_not_scan_deleted_jobs(session: Session) -> None:
    keyed = "SELECT alkstore.enqueue('q', '1', serial_key => 'k')"
    session.store(READY, 50_000)
    session.run("DELETE FROM alkstore._job")
    with Session(session.url) as first_of_its_session:
        with first_of_its_session.connection.transaction():
            first_of_its_session.run(keyed)
            [(pages,)] = first_of_its_session.run("SELECT alkstore._pages_read()")
        assert pages < 50
