"""Installing on PostgreSQL with psql and with the single-file installer, and uninstalling."""

import itertools
import os
import re
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest
from psycopg import sql
from psycopg.errors import FeatureNotSupported, InsufficientPrivilege
from psycopg.errors import ObjectNotInPrerequisiteState as NotInPrerequisiteState

import alkstore
from alkstore._engines.installers import SCHEMA_VERSION, installer, migration_statements
from tests.python.conftest import Databases
from tests.python.helpers.catalog import snapshot, without_schema
from tests.python.helpers.postgres_install import (
    ALREADY,
    UNINSTALL,
    by_one_file,
    by_psql,
    ways,
)
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

_numbers = itertools.count(1)

Install = Callable[[str], list[str]]


@pytest.fixture
def connection(empty_pg_url: str) -> Iterator[psycopg.Connection]:
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        yield connection


@pytest.fixture(scope="module")
def reference(databases: Databases) -> list[str]:
    """A snapshot of an installation in the default schema."""
    with psycopg.connect(databases.url(databases.template), autocommit=True) as connection:
        return snapshot(connection)


@pytest.fixture
def stranger(connection: psycopg.Connection) -> Iterator[str]:
    """A role without any privileges."""
    name = f"alkstore_stranger_{os.getpid()}_{next(_numbers)}"
    role = sql.Identifier(name)
    connection.execute(sql.SQL("CREATE ROLE {}").format(role))
    yield name
    connection.execute("RESET ROLE")
    connection.execute(sql.SQL("REASSIGN OWNED BY {} TO CURRENT_USER").format(role))
    connection.execute(sql.SQL("DROP OWNED BY {}").format(role))
    connection.execute(sql.SQL("DROP ROLE {}").format(role))


def works(connection: psycopg.Connection, schema: str = "alkstore") -> None:
    """Check that the main calls work in `schema`."""
    run = sql.SQL("""
        SELECT {0}.enqueue('q', '1', max_attempts => 1);
        SELECT {0}.enqueue_batch('q', '[2, 3]');
        SELECT {0}.claim('q', 'w', 2);
        SELECT {0}.retry('q', 1, 1, 'e'), {0}.ack('q', 2, 1);
        SELECT {0}.schedule('s', '@every 1h', 'q', '4'), {0}.fire_schedules();
        SELECT {0}.acquire_lock('l', 'o', 60), {0}.outbox_enqueue('o', '5'), {0}.sweep_expired('q');
    """)
    connection.execute(run.format(sql.Identifier(schema)))
    stats = sql.SQL("SELECT queue, ready, dead FROM {}.queue_stats ORDER BY queue")
    assert connection.execute(stats.format(sql.Identifier(schema))).fetchall() == [
        ("__alkstore_outbox_o", 1, 0),
        ("q", 1, 1),
    ]


# -- identical installations -----------------------------------------------------------------------


def test_psql_and_the_single_file_installer_create_the_same_objects(
    empty_pg_url: str, reference: list[str]
) -> None:
    """The reference was created by the single-file installer."""
    by_psql(empty_pg_url)
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        assert snapshot(connection) == reference
        works(connection)


@pytest.mark.parametrize(
    "schema",
    [
        "Jobs-2",
        "ALKSTORE",
        "select",
        "a.b",
        " ",
        "ÜX-日本-😀",
        "q\"'%I$$;--",
        "'",
        "''",
        "$$",
        "$alkstore_body$",
        "$alkstore_installer$",
        "@alkstore@",
        "@extschema@",
        "\\",
        "%s",
        "x" * 63,
    ],
)
def test_any_schema_name_is_used_verbatim(
    empty_pg_url: str, reference: list[str], schema: str
) -> None:
    by_one_file(empty_pg_url, schema)
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        assert snapshot(connection, schema) == reference
        works(connection, schema)
        schemas = connection.execute("SELECT nspname FROM pg_namespace WHERE nspname !~ '^pg_'")
        assert {name for (name,) in schemas} == {"public", "information_schema", schema}


