"""The cost of jobs with keys on SQLite does not depend on how many there are."""

import pytest

from tests.python.sql.sqlite_plans import CLAIM, NEXT_DUE, READY, Database, by_id

pytestmark = pytest.mark.slow

ENQUEUE = """
    INSERT INTO alkstore_enqueue(queue, payload, unique_key, serial_key)
    VALUES ('q', '1', 'u', 's1') RETURNING queue"""
REVIVE = "INSERT INTO alkstore_revive(queue, job_id) VALUES ('q', 1) RETURNING job_id"


def life(count: int, serial_key: str, others: int) -> list[int]:
    """Return the steps of each call. `others` is the `ready` value of every job but the first."""
    database = Database()
    database.store(READY, 1)
    database.store(READY | {"ready": str(others)}, count - 1)
    database.connection.execute(f"""
        INSERT INTO __alkstore_key(id, queue, serial_key)
        SELECT id, queue, {serial_key} FROM __alkstore_job_2;
        DELETE FROM sqlite_sequence WHERE name = 'alkstore_enqueue';
        INSERT INTO sqlite_sequence(name, seq) VALUES ('alkstore_enqueue', {count})""")
    ready = "1" if others == 2 else "1,2"
    costs = []
    for sql, expected in (
        (CLAIM.format(n=2), [(ready,)]),
        (NEXT_DUE, [(1000000000 if others == 1 else 1000000301,)]),
        (ENQUEUE, [("q",)]),
        (ENQUEUE, []),
        (by_id("fail", 1), [(1,)]),
        (REVIVE, [(1,)]),
        (CLAIM.format(n=1), [("1",)]),
    ):
        cost, rows = database.steps(sql)
        assert rows == expected, sql
        costs.append(cost)
    database.connection.close()
    return costs


def test_calls_cost_the_same_with_ten_and_with_a_million_serial_keys() -> None:
    assert life(1_000_000, "'s' || id", others=1) == life(10, "'s' || id", others=1)


def test_calls_cost_the_same_with_ten_and_with_100_000_jobs_of_one_serial_key() -> None:
    assert life(100_000, "'s1'", others=2) == life(10, "'s1'", others=2)
