"""[plans] Ending a child costs the same in a batch of any size, with any planner statistics."""

from __future__ import annotations

from tests.python.helpers.sqlite_costs import STATISTICS
from tests.python.sql.sqlite.test_plans import CLAIM, READY, Database, by_id

# Job 1 is the parent, and all other jobs are its children.
CALLS = {
    "claim": (CLAIM.format(n=3), [("2,3,4",)]),
    "ack": (by_id("ack", 2), [(2,)]),
    "settle_batch": (by_id("settle_batch", 3), [(3,)]),
    "fail": (by_id("fail", 4), [(4,)]),
    "discard": ("INSERT INTO alkstore_discard(queue, job_id) VALUES ('q', 4) RETURNING 4", [(4,)]),
    "cancel": ("INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', 5) RETURNING 5", [(5,)]),
    "add_children": (
        "INSERT INTO alkstore_add_children VALUES ('q', 1, 'q', 6) RETURNING 6",
        [(6,)],
    ),
}


def batch(children: int) -> Database:
    database = Database()
    database.store(READY, children + 1)
    database.connection.execute("""
        INSERT INTO alkstore_add_children
        SELECT 'q', 1, 'q', id FROM __alkstore_job_2 WHERE id > 1""")
    return database


def test_calls_cost_the_same_with_100_and_with_20000_children() -> None:
    few, database = batch(100).costs(CALLS), batch(20_000)
    assert database.costs(CALLS) == few
    database.connection.execute("ANALYZE")
    assert database.costs(CALLS) == few
    for statistics in STATISTICS.values():
        database.mislead(statistics)
        many = database.costs(CALLS)
        assert {name: steps for name, steps in many.items() if steps > few[name] + 50} == {}