@pytest.mark.parametrize("schema", ["j", "p", "claim", "queue", "moment", "alkstore_jobs"])
def test_a_schema_can_have_the_name_of_an_internal_identifier(
    empty_pg_url: str, schema: str
) -> None:
    by_one_file(empty_pg_url, schema)
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        works(connection, schema)


def test_two_schemas_in_one_database_are_independent(
    empty_pg_url: str, reference: list[str]
) -> None:
    by_psql(empty_pg_url)
    by_one_file(empty_pg_url, "Jobs-2")
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        assert snapshot(connection) == reference
        assert snapshot(connection, "Jobs-2") == reference
        works(connection, "Jobs-2")
        assert connection.execute("SELECT count(*) FROM alkstore.jobs").fetchall() == [(0,)]


# -- repeated and concurrent installation ----------------------------------------------------------


@ways
def test_a_second_installation_changes_nothing(empty_pg_url: str, install: Install) -> None:
    assert install(empty_pg_url) == []
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        works(connection)
        everything = """
            SELECT (SELECT sum(xmin::text::bigint + oid::bigint) FROM pg_proc WHERE pronamespace = n.oid),
              (SELECT sum(xmin::text::bigint + oid::bigint) FROM pg_class WHERE relnamespace = n.oid),
              n.xmin::text, (SELECT json_agg(j) FROM alkstore.jobs j)
            FROM pg_namespace n WHERE nspname = 'alkstore'"""  # noqa: E501
        before = connection.execute(everything).fetchall()
        assert by_psql(empty_pg_url) == [ALREADY]
        assert by_one_file(empty_pg_url) == [ALREADY]
        assert connection.execute(everything).fetchall() == before


@pytest.mark.parametrize("ways", [[by_psql] * 20, [by_one_file] * 20, [by_psql, by_one_file] * 10])
def test_concurrent_installers_install_once(
    empty_pg_url: str, reference: list[str], ways: list[Install]
) -> None:
    """One of the twenty installs, and the others find alkstore already installed."""
    with ThreadPoolExecutor(20) as pool:
        notices = list(pool.map(lambda install: install(empty_pg_url), ways))
    assert sorted(notices) == [[]] + [[ALREADY]] * 19
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        assert snapshot(connection) == reference


def test_the_installer_runs_in_the_transaction_of_the_caller(empty_pg_url: str) -> None:
    with psycopg.connect(empty_pg_url) as connection:
        connection.execute("SET LOCAL search_path = pg_temp, public")
        connection.execute(installer("postgres").encode())
        assert connection.execute("SHOW search_path").fetchall() == [("pg_temp, public",)]
        connection.execute("SELECT alkstore.enqueue('q', '1')")
        connection.rollback()
        assert connection.execute("SELECT to_regnamespace('alkstore')").fetchall() == [(None,)]


# -- privileges and existing schemas ---------------------------------------------------------------


@ways
def test_an_ordinary_database_owner_can_install_and_uninstall(
    connection: psycopg.Connection, stranger: str, install: Install
) -> None:
    role = sql.Identifier(stranger)
    connection.execute(sql.SQL("ALTER ROLE {} LOGIN PASSWORD 'secret'").format(role))
    database = sql.Identifier(connection.info.dbname)
    connection.execute(sql.SQL("ALTER DATABASE {} OWNER TO {}").format(database, role))
    address = f"{connection.info.host}:{connection.info.port}/{connection.info.dbname}"
    url = f"postgresql://{stranger}:secret@{address}"
    assert install(url) == []
    with psycopg.connect(url, autocommit=True) as owner:
        works(owner)
        owner.execute("SELECT alkstore.grant_operator(current_user)")
        owners = owner.execute("""
            SELECT DISTINCT proowner::regrole::text FROM pg_proc
            WHERE pronamespace = 'alkstore'::regnamespace""")
        assert owners.fetchall() == [(stranger,)]
        with alkstore.open(url) as store:
            assert store.queue("r").enqueue(1) == 5
        owner.execute("SET alkstore.uninstall = 'with jobs'")
        owner.execute(UNINSTALL.encode())
        assert owner.execute("SELECT to_regnamespace('alkstore')").fetchall() == [(None,)]


