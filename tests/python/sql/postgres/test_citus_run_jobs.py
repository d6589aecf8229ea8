"""run_jobs on the cluster of `make test-citus`, where a job's row is locked on another server."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from tests.python.helpers.waiting import until
from tests.python.sql.citus_cluster import execute, open_cluster

pytestmark = pytest.mark.slow

# The payload is a statement, in which $1 to $3 are the claim.
HANDLER = """
    CREATE SCHEMA alkstore_app;
    CREATE TABLE alkstore_app.effects (queue text, attempt bigint);
    CREATE FUNCTION alkstore_app.handle(payload json, queue text, job_id bigint, attempt bigint)
    RETURNS void LANGUAGE plpgsql AS $$
    BEGIN
      INSERT INTO alkstore_app.effects VALUES (queue, attempt);
      EXECUTE payload #>> '{}' USING queue, job_id, attempt;
    END $$"""


@pytest.fixture(scope="module")
def site():
    with open_cluster() as cluster, cluster.installed() as site:
        app, worker = f"{site.schema}_app", f"{cluster.prefix}_worker"
        cluster.admin.execute(HANDLER.replace("alkstore_app", app))
        cluster.admin.execute(f"GRANT USAGE ON SCHEMA {app} TO {worker}")
        cluster.admin.execute(f"GRANT INSERT ON {app}.effects TO {worker}")
        cluster.admin.execute(f"GRANT {cluster.prefix}_viewer TO {worker}")
        yield site
        cluster.admin.execute(f"DROP SCHEMA {app} CASCADE")


def enqueue(site, name, statement, **options):
    with site.open("producer") as store:
        statement = statement.replace("alkstore.", f"{site.schema}.")
        return store.queue(name, **options).enqueue(statement, serial_key="k")


def run_jobs(site, name):
    call = f"CALL {site.schema}.run_jobs('{name}', '{site.schema}_app.handle', until_idle => true)"
    execute(site.url("worker"), call)


def effects(site, name):
    query = f"SELECT attempt FROM {site.schema}_app.effects WHERE queue = %s"
    return [attempt for (attempt,) in site.cluster.admin.execute(query, [name])]


@pytest.mark.parametrize(
    ("name", "statement", "expected"),
    [
        ("fail", "SELECT alkstore.fail($1, $2, $3)", (0, 0, 1)),
        ("retry", "SELECT alkstore.retry($1, $2, $3, delay_s => 600)", (0, 1, 0)),
        ("release", "SELECT alkstore.release($1, $2, $3, delay_s => 600)", (0, 0, 0)),
        ("ack", "SELECT alkstore.ack($1, $2, $3)", (1, 0, 0)),
        ("role", "SET LOCAL ROLE PREFIX_viewer", (1, 0, 0)),
    ],
)
def test_a_handlers_changes_commit_with_its_outcome(site, name, statement, expected):
    enqueue(site, name, statement.replace("PREFIX", site.cluster.prefix))
    run_jobs(site, name)
    counts = "SELECT sum(done), sum(retried), sum(failed) FROM alkstore.activity"
    assert (effects(site, name), site.sql(f"{counts} WHERE queue = '{name}'")) == ([1], [expected])


def test_a_job_is_left_to_its_handler_until_the_session_ends(site):
    admin = site.cluster.admin
    admin.execute("SELECT pg_advisory_lock(1)")
    job_id = enqueue(site, "dead", "SELECT pg_advisory_xact_lock($3)", visibility_timeout_s=600)
    with ThreadPoolExecutor() as pool:
        first = pool.submit(run_jobs, site, "dead")
        waiting = "SELECT pid FROM pg_locks WHERE NOT granted AND objid = 1"
        pid = until(lambda: admin.execute(waiting).fetchone())
        try:
            run_jobs(site, "dead")
            findings = site.sql("SELECT * FROM alkstore.doctor WHERE subject ~ 'dead'", "viewer")
            assert (effects(site, "dead"), findings) == ([], [])
        finally:
            admin.execute("SELECT pg_terminate_backend(%s::int, 60000::bigint)", pid)
        assert isinstance(first.exception(), psycopg.OperationalError)
    site.sql(f"SELECT id FROM alkstore._job WHERE id = {job_id} FOR UPDATE")  # waits for the node
    run_jobs(site, "dead")
    assert effects(site, "dead") == [2]


def test_a_job_that_was_interrupted_twice_backs_off(site):
    enqueue(site, "twice", "SELECT")
    for call in ("claim", "end_claims", "claim"):
        site.sql(f"SELECT alkstore.{call}('twice', 'sql:twice')")
    run_jobs(site, "twice")
    assert site.sql("SELECT condition FROM alkstore.jobs WHERE queue = 'twice'") == [("delayed",)]
