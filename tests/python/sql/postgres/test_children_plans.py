"""[plans] Ending a child and checking a parent cost the same in a batch of any size."""

from __future__ import annotations

from tests.python.helpers.postgres_costs import CLAIMED, READY, Session

# Job 1 is the parent. It watches the last child.
ACK_LAST = "SELECT alkstore.ack('q', {last}, 1)"
CALLS = {
    "ack": ["SELECT alkstore.ack('q', 50, 1)"],
    "ack of the watched child": [ACK_LAST],
    "ack_batch": ["SELECT alkstore.ack_batch('q', ARRAY[51, {last}])"],
    "settle_batch": [
        "SELECT alkstore.settle_batch('q', ARRAY[52, {last}], '{{1, 1}}', '{{fail, ack}}')"
    ],
    "fail": ["SELECT alkstore.fail('q', 53, 1)"],
    "cancel": ["SELECT alkstore.cancel('q', 54)"],
    "add_children": ["SELECT alkstore.add_children('q', 1, 'q', '{{55}}')"],
    "get_job": [ACK_LAST, "SELECT alkstore.get_job('q', 1)"],
    "claim": [ACK_LAST, "SELECT alkstore.claim('q', 'w')"],
}


def create_batch(session: Session, children: int) -> None:
    session.empty()
    session.run("TRUNCATE alkstore._child")
    session.store(READY, 1)
    session.store(CLAIMED, children)
    ids = f"ARRAY(SELECT generate_series(2, {children + 1}))"
    assert session.run(f"SELECT alkstore.add_children('q', 1, 'q', {ids})") == [(True,)]


def costs(session: Session, children: int) -> dict[str, int]:
    """The pages of each call's last statement, once its plans are cached. All is rolled back."""
    pages = {}
    for name, statements in list(CALLS.items()) * 7:
        with session.connection.transaction(force_rollback=True):
            for statement in statements:
                pages[name] = session.pages(statement.format(last=children + 1))
    return pages


def test_calls_cost_the_same_with_100_and_with_20000_children(session: Session) -> None:
    def assert_cheap(pages: dict[str, int]) -> None:
        # The indexes are a level deeper.
        assert {name: (few[name], n) for name, n in pages.items() if n > 2 * few[name]} == {}

    create_batch(session, 100)
    session.run("ANALYZE alkstore._job, alkstore._child")
    few = costs(session, 100)
    create_batch(session, 20_000)
    assert_cheap(costs(session, 20_000))
    session.run("ANALYZE alkstore._job, alkstore._child")
    assert_cheap(costs(session, 20_000))


def test_plans_cached_for_a_small_batch_suit_a_large_batch(session: Session) -> None:
    """The batch grows without a TRUNCATE, which would discard the plans."""
    create_batch(session, 100)
    session.run("ANALYZE alkstore._job, alkstore._child")
    few = costs(session, 100)
    session.store(CLAIMED, 19_900)
    session.run("""
        SELECT alkstore.add_children('q', 1, 'q', ARRAY(SELECT generate_series(102, 20001)));
        SELECT alkstore.ack('q', 101, 1); SELECT alkstore.claim('q', 'w')""")
    many = costs(session, 20_000)
    assert {name: (few[name], n) for name, n in many.items() if n > 2 * few[name]} == {}


def test_batches_add_little_to_the_estimated_cost_of_the_jobs_view(session: Session) -> None:
    """The default jit_above_cost is 100,000, and compilation takes longer than such a query."""
    create_batch(session, 20_000)
    session.run("ANALYZE alkstore._job, alkstore._dead_job, alkstore._child")

    def estimate(column: str) -> float:
        [(plan,)] = session.run(f"EXPLAIN (FORMAT JSON) SELECT {column} FROM alkstore.jobs")
        return float(plan[0]["Plan"]["Total Cost"])

    assert estimate("condition") < 2 * estimate("state")