def test_a_role_that_cannot_create_a_schema_cannot_install(
    connection: psycopg.Connection, stranger: str
) -> None:
    connection.execute(sql.SQL("SET ROLE {}").format(sql.Identifier(stranger)))
    with pytest.raises(InsufficientPrivilege, match="permission denied for database"):
        connection.execute(installer("postgres").encode())


def test_a_role_can_install_into_its_own_empty_schema(
    connection: psycopg.Connection, stranger: str, reference: list[str]
) -> None:
    """A DBA creates it for a role that cannot create schemas. The schema's comment is kept."""
    role = sql.Identifier(stranger)
    connection.execute(sql.SQL("CREATE SCHEMA alkstore AUTHORIZATION {}").format(role))
    connection.execute("COMMENT ON SCHEMA alkstore IS 'the DBA''s'")
    connection.execute(sql.SQL("SET ROLE {}").format(role))
    connection.execute(installer("postgres").encode())
    works(connection)
    assert without_schema(snapshot(connection)) == without_schema(reference)
    comment = connection.execute("SELECT obj_description('alkstore'::regnamespace)").fetchall()
    assert comment == [("the DBA's",)]
    connection.execute("RESET ROLE")


@pytest.mark.parametrize(
    ("make", "fault"),
    [
        ("CREATE SCHEMA alkstore CREATE TABLE t (a int)", "is not empty"),
        ("CREATE SCHEMA alkstore; CREATE TYPE alkstore.t AS ENUM ()", "is not empty"),
        (
            "CREATE SCHEMA alkstore;"
            " CREATE FUNCTION alkstore.f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
            "is not empty",
        ),
        ("CREATE SCHEMA alkstore; CREATE OPERATOR alkstore.= (FUNCTION = int4eq, LEFTARG = int, RIGHTARG = int)", "is not empty"),  # noqa: E501
        (
            "CREATE SCHEMA alkstore; GRANT USAGE ON SCHEMA alkstore TO PUBLIC",
            "grants privileges to other roles",
        ),
        (
            "CREATE SCHEMA alkstore; GRANT CREATE ON SCHEMA alkstore TO {}",
            "grants privileges to other roles",
        ),
        ("CREATE SCHEMA alkstore AUTHORIZATION {}", "belongs to {}"),
    ],
)  # fmt: skip
@ways
def test_a_schema_that_is_not_empty_or_not_private_is_refused(
    empty_pg_url: str,
    connection: psycopg.Connection,
    stranger: str,
    install: Install,
    make: str,
    fault: str,
) -> None:
    connection.execute(make.format(stranger).encode())
    error = f"schema alkstore {fault.format(stranger)}"
    if install is by_one_file:
        with pytest.raises(NotInPrerequisiteState) as refusal:
            connection.execute(installer("postgres").encode())
        assert refusal.value.diag.message_primary == error
        assert "a schema of its own" in (refusal.value.diag.message_hint or "")
        assert len(refusal.value.diag.context or "") < 100
    else:
        with pytest.raises(AssertionError, match=re.escape(error)):
            install(empty_pg_url)
    assert connection.execute("SELECT to_regclass('alkstore._job')").fetchall() == [(None,)]


@pytest.mark.parametrize("schema", ["public", "pg_catalog", "information_schema"])
def test_public_and_system_schemas_are_refused(connection: psycopg.Connection, schema: str) -> None:
    connection.execute("SELECT set_config('alkstore.schema', %s, false)", (schema,))
    with pytest.raises(NotInPrerequisiteState, match=f"schema {schema} "):
        connection.execute(installer("postgres").encode())


