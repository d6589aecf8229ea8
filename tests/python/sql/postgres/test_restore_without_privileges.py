"""[privileges] After a restore without privileges, a grant gives a role that role and no more."""

import subprocess

import psycopg
import pytest

from alkstore._engines.installers import installer
from alkstore.cli.main import main
from tests.harness import releases
from tests.harness.features import use_every_feature
from tests.python.helpers.every_call import make_every_call
from tests.python.helpers.postgres_install import ALREADY
from tests.python.helpers.roles import KINDS

pytestmark = pytest.mark.slow

ACCESS = """
    SELECT proname::text FROM pg_proc
    WHERE pronamespace = 'alkstore'::regnamespace
      AND has_function_privilege(%(role)s, oid, 'EXECUTE')
    UNION
    SELECT relname || CASE privilege WHEN 'SELECT' THEN '' ELSE ' ' || privilege END
    FROM pg_class, unnest('{SELECT,UPDATE}'::text[]) privilege
    WHERE relnamespace = 'alkstore'::regnamespace AND relkind IN ('r', 'v', 'S')
      AND has_table_privilege(%(role)s, oid, privilege)"""


def dump(url, options=("--no-privileges",)):
    command = ["pg_dump", "--schema-only", *options, "--no-owner", url]
    text = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    return "\n".join(line for line in text.splitlines() if not line.startswith("\\"))


class Database:
    """A connection in a transaction that is rolled back, so that roles do not outlive the test."""

    def __init__(self, connection):
        self.connection = connection
        self.warnings = []
        connection.add_notice_handler(lambda notice: self.warnings.append(notice.message_primary))

    def run(self, sql):
        cursor = self.connection.execute(sql.encode())
        return cursor.fetchall() if cursor.description else []

    def access(self, role):
        return {name for (name,) in self.connection.execute(ACCESS, {"role": role})}

    def rights(self, *kinds):
        return {
            name for kind in kinds for name in self.run(f"SELECT alkstore._rights('{kind}')")[0][0]
        }

    def recreate(self, *routines):
        """Drop and create the routines, as a schema-diff tool does."""
        for name in routines:
            [(definition,)] = self.run(f"SELECT pg_get_functiondef('alkstore.{name}'::regproc)")
            self.run(f"DROP ROUTINE alkstore.{name}; {definition}")

    def findings(self):
        return self.run("""
            SELECT finding, subject, detail, remedy FROM alkstore.doctor
            WHERE finding IN ('missing grants', 'open to everybody')""")


@pytest.fixture(scope="module")
def schema_dump(databases):
    return dump(databases.url(databases.template))


@pytest.fixture(scope="module")
def url(databases):
    name = databases.create()
    yield databases.url(name)
    databases.drop(name)


@pytest.fixture
def empty(url):
    with psycopg.connect(url) as connection, connection.transaction(force_rollback=True):
        connection.execute("CREATE ROLE app; CREATE ROLE watcher; CREATE ROLE team")
        yield Database(connection)


@pytest.fixture
def restored(empty, schema_dump):
    empty.run(schema_dump)
    return empty


@pytest.mark.parametrize("kind", KINDS)
def test_a_grant_gives_only_its_role(restored, kind):
    restored.run(f"SELECT alkstore.grant_{kind}('app')")
    assert restored.access("app") == restored.rights(kind)
    assert restored.access("public") == set()
    assert (restored.findings(), restored.warnings) == ([], [])


@pytest.mark.parametrize("grantee", ["PUBLIC", "watcher", "team"])
@pytest.mark.parametrize("hardened", [False, True])
def test_default_privileges_give_nothing_more(empty, schema_dump, grantee, hardened):
    empty.run("GRANT team TO watcher")
    if hardened:
        empty.run("ALTER DEFAULT PRIVILEGES REVOKE ALL ON FUNCTIONS FROM PUBLIC")
    for objects in ("FUNCTIONS", "TABLES", "SEQUENCES"):
        empty.run(f"ALTER DEFAULT PRIVILEGES GRANT ALL ON {objects} TO {grantee}")
    empty.run(schema_dump)
    empty.run("SELECT alkstore.grant_producer('app'), alkstore.grant_viewer('watcher')")
    assert empty.access("app") == empty.rights("producer")
    assert empty.access("watcher") == empty.rights("viewer")


