"""[plans] The cost of calls on a limited queue on PostgreSQL does not grow with its backlog."""

from statistics import median

import pytest

from tests.python.helpers.postgres_costs import CLAIM, DELAYED, NEXT_DUE, READY, Session

pytestmark = pytest.mark.slow

USAGE = "SELECT held_by FROM alkstore.limit_usage"
each_limit = pytest.mark.parametrize("limit", ["concurrency", "rate"])


def costs(session: Session, limit: str) -> dict[str, float]:
    """The pages of each call on a queue with a limit of 8. Every claim is acked afterward."""
    rounds = []
    for _ in range(5):
        session.advance(1)
        claimed = [job[0] for job in session.run("SELECT job_id FROM alkstore.claim('q', 'w', 7)")]
        allowed = session.pages(CLAIM)
        assert (session.run(CLAIM), session.run(USAGE)) == ([], [(limit,)])
        rounds.append([allowed, *map(session.pages, (CLAIM, NEXT_DUE, USAGE))])
        ack = f"SELECT alkstore.ack_batch('q', ARRAY{claimed} || ARRAY[{max(claimed) + 1}])"
        assert session.run(ack) == [(8,)]
    names = ("last allowed claim", "held claim", "next_due", "limit_usage")
    return {name: median(pages) for name, *pages in zip(names, *rounds, strict=True)}


@each_limit
def test_calls_cost_about_the_same_behind_any_backlog(session: Session, limit: str) -> None:
    def behind(count: int) -> dict[str, float]:
        session.store(READY, count)
        session.store(DELAYED, count)
        return costs(session, limit)

    session.run("ANALYZE alkstore._job")  # empty
    session.run(f"SELECT alkstore.set_limit('q', {limit} => 8)")
    hundred = behind(100)
    believed_empty = behind(50_000)
    session.run("ANALYZE alkstore._job")
    known_full = costs(session, limit)
    # The view does little but look up claims and their stand-ins, so deeper indexes affect it most.
    bounds = {name: (5 if name == "limit_usage" else 2) * pages for name, pages in hundred.items()}
    for many in (believed_empty, known_full):
        assert {name: pages for name, pages in many.items() if pages > bounds[name]} == {}


@each_limit
def test_a_claim_without_allowance_writes_and_locks_nothing(session: Session, limit: str) -> None:
    """[idle] Any write or row lock would give the transaction an ID."""
    set_limit = f"SELECT alkstore.set_limit('q', {limit} => 1)"
    session.store(READY, 2)
    session.run(set_limit)
    assert len(session.run(CLAIM)) == 1
    with session.connection.transaction():
        assert session.run(CLAIM) == []
        advisory = "SELECT 1 FROM pg_locks WHERE pid = pg_backend_pid() AND locktype = 'advisory'"
        assert session.run(advisory) == []
        assert session.run(set_limit) == [(False,)]
        assert session.run("SELECT pg_current_xact_id_if_assigned()") == [(None,)]


def test_a_shared_limit_costs_about_the_same_with_any_number_of_tenants(session: Session) -> None:
    """[shared-limit] Every tenant has a job and limits of its own."""

    def among(tenants: int) -> list[float]:
        names = f"(SELECT 'q/tenant=' || generate_series(1, {tenants})) t (name)"
        session.run(f"SELECT count(alkstore.enqueue(name, '1')) FROM {names}")
        session.run(f"""
            INSERT INTO alkstore._queue_limit SELECT name, 9, NULL, 1, 0, '{{}}' FROM {names}
            ON CONFLICT DO NOTHING""")
        rounds = []
        for tenant in range(1, 10):
            session.advance(301)
            calls = [sql.replace("'q'", f"'q/tenant={tenant}'") for sql in (CLAIM, CLAIM, NEXT_DUE)]
            rounds.append([*map(session.pages, [*calls, "TABLE alkstore.shared_limits"])])
        return [median(pages) for pages in zip(*rounds, strict=True)]

    session.run("SELECT alkstore.set_shared_limit('q', 1)")
    few, many = among(500), among(10_000)
    assert all(b < 2 * a for a, b in zip(few, many, strict=True)), (few, many)


def test_a_sweep_does_not_make_a_tenant_reread_its_delayed_jobs(session: Session) -> None:
    session.run("SELECT alkstore.set_limit('q/tenant=', 1)")
    session.store(DELAYED, 20_000)
    session.store(READY, 10)
    session.run("UPDATE alkstore._job SET queue = 'q/tenant=a'")
    run_job = "SELECT alkstore.ack(queue, job_id, attempt) FROM alkstore.claim('q/tenant=a', 'w')"
    before = session.costs(run_job, 8)[-1]
    session.run("SELECT alkstore.sweep_expired('q')")
    assert session.pages(run_job) < before + 20
