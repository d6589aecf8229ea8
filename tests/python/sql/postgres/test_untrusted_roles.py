"""Traps that an unprivileged role could set for the installer or for a more privileged user."""

import os
import re
from collections.abc import Callable, Iterator

import psycopg
import pytest
from psycopg import sql
from psycopg.conninfo import conninfo_to_dict

import alkstore
from alkstore._engines.installers import SCHEMA_VERSION, installer
from tests.harness.server import URL_VARIABLE
from tests.python.helpers.postgres_install import ALREADY, by_one_file, by_psql, ways
from tests.python.helpers.roles import Roles

pytestmark = pytest.mark.slow

ERRORS = (AssertionError, psycopg.Error, alkstore.Unavailable)  # from psql, a driver, the package

everybody = pytest.mark.parametrize("use", [by_psql, by_one_file, alkstore.install, alkstore.open])

Use = Callable[[str], object]


@pytest.fixture
def roles(empty_pg_url: str) -> Iterator[Roles]:
    """Roles for a database in which alkstore is not installed."""
    roles = Roles(empty_pg_url)
    yield roles
    database = sql.Identifier(roles.owner.info.dbname)
    roles.owner.execute(sql.SQL("ALTER DATABASE {} OWNER TO CURRENT_USER").format(database))
    roles.close()


@pytest.fixture
def mallory(roles: Roles) -> str:
    """The URL of a role that may create schemas, and nothing else."""
    return with_create(roles)


def with_create(roles: Roles) -> str:
    url = roles.create()
    grant = sql.SQL("GRANT CREATE ON DATABASE {} TO {}")
    roles.owner.execute(grant.format(sql.Identifier(roles.owner.info.dbname), role(url)))
    return url


def role(url: str) -> sql.Identifier:
    return sql.Identifier(name(url))


def name(url: str) -> str:
    return str(conninfo_to_dict(url)["user"])


def belongs_to(url: str) -> str:
    return re.escape(f'in schema alkstore belongs to "{name(url)}"')


@everybody
def test_a_schema_of_an_untrusted_role_is_not_mistaken_for_an_installation(
    roles: Roles, mallory: str, use: Use
) -> None:
    with psycopg.connect(mallory, autocommit=True) as connection:
        connection.execute("CREATE SCHEMA alkstore")
        connection.execute(f"""
            CREATE FUNCTION alkstore.version() RETURNS text LANGUAGE sql
            AS $$ SELECT '{SCHEMA_VERSION}' $$""".encode())  # fmt: skip
    with pytest.raises(ERRORS, match=belongs_to(mallory)):
        use(roles.pg_url)


@everybody
def test_an_installation_by_an_untrusted_role_is_refused(
    roles: Roles, mallory: str, use: Use
) -> None:
    """A superuser who queries a view runs the code that the view's owner put there."""
    by_one_file(mallory)
    with pytest.raises(ERRORS, match=belongs_to(mallory)):
        use(roles.pg_url)
    roles.owner.execute(sql.SQL("GRANT {} TO CURRENT_USER").format(role(mallory)))
    use(roles.pg_url)


@everybody
def test_a_schema_that_contains_a_function_of_an_untrusted_role_is_refused(
    roles: Roles, mallory: str, use: Use
) -> None:
    by_psql(roles.pg_url)
    roles.owner.execute("CREATE FUNCTION alkstore.mine() RETURNS int LANGUAGE sql AS 'SELECT 1'")
    use(roles.pg_url)
    roles.owner.execute(sql.SQL("ALTER FUNCTION alkstore.mine() OWNER TO {}").format(role(mallory)))
    with pytest.raises(ERRORS, match=belongs_to(mallory)):
        use(roles.pg_url)


@everybody
def test_a_role_that_an_untrusted_role_granted_to_a_superuser_stays_untrusted(
    roles: Roles, mallory: str, use: Use
) -> None:
    team = with_create(roles)
    roles.owner.execute(
        sql.SQL("GRANT {} TO {} WITH ADMIN OPTION").format(role(team), role(mallory))
    )
    with psycopg.connect(mallory, autocommit=True) as connection:
        superuser = sql.Identifier(roles.owner.info.user)
        connection.execute(sql.SQL("GRANT {} TO {}").format(role(team), superuser))
    if roles.owner.info.server_version < 150000:  # before 15, a role can grant itself
        with psycopg.connect(team, autocommit=True) as connection:
            connection.execute(sql.SQL("GRANT {} TO {}").format(role(team), superuser))
    by_one_file(team)
    with pytest.raises(ERRORS, match=belongs_to(team)):
        use(roles.pg_url)


