"""The Citus scripts, on plain PostgreSQL: stand-ins for Citus's functions record their calls."""

from contextlib import closing

import psycopg
import pytest

import alkstore
from alkstore.tasks import App, Cron
from tests.harness.server import Server
from tests.python.helpers.citus import CITUS
from tests.python.helpers.every_call import make_every_call
from tests.python.helpers.manual import ROOT, blocks, run
from tools.lint.citus import MOVED

pytestmark = pytest.mark.slow

PAGE = (ROOT / "docs/operations/citus.md").read_text()


def example(language, containing):
    (block,) = (block.strip() for block in blocks(PAGE, language) if containing in block)
    return block


def test_the_job_tables_are_moved_to_one_node_only_once(empty_pg_url: str) -> None:
    alkstore.install(empty_pg_url, schema="mail")
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        connection.execute(CITUS)
        for _ in range(2):
            run(f"cd {ROOT} && {example('sh', 'citus.sql')} {empty_pg_url}")
        *moved, local = connection.execute("TABLE pg_dist_partition")
        assert local == ("mail._two_phase", None, None)
        assert moved == [
            ("mail._job", None, "none"),
            ("mail._dead_job", None, "mail._job"),
            ("mail._keyed_job", None, "mail._dead_job"),
            ("mail._attempt", None, "mail._keyed_job"),
            ("mail._child", None, "mail._attempt"),
            ("mail._batch", None, "mail._child"),
            ("mail._batch_tally", None, "mail._batch"),
            ("mail._ended_batch", None, "mail._batch_tally"),
            ("mail._status", None, "mail._ended_batch"),
        ]
        assert {name.removeprefix("mail.") for name, *_ in moved} == MOVED

        def functions_with(setting):
            query = "SELECT proname FROM pg_proc WHERE proconfig::text ~ %s"
            return {name for (name,) in connection.execute(query, [setting])}

        assert functions_with("plan_cache_mode") == set()
        assert functions_with("propagate_set_commands") == {
            "_begin",
            "_count_backlog",
            "_fire_keyed",
            "_make_way",
        }
        assert functions_with("DateStyle") >= {"enqueue", "claim", "_doctor_jobs"}
        make_every_call(connection, "mail")


def test_internal_lock_timeouts_do_not_change_the_setting_of_the_caller(pg_url):
    with psycopg.connect(pg_url) as connection:
        connection.execute("SET LOCAL lock_timeout = '7s'")
        connection.execute(
            "SELECT alkstore.schedule('s', '@every 1h', 'q', '1', serial_key => 'k')"
        )
        connection.execute("UPDATE alkstore._schedule SET next_run_at = now() - interval '1 s'")
        for call in ("fire_schedules()", "claim('q', 'w')"):
            assert connection.execute(f"SELECT alkstore.{call}").rowcount == 1
            assert connection.execute("SHOW lock_timeout").fetchone() == ("7s",)


@pytest.fixture(scope="module")
def cluster():
    """One server that plays both the node and the coordinator."""
    with Server(settings={"max_prepared_transactions": "1"}) as server:
        with psycopg.connect(server.url, autocommit=True) as connection:
            connection.execute(CITUS)
        urls = f"NODE_URL={server.url}; COORDINATOR_URL={server.url}"
        for script in ("install.sql", "per_node.sql", "per_node.sql"):
            run(f"cd {ROOT}; {urls}; {example('sh', script)}")
        yield server.url


def test_the_routing_function_is_delegated_and_private(cluster):
    with psycopg.connect(cluster) as connection:
        assert connection.execute("TABLE pg_dist_partition").fetchall() == [
            ("alkstore_nodes.route", "route", "none"),
            ("alkstore_nodes.two_phase", None, None),
        ]
        assert connection.execute(
            "SELECT DISTINCT key, beside, forced,"
            " has_function_privilege('public', function, 'EXECUTE') FROM delegated"
        ).fetchall() == [("route", "alkstore_nodes.route", True, False)]