def test_a_schema_with_usage_granted_to_another_role_is_accepted(
    connection: psycopg.Connection, stranger: str
) -> None:
    role = sql.Identifier(stranger)
    connection.execute("CREATE SCHEMA alkstore")
    connection.execute(sql.SQL("GRANT USAGE ON SCHEMA alkstore TO {}").format(role))
    connection.execute(installer("postgres").encode())
    works(connection)


# -- refusals -------------------------------------------------------------------------------------


def test_an_unsupported_server_version_is_refused(
    connection: psycopg.Connection, tmp_path: Path
) -> None:
    """No server older than 14 is available, so the test raises the required version instead."""
    script = installer("postgres")
    assert script.count("140000") == 1
    with pytest.raises(FeatureNotSupported) as error:
        connection.execute(script.replace("140000", "990000").encode())
    shown = connection.execute("SHOW server_version").fetchall()[0][0]
    sentence = f"alkstore needs PostgreSQL 14 or later; this server is {shown}"
    assert error.value.diag.message_primary == sentence
    assert connection.execute("SELECT to_regnamespace('alkstore')").fetchall() == [(None,)]


@pytest.mark.parametrize("encoding", ["LATIN1", "SQL_ASCII"])
def test_a_database_that_is_not_in_utf_8_is_refused(databases: Databases, encoding: str) -> None:
    options = f"ENCODING '{encoding}' LC_COLLATE 'C' LC_CTYPE 'C'"
    name = databases.create("template0", options)
    try:
        url = databases.url(name)
        sentence = f"alkstore needs a database in UTF8; this one is in {encoding}"
        with pytest.raises(alkstore.Unavailable, match=sentence):
            alkstore.install(url)
        with psycopg.connect(url, autocommit=True, client_encoding="UTF8") as connection:
            for script in [installer("postgres"), *migration_statements("postgres")]:
                with pytest.raises(FeatureNotSupported) as error:
                    connection.execute(script.encode())
                assert error.value.diag.message_primary == sentence
            found = connection.execute("SELECT to_regnamespace('alkstore')").fetchall()
            assert found == [(None,)]
    finally:
        databases.drop(name)


def test_the_installer_is_ascii() -> None:
    """The server converts the whole script before the installer can check its encoding."""
    assert [line for line in installer("postgres").splitlines() if not line.isascii()] == []


def test_a_schema_whose_name_ends_in_front_does_not_make_a_router(pg_url: str) -> None:
    with psycopg.connect(pg_url, autocommit=True) as connection:
        connection.execute("CREATE SCHEMA alkstore_front; DROP INDEX alkstore._job_due")
    assert alkstore.install(pg_url)


@ways
def test_a_later_version_is_not_downgraded(
    empty_pg_url: str, connection: psycopg.Connection, install: Install
) -> None:
    """Older programs that install at startup must still start. 0.10.0 is later than 0.9.0."""
    by_psql(empty_pg_url)
    major, minor, _ = SCHEMA_VERSION.split(".")
    later = f"{major}.{minor}0.0"
    connection.execute(f"""
        CREATE OR REPLACE FUNCTION alkstore.version() RETURNS text
        LANGUAGE sql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
        AS $$ SELECT '{later}' $$""".encode())  # fmt: skip
    before = snapshot(connection)
    assert install(empty_pg_url) == [
        f"alkstore {later} is already installed and was not downgraded to {SCHEMA_VERSION}"
    ]
    assert alkstore.install(empty_pg_url) is False
    assert snapshot(connection) == before


