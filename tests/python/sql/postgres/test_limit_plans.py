"""[plans] The cost of calls on a limited queue on PostgreSQL does not grow with its backlog."""

from __future__ import annotations

from statistics import median

import pytest

from tests.python.helpers.postgres_costs import CLAIM, DELAYED, NEXT_DUE, READY, Session

USAGE = "SELECT held_by FROM alkstore.limit_usage"
each_limit = pytest.mark.parametrize("limit", ["concurrency", "rate"])


def costs(session: Session, limit: str) -> dict[str, float]:
    """The pages of each call on a queue with a limit of 8. Every claim is acked afterward."""
    rounds = []
    for _ in range(7):
        session.advance(1)
        assert len(session.run("SELECT FROM alkstore.claim('q', 'w', 7)")) == 7
        allowed = session.pages(CLAIM)
        assert (session.run(CLAIM), session.run(USAGE)) == ([], [(limit,)])
        rounds.append([allowed, *map(session.pages, (CLAIM, NEXT_DUE, USAGE))])
        session.run("""
            SELECT alkstore.ack('q', id, attempts) FROM alkstore._job
            WHERE id <= 100 AND worker_id IS NOT NULL""")
    names = ("last allowed claim", "held claim", "next_due", "limit_usage")
    return {name: median(pages) for name, *pages in zip(names, *rounds, strict=True)}


@each_limit
def test_calls_cost_about_the_same_behind_any_backlog(session: Session, limit: str) -> None:
    def behind(count: int, analyze: bool = False) -> dict[str, float]:
        session.empty()
        session.run("SELECT alkstore.set_limit('q')")
        session.run(f"SELECT alkstore.set_limit('q', {limit} => 8)")
        session.store(READY, count)
        session.store(DELAYED, count)
        if analyze:
            session.run("ANALYZE alkstore._job")
        return costs(session, limit)

    session.run("ANALYZE alkstore._job")  # empty
    hundred = behind(100)
    for many in (behind(50_000), behind(50_000, analyze=True)):
        print(hundred, many)
        assert {name: pages for name, pages in many.items() if pages > 2 * hundred[name]} == {}


@each_limit
def test_a_claim_without_allowance_writes_and_locks_nothing(session: Session, limit: str) -> None:
    """[idle] Any write or row lock would give the transaction an ID."""
    set_limit = f"SELECT alkstore.set_limit('q', {limit} => 1)"
    session.store(READY, 2)
    session.run(set_limit)
    assert len(session.run(CLAIM)) == 1
    with session.connection.transaction():
        assert session.run(CLAIM) == []
        advisory = "SELECT FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'advisory'"
        assert session.run(advisory) == []
        assert session.run(set_limit) == [(False,)]
        assert session.run("SELECT pg_current_xact_id_if_assigned()") == [(None,)]
