"""No call on PostgreSQL scans a table that has grown since it was analyzed.

A queue is often empty when autovacuum visits it. All indexes then look equally cheap to the
planner, including those that a statement would have to read from end to end.
"""

from collections.abc import Iterator
from functools import partial
from operator import sub
from pathlib import Path
from typing import Any

import pytest

from tests.python.conftest import Databases
from tests.python.helpers.bursts import CALLS, COPIES, FEATURES, copies, seed_calls
from tests.python.helpers.manual import blocks
from tests.python.helpers.postgres_costs import STORE_KEYED, Session, fresh_session
from tests.python.helpers.sample_calls import BEFORE, SAMPLES

pytestmark = pytest.mark.slow

INCIDENTS = Path(__file__).parents[4] / "docs/operations/incidents.md"

EXPECTED_SCANS = {
    # The name is this index's second column, and no hint keeps a lookup by name from using it.
    # Until the next ANALYZE, such a lookup can read a page for every 200 schedules.
    **{name: {"_schedule_due"} for name, sample in SAMPLES.items() if sample.roles == "scheduler"},
    # They look for claims among the queue's claimed and delayed jobs.
    **{name: {"_job_due"} for name in ("end_claims", "recover_claims")},
    **{name: {"_job_due"} for name in ("set_limit", "set_shared_limit")},
    # A session occasionally checks that the sequence is ahead of all offsets.
    **{name: {"_consumer"} for name in ("publish", "publish_batch")},
    "check_in": {"_activity_pkey"},  # one check-in in a minute merges those of all workers
    # An erasure reads all schedules, and a bounded range of IDs (test_erasure_plans.py).
    "erase_tenant": {"_schedule"}
    | {
        f"_{table}_pkey"
        for table in ("job", "dead_job", "child", "ended_batch", "attempt", "status")
    },
}

PASS_COPIED_IDS = """
    SELECT setval(oid, 1000000000) FROM pg_class
    WHERE relnamespace = 'alkstore'::regnamespace AND relkind = 'S' AND relname ~ '_seq$'"""
TABLES = """
    SELECT relname, array_agg(ARRAY[attname::text, atttypid::regtype::text] ORDER BY attnum)
    FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped
    WHERE relnamespace = 'alkstore'::regnamespace AND relkind = 'r'
      AND relname NOT IN ('_setting', '_deletion_scan', '_two_phase')
    GROUP BY relname"""
# The rows read from each table and index. Entries that an index rejects itself are not counted, so
# they are estimated from its pages, apart from those that lookups and writes need.
READS = """
    SELECT relname, ARRAY[pg_stat_get_xact_tuples_returned(oid), coalesce(200 * (
      pg_stat_get_xact_blocks_fetched(oid) - 3 * (pg_stat_get_xact_numscans(oid)
      + pg_stat_get_xact_tuples_inserted(indrelid) + pg_stat_get_xact_tuples_updated(indrelid))
    ), 0)]
    FROM pg_class LEFT JOIN pg_index ON indexrelid = oid
    WHERE relnamespace = 'alkstore'::regnamespace AND relkind IN ('r', 'i')"""


def each_table(session: Session, statement: str) -> None:
    session.run("; ".join(statement.format(table) for table, _ in session.run(TABLES)))


def load(session: Session, schema: str, limit: str = "ALL") -> None:
    insert = f"INSERT INTO alkstore.{{0}} TABLE {schema}.{{0}} LIMIT {limit} ON CONFLICT DO NOTHING"
    session.run("SET session_replication_role = replica")  # disables triggers
    each_table(session, insert)
    session.run("RESET session_replication_role")


@pytest.fixture(scope="module")
def saved(quiet_databases: Databases) -> Iterator[Session]:
    """A database that has the rows to load in the schemas `burst` and `sample`."""
    with fresh_session(quiet_databases) as session:
        session.run("CREATE SCHEMA burst; CREATE SCHEMA sample")
        for call in seed_calls():
            session.run(f"SELECT alkstore.{call}")
        for table, columns in session.run(TABLES):
            assert session.run(f"SELECT 1 FROM alkstore.{table}"), f"seed_calls must fill {table}"
            session.run(f"CREATE TABLE burst.{table} AS {copies(f'alkstore.{table}', columns)}")
        each_table(session, "TRUNCATE alkstore.{0}")
        session.run(BEFORE)
        each_table(session, "CREATE TABLE sample.{0} AS TABLE alkstore.{0}")
        yield session


def scans(session: Session) -> dict[str, set[str]]:
    """Make and roll back every call, and return the tables and indexes it should not scan."""
    found: dict[str, set[str]] = {}
    for features in [], FEATURES:
        with session.connection.transaction(force_rollback=True):
            session.run("SELECT setval('alkstore._job_id_seq', max(id)) FROM sample._job")
            for call in features:
                assert session.run(f"SELECT alkstore.{call}")[0][0], call
            session.run(PASS_COPIED_IDS)
            session.run("SAVEPOINT call")
            before = dict(session.run(READS))
            for call in CALLS:
                # Deferred triggers are part of the call.
                session.run(
                    f"SELECT alkstore.{call}; SET CONSTRAINTS ALL IMMEDIATE; ROLLBACK TO call"
                )
                after = dict(session.run(READS))
                read = {
                    name
                    for name in after
                    if max(map(sub, after[name], before[name], strict=False)) >= COPIES
                }
                function = call.partition("(")[0]
                if unexpected := read - EXPECTED_SCANS.get(function, set()):
                    found.setdefault(function, set()).update(unexpected)
                before = after
    return found


