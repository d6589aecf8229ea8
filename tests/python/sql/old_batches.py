"""Batches that 0.13.0 stores on PostgreSQL, and what they must do after an upgrade."""

from collections.abc import Callable

from tests.harness.features import OWN

# Parent 1 waits for the nested batch 2, and for a revived child. Parent 3 is dead, and 4 was
# revived together with its child. All children of parent 5 have succeeded.
OLD_BATCHES = """
    SELECT alkstore.enqueue_batch('p', '[1, 2, 3, 4, 5]');
    SELECT alkstore.enqueue_batch('c', '[6, 7, 8, 9, 10]');
    SELECT alkstore.add_children('p', n, 'c', ARRAY[n + 5]) FROM generate_series(1, 5) n;
    SELECT alkstore.add_children('p', 1, 'p', '{2}');
    SELECT alkstore.claim('c', 'w', 5);
    SELECT alkstore.fail('c', 6, 1), alkstore.fail('c', 8, 1), alkstore.fail('c', 9, 1);
    SELECT alkstore.claim('p', 'w', 5);
    SELECT alkstore.fail('p', 3, 1), alkstore.fail('p', 4, 1), alkstore.ack('c', 10, 1);
    SELECT alkstore.revive('c', 6), alkstore.revive('c', 9), alkstore.revive('p', 4)"""


def assert_old_batches_work(run: Callable[[str], list[tuple]]) -> None:
    batches = f"SELECT job_id, state, total, remaining, dead FROM alkstore.batches WHERE {OWN}"
    assert sorted(run(batches)) == [
        (1, "waiting", 2, 2, 0),
        (2, "waiting", 1, 1, 0),
        (3, "dead", 1, 0, 1),
        (4, "waiting", 1, 1, 0),
        (5, "waiting", 0, 0, 0),
    ]
    claim = "SELECT job_id FROM alkstore.claim('p', 'w', 5)"
    assert run(claim) == [(5,)]
    assert run("SELECT * FROM alkstore.cancel_batch('p', 1)") == [(4, True)]
    assert run("SELECT job_id FROM alkstore.claim('c', 'w', 5)") == [(9,)]
    assert run("SELECT alkstore.ack('c', 9, 2)") == [(True,)]
    assert run(claim) == [(4,)]
    assert run("SELECT total, succeeded FROM alkstore.get_batch('p', 4)") == [(1, 1)]
