"""[plans] The cost of settle_batch, claim_with_capacity and find_claims on SQLite."""

from typing import Any

import pytest

from tests.python.helpers.sqlite_costs import STATISTICS
from tests.python.sql.sqlite_plans import CLAIMED, DELAYED, READY, Database

pytestmark = pytest.mark.slow

JOBS = "(SELECT group_concat(job_id) FROM alkstore_claimed)"
# Receipts of other workers, which have not expired.
RECEIPTS = """
    INSERT INTO __alkstore_receipt
    WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < 20000)
    SELECT 'other ' || n, 'q', 1, 1000003600, '{}' FROM number"""


def claim(request: int, capacity: int, idle: int = 1) -> str:
    return f"""
        INSERT INTO alkstore_claim_with_capacity(
            queue, worker_id, n, capacity, idle, instance, request)
        VALUES ('q', 'w', 5, {capacity}, {idle}, 'i', {request})
        RETURNING {JOBS}, (SELECT stopped_by FROM alkstore_claim_stop)"""


def find(request: int) -> str:
    return f"""
        INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'i', {request})
        RETURNING {JOBS}"""


def settle(job_id: int, outcome: str, delay_s: str = "NULL") -> str:
    return f"""
        INSERT INTO alkstore_settle_batch(queue, job_id, attempt, outcome, delay_s)
        VALUES ('q', {job_id}, 1, '{outcome}', {delay_s}) RETURNING job_id"""


def calls(limited: bool) -> dict[str, tuple[str, list[Any]]]:
    """The calls of a worker. Job 8 has only one attempt, and job 10 must run alone."""
    return {
        "full batch": (claim(1, 5 if limited else 2), [("1,2,3,4,5", None)]),
        "find": (find(1), [("1,2,3,4,5",)]),
        "stop for capacity": (claim(2, 2), [("6,7", "capacity")]),
        "no capacity": (claim(3, 0), [(None, "capacity")]),
        "stop for alone": (claim(4, 5, idle=0), [("8,9", "alone")]),
        "alone": (claim(5, 5), [("10", None)]),
        "find a lost request": (find(6), [(None,)]),
        "duplicate": (claim(6, 5), [(None, "duplicate")]),
        "ack": (settle(1, "ack"), [(1,)]),
        "rejected ack": (settle(1, "ack"), []),
        "retry": (settle(2, "retry", "60"), [(2,)]),
        "fail": (settle(3, "fail"), [(3,)]),
        "release": (settle(4, "release"), [(4,)]),
        "heartbeat": (settle(5, "heartbeat"), [(5,)]),
    }


@pytest.mark.parametrize("limited", [False, True])
def test_calls_cost_the_same_behind_any_backlog(limited: bool) -> None:
    database = Database()
    if limited:
        database.connection.execute("INSERT INTO alkstore_set_limit VALUES ('q', 20, 20, 1)")
    for kind in (READY, DELAYED, CLAIMED):
        database.store(kind, 100)
    database.connection.execute("""
        UPDATE __alkstore_job_2 SET max_attempts = 1 WHERE id = 8;
        UPDATE __alkstore_job_2 SET attempts = 2, lapsed = 1 WHERE id = 10;
        INSERT INTO alkstore_find_claims(queue, instance, request) VALUES ('q', 'other', 1)""")
    hundred = database.costs(calls(limited))
    for kind in (READY, DELAYED, CLAIMED):
        database.store(kind, 50_000)
    database.connection.execute(RECEIPTS)
    assert database.costs(calls(limited)) == hundred
    for statistics in STATISTICS.values():
        database.mislead(statistics)
        misled = database.costs(calls(limited))
        assert {name: steps for name, steps in misled.items() if steps > hundred[name] + 150} == {}
    database.connection.close()
