"""The procedures do not lock out older packages, and replace the copies that users have made."""

import os
import subprocess
import sys
from contextlib import closing

import psycopg
import pytest

import alkstore
from tests.harness import releases
from tests.python.helpers.roles import Roles
from tests.python.helpers.slow_claims import slow_claims

pytestmark = pytest.mark.slow

HANDLER = "CREATE FUNCTION handle(json, text) RETURNS void LANGUAGE sql AS ''"
CALLS = ("run_jobs('q', 'handle', until_idle => true)", "sweep_all()")


@pytest.mark.parametrize("owns_database", [False, True])
def test_an_upgrade_keeps_the_schema_open_to_older_packages(empty_pg_url, owns_database):
    with closing(Roles(empty_pg_url)) as roles:
        admin, owner_url = roles.owner, roles.create("owner")
        database = f'DATABASE "{admin.info.dbname}"'
        with psycopg.connect(owner_url, autocommit=True) as owner:
            admin.execute(f'{HANDLER}; GRANT CREATE ON {database} TO "{owner.info.user}"')
            if owns_database:
                admin.execute(f'ALTER {database} OWNER TO "{owner.info.user}"')
            owner.execute(releases.installer("0.21.1", "postgres"))
        url = roles.create("worker", "viewer", "producer")

        def repair():
            admin.execute("DROP FUNCTION alkstore.pause")
            alkstore.install(owner_url)

        alkstore.install(owner_url)
        repair()
        program = f"import alkstore; alkstore.open({url!r}).queue('q').enqueue(1)"
        old = os.environ | {"PYTHONPATH": str(releases.unpacked("0.21.1"))}
        subprocess.run([sys.executable, "-c", program], env=old, check=True)

        with psycopg.connect(url, autocommit=True) as worker:
            for call in () if owns_database else CALLS:
                with pytest.raises(psycopg.Error, match="is disabled") as error:
                    worker.execute(f"CALL alkstore.{call}")
                admin.execute(error.value.diag.message_hint.partition(": ")[2])
            repair()
            for call in CALLS:
                worker.execute(f"CALL alkstore.{call}")
        with alkstore.open(url) as store:
            assert store.queue("q").get_job(1) is None
        admin.execute(f"ALTER {database} OWNER TO CURRENT_USER")


def test_earlier_copies_keep_working_and_can_be_replaced(pg_url):
    files = ("examples/sql/run_jobs.sql", "examples/sql/sweep.sql")
    earlier = [releases.read_file("0.21.1", file) for file in files]
    with psycopg.connect(pg_url, autocommit=True) as connection:
        connection.execute(HANDLER)
        for scripts in (earlier, [(releases.ROOT / file).read_text() for file in files]):
            connection.execute("SELECT alkstore.enqueue('q/tenant=a', '1')")
            for script, call in zip(scripts, CALLS, strict=True):
                connection.execute(script)
                connection.execute(f"CALL {call}")
            assert connection.execute("TABLE alkstore.jobs").fetchall() == []


@pytest.mark.parametrize("dump", [True, False])
def test_run_jobs_reports_a_cooldown_only_beside_an_old_snapshot(pg_url, dump):
    with closing(Roles(pg_url)) as roles:
        roles.owner.execute(HANDLER)
        url, warnings = roles.create("worker"), []
        with psycopg.connect(url, autocommit=True) as worker, slow_claims(pg_url, "q", dump=dump):
            worker.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
            worker.execute("CALL alkstore.run_jobs('q', 'handle', for_s => 2)")
    assert ["claiming less often" in each for each in warnings] == ([True] if dump else [])


def test_run_jobs_works_in_another_schema(empty_pg_url):
    alkstore.install(empty_pg_url, schema="other")
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        connection.execute("SELECT other.enqueue('q', '{}')")
        connection.execute("CALL other.run_jobs('q', 'json_object_field', until_idle => true)")
        assert connection.execute("TABLE other.jobs").fetchall() == []