@ways
def test_the_installer_does_not_run_a_function_of_an_untrusted_role(
    empty_pg_url: str, connection: psycopg.Connection, stranger: str, install: Install
) -> None:
    """Another role's alkstore.version() would run with the installer's privileges."""
    connection.execute(f"CREATE SCHEMA alkstore AUTHORIZATION {stranger}".encode())
    connection.execute(f"SET ROLE {stranger}".encode())
    connection.execute("""
        CREATE FUNCTION alkstore.version() RETURNS text LANGUAGE plpgsql
        AS $$ BEGIN RAISE 'the trap was sprung as %', current_user; END $$""")
    connection.execute("RESET ROLE")
    expected = NotInPrerequisiteState if install is by_one_file else AssertionError
    with pytest.raises(expected, match=f"schema alkstore belongs to {stranger}"):
        install(empty_pg_url)
    with pytest.raises(alkstore.Unavailable, match=f"schema alkstore belongs to {stranger}"):
        alkstore.install(empty_pg_url)
    with pytest.raises(alkstore.NotInstalled):
        alkstore.open(empty_pg_url)


def test_a_hostile_search_path_does_not_affect_the_installer(
    connection: psycopg.Connection, reference: list[str]
) -> None:
    connection.execute("CREATE SCHEMA trap")
    for function, result in (
        ("format(text, text)", "text"),
        ("replace(text, text, text)", "text"),
        ("quote_ident(text)", "text"),
        ("md5(text)", "text"),
        ("to_regprocedure(text)", "regprocedure"),
        ("to_regnamespace(text)", "regnamespace"),
        ("octet_length(text)", "int"),
        ("num_nulls(text, timestamptz, timestamptz)", "int"),
        ("current_setting(text)", "text"),
        ("current_setting(text, boolean)", "text"),
        ("text_eq(text, text)", "boolean"),
        ("older(timestamptz, timestamptz)", "boolean"),
    ):
        connection.execute(
            f"CREATE FUNCTION trap.{function} RETURNS {result} LANGUAGE plpgsql"
            " AS $$ BEGIN RAISE 'the trap was sprung'; END $$".encode()
        )
    connection.execute(
        "CREATE OPERATOR trap.= (FUNCTION = trap.text_eq, LEFTARG = text, RIGHTARG = text)"
    )
    connection.execute(
        "CREATE OPERATOR trap.<"
        " (FUNCTION = trap.older, LEFTARG = timestamptz, RIGHTARG = timestamptz)"
    )
    connection.execute("SET search_path = trap, pg_catalog")
    with pytest.raises(psycopg.errors.RaiseException, match="the trap was sprung"):
        connection.execute("SELECT md5('a'::text)")
    connection.execute(installer("postgres").encode())
    assert connection.execute("SHOW search_path").fetchall() == [("trap, pg_catalog",)]
    connection.execute("RESET search_path")
    assert snapshot(connection) == reference


# -- uninstalling ----------------------------------------------------------------------------------


@pytest.mark.parametrize("schema", ["alkstore", "q\"'%I$$;--"])
def test_uninstall_removes_every_object(connection: psycopg.Connection, schema: str) -> None:
    connection.execute("SELECT set_config('alkstore.schema', %s, false)", (schema,))
    count = "SELECT count(*), sum(oid::bigint) FROM pg_depend, pg_namespace"
    before = connection.execute(count).fetchall()
    connection.execute(installer("postgres").encode())
    connection.execute("SET search_path = pg_temp")
    connection.execute(UNINSTALL.encode())
    assert connection.execute(count).fetchall() == before
    assert connection.execute("SHOW search_path").fetchall() == [("pg_temp",)]


