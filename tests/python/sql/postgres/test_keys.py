"""On PostgreSQL, keys and pauses cost nothing when unused, and little when there are many."""

import pytest

from tests.python.helpers.postgres_costs import CLAIM, READY, STORE_KEYED, Session

pytestmark = pytest.mark.slow

DONE = "SELECT alkstore.ack(queue, job_id, attempt) FROM alkstore.claim('q', 'w')"


def test_calls_on_jobs_without_keys_read_no_page_of_keys_or_pauses(session: Session) -> None:
    pages = """
        SELECT sum(pg_stat_get_xact_blocks_fetched(c.oid)) FROM pg_class c
        WHERE c.oid::regclass::text ~ '^alkstore._(keyed_job|paused_queue)'"""
    with session.connection.transaction():
        for call in (
            "alkstore.enqueue('q', '1')",
            "count(*) FROM alkstore.enqueue_batch('q', '[2, 3, 4, 5, 6, 7]')",
            "count(*) FROM alkstore.claim('q', 'w', 6)",
            "alkstore.heartbeat('q', 1, 1)",
            "alkstore.ack('q', 1, 1)",
            "alkstore.ack_batch('q', '{2}', '{1}')",
            "alkstore.retry('q', 3, 1, 'error', 0)",
            "alkstore.release('q', 4, 1)",
            "alkstore.fail('q', 5, 1)",
            "alkstore.cancel('q', 6)",
            "alkstore.revive('q', 5)",
            "alkstore.next_due('q') IS NOT NULL",
        ):
            assert session.run(f"SELECT {call}")[0][0] not in (False, 0), call
            assert session.run(pages) == [(0,)], call


@pytest.mark.parametrize("analyse", [False, True])
def test_jobs_waiting_behind_a_serial_key_add_no_cost_to_claims(
    session: Session, analyse: bool
) -> None:
    session.run("ANALYZE alkstore._job, alkstore._keyed_job")
    session.store(READY, 1_000)
    alone = session.cost(CLAIM)
    session.run(STORE_KEYED.format(key="'k'", ready="NULL", turn=2, count=100_000))
    if analyse:
        session.run("ANALYZE alkstore._job, alkstore._keyed_job")
    assert session.cost(CLAIM) <= 1.2 * alone


@pytest.mark.parametrize("key", ["'k'", "n"])
def test_a_claim_and_ack_cost_about_the_same_for_one_long_key_and_for_many_keys(
    session: Session, key: str
) -> None:
    session.run("ANALYZE alkstore._job, alkstore._keyed_job")
    session.run(STORE_KEYED.format(key=key, ready="true", turn=1, count=1_000))
    few = session.cost(DONE)
    session.run(STORE_KEYED.format(key=key, ready="true", turn=1, count=200_000))
    many = session.cost(DONE)
    session.run("ANALYZE alkstore._job, alkstore._keyed_job")
    assert max(many, session.cost(DONE)) <= 2 * few  # the indexes are deeper


def test_a_claim_marks_a_bounded_number_of_blocked_jobs_as_waiting(
    session: Session,
) -> None:
    session.run(STORE_KEYED.format(key="'k'", ready="true", turn=1, count=25_000))
    session.store(READY, 10, priority="-1")
    waiting = "SELECT count(*) FROM alkstore.jobs WHERE condition = 'waiting'"
    assert session.run("SELECT job_id FROM alkstore.claim('q', 'w')") == [(1,)]
    counts = []
    for _ in range(4):
        assert session.run("SELECT job_id > 25000 FROM alkstore.claim('q', 'w')") == [(True,)]
        session.advance(1)
        counts += session.run(waiting)
    assert counts == [(10_000,), (20_000,), (24_999,), (24_999,)]


def test_a_batch_claim_marks_no_more_jobs_as_waiting_than_a_single_claim(session: Session) -> None:
    """Otherwise a claim that times out would leave all its work to the next, which would too."""
    session.run(STORE_KEYED.format(key="'k'", ready="true", turn=1, count=25_000))
    session.store(READY, 2, priority="-1")
    claim = "SELECT job_id FROM alkstore.claim('q', 'w', 10)"
    assert session.run(claim) == [(1,)]
    assert session.run("SELECT waiting FROM alkstore.queue_stats") == [(9_999,)]
    assert session.run(claim) == [(25_001,), (25_002,)]


def test_calls_on_jobs_with_keys_cost_about_the_same_among_many_other_keys(
    session: Session,
) -> None:
    def costs() -> list[int]:
        pages = [
            session.pages(f"SELECT alkstore.enqueue('q', '1', serial_key => 's', {unique})")
            for unique in ("unique_key => 'u'", "unique_key => 'u'", "unique_key => 'v'")
        ]
        ((first, second),) = session.run(
            "SELECT min(id), max(id) FROM alkstore._job WHERE queue = 'q'"
        )
        for call in (
            "* FROM alkstore.claim('q', 'w')",
            "* FROM alkstore.claim('q', 'w')",  # marks the second job as waiting
            f"alkstore.fail('q', {first}, 1)",
            "* FROM alkstore.claim('q', 'w')",
            f"alkstore.revive('q', {first})",
            f"alkstore.ack_batch('q', '{{{second}}}', '{{1}}')",
            f"alkstore.cancel('q', {first})",
        ):
            pages.append(session.pages(f"SELECT {call}"))
        assert session.run("SELECT count(*) FROM alkstore._job WHERE queue = 'q'") == [(0,)]
        return pages

    session.run("ANALYZE alkstore._job, alkstore._keyed_job")
    few = [costs() for _ in range(11)][-1]  # after the plans are cached
    session.run(
        STORE_KEYED.format(key="n", ready="true", turn=1, count=20_000).replace("'q'", "'p'")
    )
    costs()
    assert [many <= 2 * cost for many, cost in zip(costs(), few, strict=True)] == [True] * 10