def test_a_role_that_depended_on_public_works_until_it_gets_its_own_grant(restored):
    restored.run("GRANT USAGE ON SCHEMA alkstore TO app")
    restored.run("SELECT alkstore.grant_viewer('watcher')")
    assert restored.access("watcher") == restored.rights("viewer")
    assert restored.warnings == [
        "role app could make every call in schema alkstore through PUBLIC, and keeps that access"
    ]
    restored.run("SET ROLE app")
    assert restored.run("SELECT alkstore.cancel('q', alkstore.enqueue('q', '1'))") == [(True,)]
    restored.run("RESET ROLE")
    assert [row[:2] for row in restored.findings()] == [("missing grants", "app")]

    restored.run("SELECT alkstore.grant_producer('app'), alkstore.grant_worker('app')")
    assert restored.access("app") == restored.rights("producer", "worker")
    assert restored.findings() == []


def test_a_viewer_that_an_earlier_grant_left_open_is_restricted(restored):
    restored.run("SELECT alkstore._grant('watcher', 'viewer')")
    restored.run("SELECT alkstore.grant_producer('app')")
    assert restored.access("watcher") == restored.rights("viewer")
    assert restored.warnings == [
        "role watcher could call every function in schema alkstore through PUBLIC, "
        "and now has only its own grants"
    ]


@pytest.mark.parametrize("remedy", [0, 1])
def test_doctor_reports_usage_granted_by_hand(restored, remedy):
    """[doctor] Either remedy is enough."""
    restored.run("GRANT USAGE ON SCHEMA alkstore TO watcher")
    findings = restored.findings()
    assert [row[:3] for row in findings] == [
        (
            "missing grants",
            "watcher",
            "this role can call every function, although no grant function was run for it",
        ),
        (
            "open to everybody",
            "functions",
            "every role with USAGE on the schema can use all functions, "
            "as after a restore without privileges",
        ),
    ]
    restored.run(findings[remedy][3])
    assert "cancel" not in restored.access("watcher")
    assert restored.findings() == []


def test_only_the_owner_can_grant(restored):
    restored.run("GRANT USAGE ON SCHEMA alkstore TO app WITH GRANT OPTION; SET ROLE app")
    with pytest.raises(psycopg.errors.InsufficientPrivilege, match="role app cannot grant access"):
        restored.run("SELECT alkstore.grant_viewer('watcher')")


def test_deliberate_grants_stay(empty):
    empty.run(installer("postgres"))
    empty.run("""
        GRANT EXECUTE ON FUNCTION alkstore.enqueue TO PUBLIC;
        GRANT SELECT ON alkstore.queue_stats TO PUBLIC;
        GRANT USAGE ON SCHEMA alkstore TO app;
        GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA alkstore TO app""")
    before = empty.access("app")
    empty.run("SELECT alkstore.grant_viewer('app')")
    assert empty.access("public") == {"enqueue", "queue_stats"}
    assert empty.access("app") == before | empty.rights("viewer")


def test_a_schema_that_is_open_to_public_stays_open_with_a_warning(empty):
    empty.run(releases.installer("0.4.1", "postgres"))
    empty.run("""
        GRANT USAGE ON SCHEMA alkstore TO PUBLIC;
        GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA alkstore TO PUBLIC""")
    empty.run(installer("postgres"))
    empty.run("SELECT alkstore.grant_viewer('watcher')")
    assert empty.warnings[-1] == (
        "every role, including watcher, can call every function in schema alkstore"
    )
    empty.run("SET ROLE app")
    assert empty.run("SELECT alkstore.enqueue('q', '1')") == [(1,)]


