"""[plans] A call costs the same in a batch of any size or depth, with any planner statistics."""

import pytest

from tests.python.helpers.sqlite_costs import STATISTICS
from tests.python.sql.sqlite_plans import (
    CLAIM,
    READY,
    SWEEP,
    Database,
    by_id,
    with_any_statistics,
)

pytestmark = pytest.mark.slow

# Job 1 is the parent, and all other jobs are its children.
CALLS = {
    "claim": (CLAIM.format(n=3), [("2,3,4",)]),
    "ack": (by_id("ack", 2), [(2,)]),
    "settle_batch": (by_id("settle_batch", 3), [(3,)]),
    "fail": (by_id("fail", 4), [(4,)]),
    "revive": ("INSERT INTO alkstore_revive VALUES ('q', 4) RETURNING 4", [(4,)]),
    "claim again": (CLAIM.format(n=1), [("4",)]),
    "fail again": (
        "INSERT INTO alkstore_fail(queue, job_id, attempt) VALUES ('q', 4, 2) RETURNING 4",
        [(4,)],
    ),
    "discard": ("INSERT INTO alkstore_discard(queue, job_id) VALUES ('q', 4) RETURNING 4", [(4,)]),
    "cancel": ("INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 5) RETURNING 5", [(5,)]),
    "add_children": (
        "INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id) "
        "VALUES ('q', 1, 'q', 6) RETURNING 6",
        [(6,)],
    ),
}
CANCEL = """
    INSERT INTO alkstore_cancel_batch VALUES ('q', {job_id}, {n})
    RETURNING (SELECT cancelled FROM alkstore_cancelled), (SELECT done FROM alkstore_cancelled)"""
SHAPES = {"wide": "1", "deep": "id - 1", "binary": "id / 2", "pairs": "iif(id % 2, id - 1, 1)"}


def batch(children: int, parent: str = "1") -> Database:
    """Return a tree below job 1. `parent` is the expression for the parent of the job `id`."""
    database = Database()
    database.store(READY, children + 1)
    database.connection.execute(f"""
        INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
        SELECT 'q', {parent}, 'q', id FROM __alkstore_job_2 WHERE id > 1""")
    return database


def test_dead_lettering_a_parent_costs_the_same_with_100_and_with_5000_failed_children() -> None:
    def cost(children: int) -> object:
        database = batch(children)
        database.connection.execute(
            "INSERT INTO alkstore_cancel(queue, job_id) SELECT 'q', id FROM __alkstore_child"
        )
        claim = "INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w')"
        return database.costs({"claim": (claim, [])})

    assert cost(5000) == cost(100)


def test_calls_cost_the_same_with_100_and_with_20000_children() -> None:
    few, database = batch(100).costs(CALLS), batch(20_000)
    assert database.costs(CALLS) == few
    database.connection.execute("ANALYZE")
    assert database.costs(CALLS) == few
    for statistics in STATISTICS.values():
        database.mislead(statistics)
        many = database.costs(CALLS)
        assert {name: steps for name, steps in many.items() if steps > few[name] + 50} == {}


@pytest.mark.parametrize("shape", SHAPES)
def test_every_step_of_cancel_batch_is_bounded_by_n(shape: str) -> None:
    jobs, n = 1000, 5
    database = batch(jobs - 1, SHAPES[shape])
    database.connection.execute("INSERT INTO alkstore_set_history VALUES ('q', 60)")
    [(children,)] = database.connection.execute("SELECT total FROM alkstore_batches LIMIT 1")
    for statistics in with_any_statistics(database):
        database.connection.execute("BEGIN")
        total = 0
        for _ in range(2 * jobs // n):
            steps, [(cancelled, done)] = database.steps(CANCEL.format(job_id=1, n=n))
            assert steps < 5000 * n, statistics
            assert cancelled <= n
            total += cancelled
            if done:
                break
        assert (total, done) == (jobs, 1)
        final = "SELECT state, total, cancelled FROM alkstore_batches WHERE job_id = 1"
        assert database.steps(final)[1] == [("cancelled", children, children)]
        database.connection.execute("ROLLBACK")


def test_cancel_batch_advances_through_many_dead_parents() -> None:
    database = batch(400, SHAPES["pairs"])
    database.connection.execute("""
        INSERT INTO __alkstore_bury(id, last_error, died_at)
        SELECT id, 'e', 0 FROM __alkstore_batch WHERE id > 1;
        INSERT INTO alkstore_set_history VALUES ('q', 60)""")
    results = [database.steps(CANCEL.format(job_id=1, n=10))[1][0] for _ in range(40)]
    assert (sum(cancelled for cancelled, _ in results), results[-1]) == (201, (0, 1))
    counts = "SELECT state, sum(dead), sum(cancelled) FROM alkstore_batches GROUP BY 1 ORDER BY 1"
    assert database.steps(counts)[1] == [("cancelled", 200, 0), ("dead", 0, 200)]


@pytest.mark.parametrize("shape", SHAPES)
def test_one_step_cancels_a_tree_of_n_jobs_and_a_larger_n_costs_no_more(shape: str) -> None:
    database = batch(99, SHAPES[shape])
    exact, huge = (
        database.costs({"cancel": (CANCEL.format(job_id=1, n=n), [(100, 1)])})["cancel"]
        for n in (100, 2**31 - 1)
    )
    assert huge == exact


def test_lookups_and_sweeps_do_not_read_other_batches() -> None:
    database = batch(4000, SHAPES["pairs"])
    database.connection.execute("""
        INSERT INTO alkstore_set_history VALUES ('q', 60);
        INSERT INTO alkstore_cancel(queue, job_id)
        SELECT 'q', id FROM __alkstore_batch WHERE id > 2000""")
    state = "SELECT state, remaining FROM alkstore_batches WHERE "
    lookups = {
        "live": (state + "queue = 'q' AND job_id = 2", [("waiting", 1)]),
        "ended": (state + "queue = 'q' AND job_id = 3000", [("cancelled", 1)]),
        "parent": (
            "SELECT * FROM alkstore_parents WHERE queue = 'q' AND job_id = 2",
            [("q", 2, "q", 1, "waiting")],
        ),
        "sweep": (SWEEP, [("q",)]),
    }
    assert database.steps(state + "queue = 'other'")[0] < 100
    for statistics in with_any_statistics(database):
        assert max(database.costs(lookups).values()) < 1000, statistics
