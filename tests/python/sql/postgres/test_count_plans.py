"""[plans] What it costs to count the jobs of one queue, or of all queues, on PostgreSQL."""

import pytest

from tests.python.helpers.postgres_costs import DELAYED, READY, STORE_KEYED, Session

pytestmark = pytest.mark.slow

COUNT = "SELECT ready, processing, waiting, dead FROM alkstore.queue_stats"


@pytest.fixture
def filled(session: Session) -> Session:
    """The queue `small` has one job in each index, and `q` has 3,000."""
    session.run("""
        SELECT alkstore.enqueue('small', '1', serial_key => 'k') FROM generate_series(1, 3);
        SELECT alkstore.fail(queue, job_id, attempt) FROM alkstore.claim('small', 'w');
        SELECT alkstore.claim('small', 'w', 2);
        SELECT alkstore.enqueue('small', '1')""")
    session.store(READY, 6_000)
    session.run("""
        SELECT alkstore._bury(array_agg(id), 'error', alkstore._now())
        FROM alkstore._job WHERE queue = 'q' AND id % 2 = 0""")
    session.store(DELAYED, 3_000)
    session.run(STORE_KEYED.format(ready="NULL", key="'k'", turn=2, count=3_000))
    session.run("ANALYZE alkstore._job, alkstore._dead_job")
    return session


def test_counting_one_queue_reads_no_other_queue(filled: Session) -> None:
    count = f"{COUNT} WHERE queue = 'small'"
    assert filled.run(count) == [(1, 1, 1, 1)]
    assert filled.cost(count) < 25


def test_counting_all_queues_reads_each_table_once_without_jit(filled: Session) -> None:
    plan = "\n".join(line for (line,) in filled.run(f"EXPLAIN {COUNT}"))
    for table in ("_job", "_dead_job"):
        assert plan.count(f" on {table} ") == plan.count(f"Seq Scan on {table} ") == 1, plan
    assert "JIT" not in plan
