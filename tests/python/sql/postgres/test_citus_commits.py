"""[tx-enqueue] On Citus, a COMMIT that fails on the coordinator changes nothing on a node."""

from contextlib import contextmanager

import psycopg
import pytest

from alkstore._engines.installers import installer
from tests.harness.releases import ROOT, read_file
from tests.python.helpers.sample_calls import BEFORE, SAMPLES
from tests.python.sql.citus_cluster import execute, open_cluster
from tools.lint.citus import MOVED

pytestmark = pytest.mark.slow

CONFLICT = """
    BEGIN ISOLATION LEVEL SERIALIZABLE;
    SELECT count(*) FROM {0}.account;
    INSERT INTO {0}.account VALUES (1)"""


@pytest.fixture(scope="module")
def cluster():
    with open_cluster() as cluster:
        yield cluster


@contextmanager
def failing_commit(url, schema):
    """Yield a connection whose transaction fails at the end of its COMMIT, after Citus's step."""
    with (
        psycopg.connect(url, autocommit=True) as winner,
        psycopg.connect(url, autocommit=True) as loser,
    ):
        for connection in (winner, loser):
            connection.execute(CONFLICT.format(schema))
        yield loser
        winner.execute("COMMIT")
        with pytest.raises(psycopg.errors.SerializationFailure):
            loser.execute("COMMIT")


def test_no_call_survives_a_failed_commit(cluster):
    with cluster.installed() as site:

        def set_clock(second):
            site.sql(f"""
                CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz
                LANGUAGE sql VOLATILE AS 'SELECT to_timestamp({second})'""")

        def stored():
            rows = (f"SELECT t::text FROM (TABLE alkstore.{table} OFFSET 0) t" for table in MOVED)
            return sorted(site.sql(" UNION ALL ".join(rows)))

        set_clock(1_000_000_000)
        site.sql("CREATE TABLE alkstore.account (id int)")
        for statement in BEFORE.split(";")[1:]:
            site.sql(statement)
        set_clock(1_000_000_002)
        before = stored()
        for call in (call for sample in SAMPLES.values() if sample.writes for call in sample.calls):
            with failing_commit(site.owner, site.schema) as connection:
                connection.execute(
                    f"SELECT alkstore.{call}".replace("alkstore.", f"{site.schema}.")
                )
            assert stored() == before, call


def test_an_empty_claim_prepares_no_transaction(cluster):
    with cluster.installed() as site, psycopg.connect(site.owner, autocommit=True) as connection:
        # Citus records each transaction that it prepares, which would use up a transaction ID.
        next_id = "SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint"
        [(first,)] = connection.execute(next_id)
        for _ in range(50):
            connection.execute(f"SELECT {site.schema}.claim_next('empty', 'w')")
        [(last,)] = connection.execute(next_id)
        assert last - first < 25  # background processes use some


def test_a_routed_enqueue_does_not_survive_a_failed_commit(cluster):
    with cluster.new_database() as (later, add_citus):
        add_citus()
        nodes = "SELECT nodename, nodeport FROM pg_dist_node WHERE groupid > 0"
        for host, port in later.admin.execute(nodes).fetchall():
            local = {"host": host, "port": port, "options": "-c citus.enable_ddl_propagation=off"}
            execute(later.url, installer("postgres").encode(), **local)
        later.admin.execute(read_file("0.31.0", "sql/postgres/per_node.sql"))
        later.admin.execute((ROOT / "sql/postgres/per_node.sql").read_bytes())
        later.admin.execute("CREATE TABLE account (id int)")

        enqueue = "SELECT alkstore_nodes.enqueue('route', 'q', '1')"
        with failing_commit(later.url, "public") as connection:
            connection.execute(enqueue)
        [(job_id,)] = later.admin.execute(enqueue)
        listed = """
            SELECT result FROM run_command_on_workers(
              'SELECT array_agg(job_id) FROM alkstore.jobs') WHERE result <> ''"""
        assert later.admin.execute(listed).fetchall() == [(f"{{{job_id}}}",)]
