"""[plans] The calls for status, progress and results cost the same with any number of records."""

import pytest

from tests.python.helpers.postgres_costs import Session

pytestmark = pytest.mark.slow

# Job 1 is the parent of the running jobs 2 to 4.
CALLS = [
    "set_progress('q', 2, 1, '1')",
    "set_progress('q', 2, 1, '2')",
    "set_result('q', 2, 1, '3')",
    "ack('q', 2, 1)",
    "get_status('q', 1)",
    "get_status('q', 2)",
    "get_status(NULL, 3)",
    "get_child_results('q', 1)",
    "fail('q', 3, 1)",
    "revive('q', 3)",
    "cancel('q', 3)",
    "fail('q', 4, 1)",
    "discard('q', 4)",
    "sweep_expired('q', 10)",
    "purge_history('p', 0)",
]
RECORDS = """
    INSERT INTO alkstore._status (job_id, created_at, queue, state, ended_at, prune_at, parent_id)
    SELECT n, now(), 'q', 'succeeded', now(), '3000-01-01', 9 FROM generate_series({0}, {1}) n;
    INSERT INTO alkstore._attempt
    SELECT n, 1, now(), now(), now(), '3000-01-01', 'q', 'done', 'w'
    FROM generate_series({0}, {1}) n"""


def costs(session: Session) -> dict[str, int]:
    """The pages of each call, once its plans are cached. All is rolled back."""
    for _ in range(7):
        with session.connection.transaction(force_rollback=True):
            pages = {call: session.pages(f"SELECT alkstore.{call}") for call in CALLS}
    return pages


def test_calls_cost_the_same_with_10_and_with_30000_records(session: Session) -> None:
    session.run("""
        SELECT alkstore.set_history('q', 600), alkstore.enqueue_batch('q', '[1, 2, 3, 4]');
        SELECT alkstore.add_children('q', 1, 'q', '{2, 3, 4}');
        SELECT alkstore.claim('q', 'w', 3)""")
    analyze = "ANALYZE alkstore._status, alkstore._attempt"
    session.run(RECORDS.format(10, 19))
    session.run(analyze)
    few = costs(session)
    for change in (RECORDS.format(20, 30_000), analyze):
        session.run(change)
        many = costs(session)
        assert {call: (few[call], n) for call, n in many.items() if n > 2 * few[call] + 10} == {}


def test_an_ack_with_a_result_reads_fewer_pages_than_two_calls(session: Session) -> None:
    session.run("""
        SELECT alkstore.set_history('q', 600);
        SELECT alkstore.enqueue('q', n) FROM generate_series(1, 20) n;
        SELECT alkstore.claim('q', 'w', 20)""")
    one = "SELECT alkstore.ack_with_results('q', ARRAY[{}], ARRAY[1], ARRAY['7'])"
    two = "SELECT alkstore.set_result('q', {0}, 1, '7'), alkstore.ack('q', {0}, 1)"
    together = min(session.pages(one.format(n)) for n in range(1, 11))
    assert together < 0.6 * min(session.pages(two.format(n)) for n in range(11, 21))


def test_a_purge_reads_only_its_window_of_records(session: Session) -> None:
    session.run(RECORDS.format(1, 30_000))
    assert session.costs("SELECT alkstore.purge_history('q', 0, 1)", 2)[-1] < 100


def test_a_sweep_reads_only_its_chunk_of_awaited_results(session: Session) -> None:
    session.run("""
        SELECT alkstore.enqueue('p', '0') FROM generate_series(1, 10);
        SELECT alkstore.add_children('p', 9, 'p', '{10}')""")
    overdue = RECORDS.replace("'3000-01-01'", "'epoch'").replace("now()", "'epoch'")
    sweep = "SELECT alkstore.sweep_expired('q', 10)"
    session.run(overdue.format(11, 100))
    few = max(session.costs(sweep, 18)[1:])
    session.run(overdue.format(101, 30_000))
    assert session.costs(sweep, 2)[-1] < 2 * few
    session.run("SELECT alkstore.sweep_expired('q')")
    assert session.costs(sweep, 2)[-1] < 2 * few
