"""The documented installation and grants, run by the roles that a managed service offers."""

import os
import re
import subprocess
import sys
from pathlib import Path

import psycopg
import pytest

import alkstore
from alkstore._engines.installers import SCHEMA_VERSION, installer
from tests.harness import releases
from tests.harness.features import OWN, use_every_feature
from tests.harness.server import URL_VARIABLE
from tests.python.helpers.every_call import make_every_call

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[4]
PAGES = "".join(
    (ROOT / "docs" / name).read_text(encoding="utf-8")
    for name in ("operations/postgres-installation.md", "operations/roles.md")
)
UNINSTALL = (ROOT / "sql/postgres/uninstall.sql").read_text(encoding="utf-8")
INSTALL = "-- Run the installer here.\n"
ROLES = ("shop_web", "shop_worker", "shop_monitor", "mailer", "alkstore_owner", "tenant", "admin")
SUFFIX = f"_managed_{os.getpid()}"
OWNERS = """
    SELECT DISTINCT proowner::regrole::text FROM pg_proc
    WHERE pronamespace = 'alkstore'::regnamespace"""


def renamed(text):
    """Roles and databases belong to the whole server, so each process uses its own names."""
    return re.sub(rf"\b({'|'.join(ROLES)}|app)\b", rf"\1{SUFFIX}", text)


def documented(start):
    blocks = re.findall(r"^```\w+\n(.*?)^```$", PAGES, re.MULTILINE | re.DOTALL)
    [block] = [block for block in blocks if block.startswith(start)]
    return renamed(block)


def url(role, database="app"):
    address = os.environ[URL_VARIABLE].rpartition("@")[2].partition("/")[0]
    return f"postgresql://{renamed(role)}:secret@{address}/{renamed(database)}"


def run(role, sql, database="app"):
    with psycopg.connect(url(role, database), autocommit=True) as connection:
        cursor = connection.execute(sql.encode())
        return cursor.fetchall() if cursor.description else []


def assert_works_and_uninstalls(role, owner):
    assert run(role, OWNERS) == [(renamed(owner),)]
    with psycopg.connect(url(role), autocommit=True) as connection:
        make_every_call(connection)
    assert run(role, "SELECT finding FROM alkstore.doctor WHERE finding ~ 'grants|open'") == []
    run(role, f"SET alkstore.uninstall = 'with jobs'; {UNINSTALL}")
    assert run(role, "SELECT to_regnamespace('alkstore')") == [(None,)]


@pytest.fixture(autouse=True)
def managed_server():
    with psycopg.connect(os.environ[URL_VARIABLE], autocommit=True) as superuser:
        superuser.execute(renamed("CREATE ROLE admin LOGIN CREATEROLE CREATEDB PASSWORD 'secret'"))
        run("admin", renamed("CREATE DATABASE app"), "postgres")
        yield
        superuser.execute(renamed("DROP DATABASE app WITH (FORCE)"))
        superuser.execute(renamed(f"DROP ROLE IF EXISTS {', '.join(ROLES)}"))


def test_an_administrator_installs_grants_upgrades_and_uninstalls():
    earlier = releases.installer("0.4.1", "postgres")
    run("admin", documented("CREATE ROLE alkstore_owner").replace(INSTALL, earlier))
    use_every_feature(url("admin"))
    grants = documented("CREATE ROLE shop_web").replace("LOGIN", "LOGIN PASSWORD 'secret'")
    run("admin", re.sub(".*grant_application.*", "", grants))  # 0.4.1 has no grant_application
    run("admin", renamed("CREATE ROLE mailer LOGIN PASSWORD 'secret'"))
    run("admin", renamed("SELECT alkstore.grant_worker('mailer')"))
    assert run("shop_web", "SELECT alkstore.enqueue('q', '1')") == [(1,)]

    alkstore.install(url("admin"))
    with alkstore.open(url("mailer")) as store:
        assert store.queue("q").claim_one("w").ack()
    assert run("shop_monitor", "SELECT alkstore.version()") == [(SCHEMA_VERSION,)]
    run("admin", renamed("SELECT alkstore.grant_viewer('mailer')"))
    assert run("mailer", f"SELECT count(*) FROM alkstore.jobs WHERE {OWN}") == [(0,)]
    doctor = [sys.executable, "-m", "alkstore", "doctor", "--url", url("admin")]
    assert "short sight" in subprocess.run(doctor, capture_output=True, text=True).stdout
    assert_works_and_uninstalls("admin", "alkstore_owner")


def test_an_administrator_installs_from_another_session():
    before, _, after = documented("CREATE ROLE alkstore_owner").partition(INSTALL)
    run("admin", before)
    command = re.sub(r"postgresql://\S+", url("admin"), documented("PGOPTIONS"))
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    subprocess.run(command, shell=True, check=True, env={**os.environ, "PATH": path})
    run("admin", after)
    assert_works_and_uninstalls("admin", "alkstore_owner")


@pytest.mark.parametrize("earlier", [None, "0.1.0"])
def test_a_role_that_only_owns_the_schema_can_install_and_upgrade(earlier):
    setup = """
        CREATE ROLE tenant LOGIN PASSWORD 'secret';
        CREATE ROLE shop_web LOGIN PASSWORD 'secret';
        GRANT tenant TO CURRENT_USER;
        REVOKE TEMPORARY ON DATABASE app FROM PUBLIC;
        CREATE SCHEMA alkstore AUTHORIZATION tenant"""
    run("admin", renamed(setup))
    if earlier:
        run("tenant", releases.installer(earlier, "postgres"))
        use_every_feature(url("tenant"))
    run("tenant", installer("postgres"))
    run("tenant", renamed("SELECT alkstore.grant_producer('shop_web')"))
    assert run("shop_web", "SELECT alkstore.enqueue('q', '1')") == [(1,)]
    assert_works_and_uninstalls("tenant", "tenant")


def test_an_administrator_restores_a_dump_without_owners_and_privileges(pg_url):
    dump = subprocess.check_output(["pg_dump", "--no-owner", "--no-privileges", pg_url])
    restore = ["psql", "-Xq", "-v", "ON_ERROR_STOP=1", url("admin")]
    subprocess.run(restore, input=dump, check=True, stdout=subprocess.DEVNULL)
    run("admin", renamed("CREATE ROLE shop_monitor LOGIN PASSWORD 'secret'"))
    run("admin", renamed("SELECT alkstore.grant_viewer('shop_monitor')"))
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        run("shop_monitor", "SELECT alkstore.cancel('q', 1)")
    assert_works_and_uninstalls("admin", "admin")


@pytest.mark.parametrize(
    ("wrapper", "newline"),
    [("{}", "\n"), ("BEGIN;\n{}\nCOMMIT;\n-- sent by the editor", "\r\n")],
    ids=["alone", "transaction-crlf"],
)
@pytest.mark.parametrize("upgrade", [False, True])
@pytest.mark.sampled
def test_a_sql_editor_runs_the_committed_installer(upgrade, wrapper, newline):
    script = (ROOT / "docs/install/alkstore-postgres.sql").read_text(encoding="utf-8")
    query = wrapper.format(script).replace("\n", newline)
    run("admin", releases.installer("0.19.0", "postgres") if upgrade else query)
    run("admin", "SELECT alkstore.enqueue('kept', '7')")
    run("admin", query)
    claim = "SELECT alkstore.version(), payload::text FROM alkstore.claim('kept', 'editor')"
    assert run("admin", claim) == [(SCHEMA_VERSION, "7")]
    assert_works_and_uninstalls("admin", "admin")
