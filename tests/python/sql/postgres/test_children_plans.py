"""[plans] Ending a child and checking a parent cost the same in a batch of any size."""

import pytest

from tests.python.helpers.postgres_costs import CLAIMED, READY, Session

pytestmark = pytest.mark.slow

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
    "cancel_batch": ["SELECT alkstore.cancel_batch('q', 1, 10)"],
    "revive": ["SELECT alkstore.fail('q', 56, 1)", "SELECT alkstore.revive('q', 56)"],
    "get_parent": ["SELECT alkstore.get_parent('q', 57)"],
    "get_job": [ACK_LAST, "SELECT alkstore.get_job('q', 1)"],
    "claim": [ACK_LAST, "SELECT alkstore.claim('q', 'w')"],
}


def create_batch(session: Session, children: int) -> None:
    session.empty()
    session.run("TRUNCATE alkstore._child, alkstore._batch, alkstore._batch_tally")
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


def create_tree(session: Session, jobs: int, parent_of_n: str) -> None:
    session.store(READY, jobs)
    session.run(f"""
        SELECT alkstore.add_children('q', {parent_of_n}, 'q', ARRAY[n])
        FROM generate_series(2, {jobs}) n""")


@pytest.mark.parametrize(
    "parent_of_n", ["n - 1", "CASE n % 2 WHEN 0 THEN 1 ELSE n - 1 END"], ids=["deep", "wide"]
)
def test_each_step_of_a_cancel_is_bounded_in_a_large_tree(
    session: Session, parent_of_n: str
) -> None:
    create_tree(session, 1001, parent_of_n)
    with session.connection.transaction(force_rollback=True):  # plans the statements
        assert session.run("SELECT * FROM alkstore.cancel_batch('q', 1000)") == [(2, True)]
    pages = []
    while session.run("SELECT alkstore.get_job('q', 1)"):
        pages.append(session.pages("SELECT alkstore.cancel_batch('q', 1, 10)"))
        assert len(pages) < 140
    assert max(pages) < 6700
    for table in ("_job", "_child", "_batch", "_batch_tally"):
        assert session.run(f"TABLE alkstore.{table}") == []


def test_a_cancel_deletes_the_rows_of_ended_children_in_steps(session: Session) -> None:
    create_batch(session, 1)
    session.run("""
        SELECT alkstore.set_history('q', 60);
        INSERT INTO alkstore._child
        SELECT n, 1, false, 'q', CASE n % 2 WHEN 0 THEN 'dead' ELSE 'cancelled' END
        FROM generate_series(3, 50002) n;
        UPDATE alkstore._batch_tally SET added = added + 50007""")
    for done, rows in [(False, 1), (True, 0)]:
        assert session.run("SELECT * FROM alkstore.cancel_batch('q', 1)") == [(1, done)]
        assert session.run("SELECT count(*) FROM alkstore.child_jobs") == [(rows,)]
        counts = session.run("SELECT succeeded, dead, cancelled FROM alkstore.batches")
        assert counts == [(7, 25_000, 25_001)]


def test_a_batch_is_found_by_id_or_queue_among_many(session: Session) -> None:
    create_tree(session, 3000, "n - 1")
    session.run("""
        INSERT INTO alkstore._ended_batch
        SELECT n, 1, 0, 0, 0, now(), now(), 'infinity', 'q', 'done'
        FROM generate_series(5000, 9000) n;
        ANALYZE""")
    for source in ("get_batch('q', 7)", "batches WHERE job_id = 7", "batches WHERE queue = 'p'"):
        assert session.costs(f"SELECT * FROM alkstore.{source}", 2)[-1] < 25, source


def test_successive_additions_share_one_tally(session: Session) -> None:
    create_tree(session, 50, "1")
    assert session.run("SELECT added FROM alkstore._batch_tally") == [(49,)]
