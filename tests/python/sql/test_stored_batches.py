"""Batches that were stored before `always` existed behave as if they had it."""

import sqlite3
from contextlib import closing

import psycopg
import pytest

import alkstore
from tests.harness import releases

pytestmark = pytest.mark.slow

# Parents 1 to 3 have the children 4 to 6. Child 4 is dead, 5 is cancelled, and 6 is still pending.
STORED = {
    "postgres": """
        SELECT alkstore.enqueue_batch('p', '[1, 2, 3]'), alkstore.enqueue_batch('c', '[4, 5, 6]');
        SELECT alkstore.add_children('p', n, 'c', ARRAY[n + 3]) FROM generate_series(1, 3) n;
        SELECT alkstore.claim('c', 'w');
        SELECT alkstore.fail('c', 4, 1), alkstore.cancel('c', 5)""",
    "sqlite": """
        INSERT INTO alkstore_enqueue (queue, payload)
        VALUES ('p', '1'), ('p', '2'), ('p', '3'), ('c', '4'), ('c', '5'), ('c', '6');
        INSERT INTO alkstore_add_children
        VALUES ('p', 1, 'c', 4), ('p', 2, 'c', 5), ('p', 3, 'c', 6);
        INSERT INTO alkstore_claim (queue, worker_id) VALUES ('c', 'w');
        INSERT INTO alkstore_fail (queue, job_id, attempt) VALUES ('c', 4, 1);
        INSERT INTO alkstore_cancel (queue, job_id) VALUES ('c', 5)""",
}


@pytest.fixture
def upgraded(engine: str, request: pytest.FixtureRequest) -> str:
    """A database that was upgraded from 0.31.0 with the batches above."""
    script = f"{releases.installer('0.31.0', engine)}\n{STORED[engine]}"
    if engine == "postgres":
        target = str(request.getfixturevalue("empty_pg_url"))
        with psycopg.connect(target, autocommit=True) as connection:
            connection.execute(script.encode())
    else:
        target = str(request.getfixturevalue("sqlite_path"))
        with closing(sqlite3.connect(target, isolation_level=None)) as database:
            database.executescript(script)
    assert alkstore.install(target)
    return target


def test_only_a_stored_parent_runs_after_its_child_has_failed(upgraded: str) -> None:
    with alkstore.open(upgraded) as store:
        parents, children = store.queue("p"), store.queue("c")
        new_parent = parents.enqueue("new")
        assert parents.add_children(new_parent, "c", [children.enqueue("new")])
        assert parents.add_children(3, "c", [children.enqueue("added to a stored batch")])
        assert [job.fail("no") for job in children.claim_batch("w", 9)] == [True] * 3

        assert [job.id for job in parents.claim_batch("w", 9)] == [1, 2, 3]
        assert parents.get_job(new_parent).state == "dead"
