"""[plans] A step of an erasure or a purge costs the same beside any number of tenants and jobs."""

import pytest

from tests.python.helpers.postgres_costs import fresh_session
from tests.python.helpers.sqlite_costs import STATISTICS, StepCounter

pytestmark = pytest.mark.slow

# With n = 10, the first two delete 10 records, and the others only read their window.
CALLS = (
    "erase_tenant{}('acme', 10)",
    "purge_history{}('q', 0, 10)",
    "erase_tenant{}('nobody', 10)",
    "purge_history{}('q', 60, 10)",
)
# Every ID has a row in five tables. The first 200 are acme's, and the others have 10,000 tenants.
NUMBERS = """
    WITH RECURSIVE numbers(i) AS (
      SELECT {first} UNION ALL SELECT i + 1 FROM numbers WHERE i < {last})
    SELECT i, 'q/tenant=' || CASE WHEN i <= 200 THEN 'acme' ELSE 't' || (10000 + i / 3) END"""
FILL = f"""
    INSERT INTO {{jobs}}(
      id, queue, payload, priority, max_attempts, visibility_timeout_s, backoff_base_s, created_at,
      run_at, due_at, ready)
    {NUMBERS}, '0', 0, 3, 300, 5, {{now}}, {{now}}, {{now}}, true FROM numbers;
    INSERT INTO {{prefix}}attempt(
      job_id, queue, attempt, outcome, worker_id, run_at, claimed_at, ended_at, prune_at)
    {NUMBERS}, 1, 'retried', 'w', {{now}}, {{now}}, {{now}}, {{now}} FROM numbers;
    INSERT INTO {{prefix}}child({{id}}, queue, parent_id, outcome{{watched}})
    {NUMBERS}, 0, 'dead'{{false}} FROM numbers;
    INSERT INTO {{prefix}}status({{id}}, queue, state, created_at, ended_at, prune_at)
    {NUMBERS}, 'cancelled', {{now}}, {{now}}, {{now}} FROM numbers;
    INSERT INTO {{prefix}}ended_batch(
      {{id}}, queue, state, total, remaining, dead, cancelled, created_at, ended_at, prune_at)
    {NUMBERS}, 'done', 1, 0, 0, 0, {{now}}, {{now}}, {{now}} FROM numbers"""


def assert_similar(few, many):
    assert all(b <= 1.3 * a for a, b in zip(few, many, strict=True)), (few, many)


def test_the_steps_on_sqlite():
    database = StepCounter()
    names = {"jobs": "__alkstore_job_2", "prefix": "__alkstore_", "now": 1_000_000_000}
    names |= {"id": "id", "watched": "", "false": ""}

    def costs():
        calls = {call: (f"INSERT INTO alkstore_{call.format(' VALUES ')}", []) for call in CALLS}
        return [*database.costs(calls).values()]

    database.connection.execute(FILL.format(first=1, last=3000, **names))
    few = costs()
    database.connection.execute(FILL.format(first=3001, last=30_000, **names))
    assert_similar(few, costs())
    for statistics in STATISTICS.values():
        database.mislead(statistics)
        # SQLite scans a table that ANALYZE saw with a few rows, and INDEXED BY cannot name the
        # rowid ranges that an erasure reads. Only the purges stay bounded then.
        calls = slice(None) if statistics.startswith("1000000") else slice(1, None, 2)
        assert_similar(few[calls], costs()[calls])


def test_the_steps_on_postgres(databases):
    names = {"jobs": "alkstore._job", "prefix": "alkstore._", "now": "alkstore._now()"}
    names |= {"id": "job_id", "watched": ", watched", "false": ", false"}

    def costs():
        pages = {}
        for call in CALLS * 2:  # the first round plans the statements
            with session.connection.transaction(force_rollback=True):
                pages[call] = session.pages(f"SELECT alkstore.{call.format('')}")
        return [*pages.values()]

    with fresh_session(databases) as session:
        for table in ("_attempt", "_ended_batch", "_status"):
            session.run(f"ALTER TABLE alkstore.{table} SET (autovacuum_enabled = off)")
        session.run("ANALYZE alkstore._job, alkstore._attempt, alkstore._child")
        costs()
        session.run(FILL.format(first=1, last=3000, **names))
        few = costs()
        session.run(FILL.format(first=3001, last=30_000, **names))
        assert_similar(few, costs())
        session.run("ANALYZE alkstore._job, alkstore._attempt, alkstore._child")
        assert_similar(few, costs())