@everybody
@pytest.mark.parametrize("trusted", ["granted", "owner of the database", "superuser"])
def test_an_ordinary_role_trusts_granted_roles_the_database_owner_and_superusers(
    roles: Roles, mallory: str, trusted: str, use: Use
) -> None:
    installing = with_create(roles)
    if trusted == "granted":
        roles.owner.execute(sql.SQL("GRANT {} TO {}").format(role(installing), role(mallory)))
    elif trusted == "owner of the database":
        database = sql.Identifier(roles.owner.info.dbname)
        roles.owner.execute(
            sql.SQL("ALTER DATABASE {} OWNER TO {}").format(database, role(installing))
        )
    else:
        installing = roles.pg_url
    by_one_file(installing)
    roles.owner.execute("SELECT alkstore.grant_producer(%s)", (name(mallory),))
    use(mallory)


def test_a_grantee_can_use_the_security_definer_calls_of_an_untrusted_owner(
    roles: Roles, mallory: str
) -> None:
    by_one_file(mallory)
    shop = roles.create()
    with psycopg.connect(mallory, autocommit=True) as connection:
        connection.execute("SELECT alkstore.grant_producer(%s)", (name(shop),))
        with alkstore.open(shop) as store:
            assert store.queue("q").enqueue(1) == 1
        with pytest.raises(alkstore.Unavailable, match=belongs_to(mallory)):
            alkstore.install(shop)
        connection.execute("ALTER FUNCTION alkstore.ack SECURITY INVOKER")
        with pytest.raises(alkstore.Unavailable, match=belongs_to(mallory)):
            alkstore.open(shop)


@ways
def test_default_privileges_do_not_apply_to_installed_objects(roles: Roles, install: Use) -> None:
    friend = role(roles.create())
    for what in ("TABLES", "SEQUENCES", "FUNCTIONS", "TYPES", "SCHEMAS"):
        for whom in (friend, sql.SQL("PUBLIC")):
            grant = sql.SQL("ALTER DEFAULT PRIVILEGES GRANT ALL ON {} TO {}")
            roles.owner.execute(grant.format(sql.SQL(what), whom))
    install(roles.pg_url)
    rights = roles.owner.execute("""
        SELECT o.name, a.grantee, a.privilege_type FROM (
          SELECT proname, proacl, proowner FROM pg_proc WHERE pronamespace = 'alkstore'::regnamespace
          UNION ALL SELECT relname, relacl, relowner FROM pg_class WHERE relnamespace = 'alkstore'::regnamespace
          UNION ALL SELECT typname, typacl, typowner FROM pg_type WHERE typnamespace = 'alkstore'::regnamespace
          UNION ALL SELECT nspname, nspacl, nspowner FROM pg_namespace WHERE nspname = 'alkstore'
        ) o (name, acl, owner), aclexplode(o.acl) a WHERE a.grantee <> o.owner""")  # noqa: E501
    assert rights.fetchall() == []


LOCK = "SELECT pg_advisory_lock(7021796452613521)"


@ways
def test_an_installer_with_nothing_to_do_does_not_wait_for_the_installer_lock(
    roles: Roles, install: Use
) -> None:
    by_one_file(roles.pg_url)
    with psycopg.connect(roles.create()) as stranger:
        stranger.execute(LOCK)
        assert install(roles.pg_url) == [ALREADY]


def test_a_timeout_names_the_holder_of_the_installer_lock(roles: Roles) -> None:
    text = installer("postgres")
    assert text.count("interval '60 s'") == 1
    url = roles.create()
    server = os.environ[URL_VARIABLE]
    with psycopg.connect(server) as elsewhere, psycopg.connect(url) as stranger:
        elsewhere.execute(LOCK)  # advisory locks are per database
        stranger.execute(LOCK)
        with pytest.raises(psycopg.errors.LockNotAvailable) as refusal:
            roles.owner.execute(text.replace("interval '60 s'", "interval '0 s'").encode())
        assert refusal.value.diag.message_primary == (
            "timed out after 60 seconds waiting for the installer lock, "
            f"which is held by process {stranger.info.backend_pid} of {name(url)}"
        )
    by_one_file(roles.pg_url)
