"""[plans] Statuses, progress and results cost the same beside any number of jobs."""

import pytest

from tests.python.helpers.sqlite_costs import StepCounter
from tests.python.sql.sqlite_plans import with_any_statistics

pytestmark = pytest.mark.slow

# Six jobs after the ID :id: a parent, its child with a result, and one in each other state.
GROUP = """
    INSERT INTO alkstore_enqueue(queue, payload) SELECT 'q', 0 FROM json_each('[1,2,3,4,5,6]');
    INSERT INTO alkstore_add_children(queue, job_id, child_queue, child_id)
    VALUES ('q', :id + 1, 'q', :id + 2), ('q', :id + 1, 'q', :id + 5);
    INSERT INTO alkstore_cancel(queue, job_id) VALUES ('q', :id + 6);
    INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 4);
    INSERT INTO alkstore_set_result VALUES ('q', :id + 2, 1, '7', NULL);
    INSERT INTO alkstore_ack VALUES ('q', :id + 2, 1), ('q', :id + 3, 1);
    INSERT INTO alkstore_fail VALUES ('q', :id + 4, 1, 'e')"""
STATES = [(s,) for s in ("waiting", "succeeded", "succeeded", "dead", "running", "cancelled")]
IDS = "json_each('[1,2,3,4,5,6]')"
STATE = """
    SELECT state FROM alkstore_status
    WHERE json_array(error, progress, result, batch_state, succeeded) <> '' AND queue = 'q' AND"""
CALLS = {
    **{f"job {i}": (f"{STATE} job_id = {i}", [state]) for i, state in enumerate(STATES, 1)},
    "unknown": (f"{STATE} job_id = -1", []),
    "list": (f"{STATE} job_id IN (1, 2, 3, 4, 5, 6) ORDER BY job_id", STATES),
    "subquery": (f"{STATE} job_id IN (SELECT value FROM {IDS}) ORDER BY job_id", STATES),
    "correlated": (f"SELECT ({STATE} job_id = e.value) FROM {IDS} e", STATES),
    "child results": (
        "SELECT * FROM alkstore_child_results"
        " WHERE parent_queue = 'q' AND parent_id = 1 ORDER BY job_id",
        [("q", 1, 2, "q", "7", None)],
    ),
    "progress": ("INSERT INTO alkstore_set_progress VALUES ('q', 5, 1, 0) RETURNING 1", [(1,)]),
    "result": ("INSERT INTO alkstore_set_result VALUES ('q', 5, 1, 0, NULL) RETURNING 1", [(1,)]),
    "ack": ("INSERT INTO alkstore_ack VALUES ('q', 5, 1) RETURNING 1", [(1,)]),
    "cancel": ("INSERT INTO alkstore_cancel VALUES ('q', 1, NULL) RETURNING 1", [(1,)]),
    "sweep": ("INSERT INTO alkstore_sweep_expired(queue) VALUES ('q')", []),
}


def test_calls_cost_the_same_with_6_and_with_3000_jobs() -> None:
    database = StepCounter()
    database.connection.execute("INSERT INTO alkstore_set_history VALUES ('q', 60)")
    database.connection.execute(GROUP, {"id": 0})
    few = database.costs(CALLS)
    database.connection.executemany(GROUP, [{"id": i} for i in range(6, 3000, 6)])
    for statistics in with_any_statistics(database):
        many = database.costs(CALLS)
        if statistics in ("nothing there", "a tiny table"):
            # For IN, SQLite then scans, and INDEXED BY cannot name the rowid.
            del many["list"], many["subquery"]
        assert {n: steps for n, steps in many.items() if steps > few[n] + 200} == {}, statistics


def test_a_sweep_reads_only_its_chunk_of_awaited_results() -> None:
    def costs(jobs: int) -> list[int]:
        database = StepCounter()
        database.connection.execute("INSERT INTO alkstore_set_history VALUES ('q', 60)")
        database.connection.executemany(GROUP, [{"id": i} for i in range(0, jobs, 6)])
        database.connection.execute("UPDATE test_clock SET now = now + 61")
        sweep = "INSERT INTO alkstore_sweep_expired(queue, n) VALUES ('q', {})".format
        calls = {"first": (sweep(10), []), "rest": (sweep("NULL"), []), "idle": (sweep(10), [])}
        steps = [database.costs(calls) for _ in with_any_statistics(database)]
        return [each[name] for each in steps for name in ("first", "idle")]

    assert all(b <= a + 200 for a, b in zip(costs(60), costs(1200), strict=True))