def test_a_routed_enqueue_commits_in_two_phases_while_a_worker_listens(cluster):
    with (
        psycopg.connect(cluster, autocommit=True) as worker,
        psycopg.connect(cluster, autocommit=True) as producer,
    ):
        worker.execute("SELECT alkstore.wake_channel('emails')")
        for end in ("ROLLBACK", "COMMIT"):
            producer.execute("BEGIN")
            producer.execute(example("sql", "alkstore_nodes.enqueue"))
            producer.execute("PREPARE TRANSACTION 'job'")
            producer.execute(f"{end} PREPARED 'job'")
        claimed = worker.execute(
            "SELECT job_id, payload, serial_key FROM alkstore.claim('emails', 'w')"
        )
        assert claimed.fetchall() == [(2_000_001_000_002, {"to": 7}, "account 7")]


@pytest.mark.parametrize("when", ["delay_s => 50", "run_at => '2030-01-01'"])
def test_a_routed_enqueue_passes_on_every_option(cluster, when):
    options = (
        f"{when}, priority => 2, expires_s => 900000000, max_attempts => 4, unique_key => 'u',"
        " visibility_timeout_s => 5, backoff_base_s => 6, dead_letter_retention_s => 7"
    )
    with psycopg.connect(cluster) as connection:
        connection.execute(
            "CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz"
            " RETURN timestamptz '2029-01-01'"
        )
        connection.execute(f"SELECT alkstore.enqueue('plain', '1', {options})")
        connection.execute(f"SELECT alkstore_nodes.enqueue('r', 'routed', '1', {options})")
        plain, routed = connection.execute(
            "SELECT to_jsonb(j) - '{job_id,queue}'::text[] FROM alkstore.jobs j"
            " WHERE queue IN ('plain', 'routed')"
        )
        connection.rollback()
    assert routed == plain


def test_a_routed_enqueue_needs_a_route(cluster):
    refused = pytest.raises(psycopg.Error, match="invalid_name: route must not be NULL")
    with psycopg.connect(cluster) as connection, refused:
        connection.execute("SELECT alkstore_nodes.enqueue(NULL, 'q', '1')")


def test_the_script_refuses_a_database_without_citus(pg_url):
    refused = pytest.raises(psycopg.Error, match="does not have the extension citus")
    with psycopg.connect(pg_url) as connection, refused:
        connection.execute((ROOT / "sql/postgres/citus.sql").read_bytes())


@pytest.mark.parametrize(
    "removal", ["DELETE FROM pg_dist_partition", "DROP VIEW pg_dist_shard CASCADE"]
)
def test_calls_work_when_the_jobs_are_no_longer_distributed(empty_pg_url, removal):
    alkstore.install(empty_pg_url)
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        connection.execute(CITUS)
        connection.execute((ROOT / "sql/postgres/citus.sql").read_bytes())
        connection.execute(removal)
        connection.execute("DROP FUNCTION get_shard_id_for_distribution_column")
        make_every_call(connection, "alkstore")


def test_a_node_keeps_its_range_of_job_ids_when_the_scripts_run_again(cluster):
    with alkstore.open(cluster) as store:
        first = store.queue("ranges").enqueue(1)
        for script in ("install.sql", "per_node.sql"):
            run(f"psql -X -v ON_ERROR_STOP=1 -f {ROOT}/sql/postgres/{script} {cluster} 2>&1")
        assert (first // 10**12, store.queue("ranges").enqueue(2)) == (2, first + 1)


def test_a_node_without_an_installation_is_reported(empty_pg_url):
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        connection.execute(CITUS)
        with pytest.raises(psycopg.Error, match=r"range of job IDs to node:5432 \(schema"):
            connection.execute((ROOT / "sql/postgres/per_node.sql").read_bytes())


def test_the_coordinator_does_not_advise_installing(empty_pg_url):
    with psycopg.connect(empty_pg_url) as connection:
        connection.execute("CREATE SCHEMA alkstore_nodes")
    with pytest.raises(alkstore.NotInstalled, match="connect to a node") as raised:
        alkstore.open(empty_pg_url)
    assert "alkstore install" not in str(raised.value)
    with pytest.raises(alkstore.NotInstalled, match="alkstore install --schema mail"):
        alkstore.open(empty_pg_url, schema="mail")


def test_only_a_node_with_a_scheduler_stores_periodic_tasks(pg_url):
    with closing(App(pg_url)) as app, psycopg.connect(pg_url, autocommit=True) as connection:
        app.task(schedule=Cron("0 0 1 1 *"), name="yearly")(lambda: None)
        for scheduler, stored in ((False, 0), (True, 1)):
            app.worker(burst=True, scheduler=scheduler).run()
            assert connection.execute("TABLE alkstore.schedules").rowcount == stored
