"""[active-tenants] [claim-next-bounds] The cost of finding tenants after many finished jobs."""

import psycopg
import pytest

from tests.python.helpers.postgres_costs import Session

pytestmark = pytest.mark.slow

ACTIVE = "SELECT * FROM alkstore.active_tenants('q')"
TENANTS = sorted((f"q/tenant={number}",) for number in range(100))
JOBS = 20_000


def enqueue_in_turn(session: Session, jobs: int) -> None:
    call = "alkstore.enqueue('q/tenant=' || n % 100, '1')"
    session.run(f"SELECT count({call}) FROM generate_series(1, {jobs}) n")


def listing_cost(session: Session, expected: list[tuple[str]]) -> int:
    session.run("SELECT pg_stat_force_next_flush()")
    assert session.run(ACTIVE) == expected
    return session.pages(ACTIVE)


def test_an_old_snapshot_costs_a_listing_less_than_a_page_for_ten_jobs(session: Session) -> None:
    if session.connection.info.server_version < 150000:
        pytest.skip("PostgreSQL 14 always uses the skip scan")
    with psycopg.connect(session.url) as report:
        report.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        enqueue_in_turn(session, JOBS)
        for (name,) in TENANTS:
            claim = f"alkstore.claim('{name}', 'w', {JOBS})"
            session.run(f"SELECT alkstore.ack_batch('{name}', array_agg(job_id)) FROM {claim}")
        session.advance(3600)  # the old leases are now in the range of due jobs
        costs = [listing_cost(session, [])]
        enqueue_in_turn(session, 100)
        costs.append(listing_cost(session, TENANTS))
        session.run("VACUUM ANALYZE alkstore._job")  # as autovacuum would; it removes nothing
        enqueue_in_turn(session, JOBS // 4)
        costs.append(listing_cost(session, TENANTS))
    assert max(costs) < JOBS / 10


def test_an_old_snapshot_costs_claim_next_less_than_a_page_for_five_jobs(session: Session) -> None:
    if session.connection.info.server_version < 150000:
        pytest.skip("PostgreSQL 14 always uses the skip scan")
    with psycopg.connect(session.url) as report:
        report.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        enqueue_in_turn(session, JOBS)
        session.run("UPDATE alkstore._job SET ready = false")  # as claims in turns would
        session.run("DELETE FROM alkstore._job")
        enqueue_in_turn(session, 100)
        session.run("SELECT pg_stat_force_next_flush()")
        assert session.pages("SELECT * FROM alkstore.claim_next('q', 'w')") < JOBS / 5