def analyze(session: Session, state: str) -> None:
    """Gather statistics while the tables are in this state."""
    each_table(session, "TRUNCATE alkstore.{0}")
    session.run("DELETE FROM pg_statistic WHERE starelid::regclass::text LIKE 'alkstore.%'")
    if state.startswith("emptied"):
        load(session, "burst", limit="1000")
        each_table(session, "ANALYZE alkstore.{0}; DELETE FROM alkstore.{0}")
    else:
        load(session, "sample")
    tables = ", ".join(f"alkstore.{table}" for table, _ in session.run(TABLES))
    session.run(f"VACUUM (ANALYZE, TRUNCATE {state != 'emptied'}) {tables}")
    if state == "emptied and shrunk":  # as if the earlier rows had been in no partial index
        partial_indexes = "SELECT indexrelid::regclass FROM pg_index WHERE indpred IS NOT NULL"
        for (index,) in session.run(partial_indexes):
            session.run(f"REINDEX INDEX {index}")


@pytest.mark.parametrize("state", ["nearly empty", "emptied", "emptied and shrunk"])
def test_no_call_scans_a_burst(saved: Session, state: str) -> None:
    analyze(saved, state)
    load(saved, "sample")
    with Session(saved.url) as early, Session(saved.url) as late:
        early.advance(2)
        late.advance(2)
        early.run("SET plan_cache_mode = force_generic_plan")
        assert scans(early) == {}  # caches the plans
        load(saved, "burst")
        assert (scans(early), scans(late)) == ({}, {})


def test_a_keyed_job_is_cheap_after_a_burst(session: Session) -> None:
    job = "SELECT alkstore.ack(queue, job_id, attempt) FROM alkstore.claim('q', 'w')"
    add = partial(STORE_KEYED.format, ready="true", key="md5(random()::text)", turn=1)
    session.run(add(count=1_000))
    session.run(
        "SELECT alkstore.ack_batch('q', array_agg(job_id)) FROM alkstore.claim('q', 'w', 1000)"
    )
    session.run("VACUUM ANALYZE alkstore._job, alkstore._keyed_job")
    session.run(add(count=120))
    session.cost(job)  # caches the plans
    session.run(add(count=20_000))
    assert session.cost(job) <= 100
    assert session.run(job) == [(True,)]


def rows_handled(node: dict[str, Any]) -> float:
    """Count the rows that the nodes of a plan have returned or rejected."""
    rows = node["Actual Rows"] + sum(node[key] for key in node if key.startswith("Rows Removed"))
    return float(rows * node["Actual Loops"] + sum(map(rows_handled, node.get("Plans", []))))


@pytest.mark.parametrize("state", ["nearly empty", "full"])
def test_the_sql_for_incidents_is_linear(saved: Session, state: str) -> None:
    analyze(saved, "nearly empty")
    load(saved, "burst")
    saved.run(PASS_COPIED_IDS)
    saved.run("""
        SELECT alkstore.enqueue_batch('emails/tenant=acme', json_agg('{"task": "send"}'::json))
        FROM generate_series(1, 3000);
        SELECT alkstore.claim('emails/tenant=acme', 'worker-1', 1000);
        SELECT alkstore.schedule('nightly', '@every 1s', 'q', '0');
        SELECT alkstore.pause_schedule('nightly');
        UPDATE alkstore._job SET payload = '{}' WHERE id = 7;  -- the page corrects this job
        UPDATE alkstore._dead_job SET payload = '{}' WHERE id = 7;
        INSERT INTO alkstore._task_activity
        SELECT queue, task, 3600, date_trunc('hour', started_at) - interval '2 days',
          done, retried, failed, took_ms, waited_ms, took, waited
        FROM alkstore._task_activity ON CONFLICT DO NOTHING;
        UPDATE alkstore._dead_job SET died_at = now()""")
    if state == "full":
        each_table(saved, "ANALYZE alkstore.{0}")
    [(jobs,)] = saved.run("SELECT count(*) FROM alkstore.jobs")
    examples = [each.partition("-- SQLite")[0] for each in blocks(INCIDENTS.read_text(), "sql")]
    *statements, _ = "".join(examples).split(";")
    assert statements
    with Session(saved.url) as session:
        session.advance(60)  # the workers are now silent
        session.run("SELECT alkstore.fire_schedules('nightly'); SET jit = off")
        for statement in statements:
            with session.connection.transaction(force_rollback=True):
                explain = "EXPLAIN (ANALYZE, BUFFERS, TIMING OFF, FORMAT JSON) "
                plan = session.run(explain + statement)[0][0][0]["Plan"]
            pages = plan["Shared Hit Blocks"] + plan["Shared Read Blocks"]
            assert pages + rows_handled(plan) < 50 * jobs, statement