@pytest.mark.parametrize(
    "call",
    [
        "alkstore.enqueue('q', '1')",
        "alkstore.schedule('s', '@every 1s', 'q', '1')",
        "alkstore.publish('s', '1')",
        "alkstore.subscribe('s', 'c')",
        "alkstore.fail('q', alkstore.enqueue('q', '1'), alkstore.claim('q', 'w') IS NULL)",
    ],
)
def test_uninstall_refuses_to_delete_data_without_confirmation(
    connection: psycopg.Connection, call: str
) -> None:
    connection.execute(installer("postgres").encode())
    if "fail" in call:
        connection.execute("SELECT alkstore.enqueue('q', '1')")
        connection.execute("SELECT alkstore.claim('q', 'w')")
        connection.execute("SELECT alkstore.fail('q', 1, 1)")
    else:
        connection.execute(f"SELECT {call}".encode())
    before = snapshot(connection)
    for told in ("", "yes", "with job"):
        connection.execute("SELECT set_config('alkstore.uninstall', %s, false)", (told,))
        with pytest.raises(NotInPrerequisiteState, match="schema alkstore holds jobs"):
            connection.execute(UNINSTALL.encode())
        assert snapshot(connection) == before
    connection.execute("SET alkstore.uninstall = 'with jobs'")
    connection.execute(UNINSTALL.encode())
    assert connection.execute("SELECT to_regnamespace('alkstore')").fetchall() == [(None,)]


def test_uninstall_waits_for_a_job_that_is_being_added(
    empty_pg_url: str, connection: psycopg.Connection
) -> None:
    """It locks the tables before it checks for jobs, so it sees the new job."""
    connection.execute(installer("postgres").encode())
    with psycopg.connect(empty_pg_url) as producer, ThreadPoolExecutor(1) as pool:
        producer.execute("SELECT alkstore.enqueue('q', '1')")
        uninstalled = pool.submit(connection.execute, UNINSTALL.encode())
        waits = "SELECT count(*) FROM pg_locks WHERE pid = %s AND NOT granted"
        pid = connection.info.backend_pid
        until(lambda: producer.execute(waits, (pid,)).fetchall() == [(1,)])
        producer.commit()
        with pytest.raises(NotInPrerequisiteState, match="schema alkstore holds jobs"):
            uninstalled.result()


@pytest.mark.parametrize(
    "made",
    [
        "CREATE VIEW mine AS SELECT * FROM alkstore.jobs",
        "CREATE TABLE mine (a alkstore.claimed_job)",
        "CREATE VIEW mine AS SELECT alkstore.version()",
        "CREATE TABLE alkstore.mine (a int)",
    ],
)
def test_uninstall_does_not_drop_objects_of_the_application(
    connection: psycopg.Connection, made: str
) -> None:
    connection.execute(installer("postgres").encode())
    connection.execute(made.encode())
    before = snapshot(connection)
    with pytest.raises(psycopg.errors.DependentObjectsStillExist, match="depend"):
        connection.execute(UNINSTALL.encode())
    assert snapshot(connection) == before


def test_uninstall_fails_if_alkstore_is_not_installed(connection: psycopg.Connection) -> None:
    """A view with the name of an alkstore table is not queried, because it could be a trap."""
    connection.execute("CREATE SCHEMA alkstore")
    connection.execute("CREATE TABLE alkstore._job (a int)")
    connection.execute("CREATE TABLE alkstore._dead_job (a int)")
    connection.execute("CREATE VIEW alkstore._schedule AS SELECT 1 / 0")
    with pytest.raises(psycopg.errors.UndefinedObject, match="is not installed in schema alkstore"):
        connection.execute(UNINSTALL.encode())


def test_only_the_owner_can_uninstall(connection: psycopg.Connection, stranger: str) -> None:
    connection.execute(installer("postgres").encode())
    connection.execute("SELECT alkstore.grant_operator(%s)", (stranger,))
    connection.execute(f"SET ROLE {stranger}".encode())
    with pytest.raises(InsufficientPrivilege):
        connection.execute(UNINSTALL.encode())


@ways
def test_the_servers_extra_checks_of_functions_do_not_stop_an_installation(
    install, empty_pg_url, connection, monkeypatch
):
    options = "-c plpgsql.extra_errors=shadowed_variables -c plpgsql.extra_warnings=all"
    with monkeypatch.context() as patch:
        patch.setenv("PGOPTIONS", options)
        assert install(empty_pg_url) == []
    works(connection)