def test_a_restored_earlier_release_is_upgraded_and_restricted(empty, empty_pg_url):
    with psycopg.connect(empty_pg_url, autocommit=True) as source:
        source.execute(releases.installer("0.1.0", "postgres").encode())
    empty.run("ALTER DEFAULT PRIVILEGES GRANT ALL ON FUNCTIONS TO watcher")
    empty.run(dump(empty_pg_url))
    empty.run(installer("postgres"))
    assert empty.run("SELECT has_schema_privilege('watcher', 'alkstore', 'USAGE')") == [(False,)]
    empty.run("SELECT alkstore.grant_viewer('watcher')")
    assert empty.access("watcher") == empty.rights("viewer")


@pytest.mark.parametrize("release", [None, "0.24.1"])
def test_the_installer_repairs_the_privileges_of_recreated_routines(empty, release):
    empty.run(releases.installer(release, "postgres") if release else installer("postgres"))
    empty.run("SELECT alkstore.grant_worker('app'), alkstore.grant_viewer('watcher')")
    empty.recreate("claim_next", "run_jobs", "cancel", "revoke_all")
    empty.run("""
        GRANT EXECUTE ON FUNCTION alkstore.cancel TO team;
        GRANT EXECUTE ON FUNCTION alkstore.version TO PUBLIC;
        CREATE FUNCTION alkstore.own() RETURNS int RETURN 1""")
    empty.run(installer("postgres"))
    assert empty.access("public") == {"version", "own"}
    assert empty.access("team") == {"version", "own", "cancel"}
    assert empty.access("watcher") == empty.rights("viewer") | {"own"}
    assert empty.access("app") == empty.rights("worker") | {"own"}
    assert empty.warnings[-1].endswith("routines: cancel, claim_next, revoke_all, run_jobs")
    empty.run(installer("postgres"))
    assert empty.warnings[-1] == ALREADY


def test_the_command_reports_the_repair(pg_url, capsys):
    with psycopg.connect(pg_url) as connection:
        Database(connection).recreate("claim_next")
    assert main(["install", pg_url]) == 0
    repaired, warning = capsys.readouterr().out.splitlines()
    assert repaired.startswith("repaired alkstore")
    assert "default right to execute claim_next." in warning


def test_the_installer_only_warns_a_role_that_cannot_revoke(empty):
    empty.run(installer("postgres"))
    empty.recreate("claim_next")
    empty.run("SET ROLE app")
    empty.run(installer("postgres"))
    assert empty.warnings[-2:] == [
        ALREADY,
        "PUBLIC can execute these recreated alkstore routines: claim_next",
    ]


def test_the_installer_keeps_restored_grants_to_public(empty, pg_url):
    with psycopg.connect(pg_url, autocommit=True) as source:
        source.execute("GRANT EXECUTE ON ALL ROUTINES IN SCHEMA alkstore TO PUBLIC")
    empty.run(dump(pg_url, options=()))
    granted = empty.access("public")
    empty.recreate("claim_next")
    empty.run(installer("postgres"))
    assert granted - empty.access("public") == {"claim_next"}


def test_calls_need_no_stored_row(empty_pg_url):
    """[dump] On a schema-only dump of an upgraded database, and after emptying every table."""
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        connection.execute(releases.installer("0.1.0", "postgres").encode())
        use_every_feature(empty_pg_url)
        connection.execute(installer("postgres").encode())
        text = dump(empty_pg_url)
        connection.execute("DROP SCHEMA alkstore CASCADE")
        connection.execute(text.encode())
        make_every_call(connection)
        [(tables,)] = connection.execute("""
            SELECT string_agg(oid::regclass::text, ', ') FROM pg_class
            WHERE relnamespace = 'alkstore'::regnamespace AND relkind = 'r'""")
        connection.execute(f"TRUNCATE {tables} RESTART IDENTITY".encode())
        make_every_call(connection)
