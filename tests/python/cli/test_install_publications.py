"""`alkstore install` warns about publications that include its tables, and its advice works."""

import re
from collections.abc import Iterator
from contextlib import closing

import psycopg
import pytest
from psycopg import sql

from alkstore._engines.installers import SCHEMA_VERSION
from alkstore.cli.commands import installation
from alkstore.errors import Unavailable
from tests.harness.server import Server
from tests.python.helpers.commands import run
from tests.python.helpers.roles import Roles
from tests.python.helpers.waiting import until


def execute(url: str, statement: str) -> list[tuple[object, ...]]:
    with psycopg.connect(url, autocommit=True) as connection:
        cursor = connection.execute(statement)
        return cursor.fetchall() if cursor.description else []


def warned(error: str) -> list[str]:
    names = re.findall(r"^alkstore: warning: publication '(.*?)' includes", error, re.MULTILINE)
    assert len(names) == len(error.splitlines()), error
    return names


def test_an_ordinary_role_is_warned_in_its_own_schema(empty_pg_url, capsys):
    with closing(Roles(empty_pg_url)) as roles:
        url = roles.create()
        [(role,)] = execute(url, "SELECT current_user")
        create = sql.SQL('CREATE SCHEMA "Jobs-2" AUTHORIZATION {}')
        roles.owner.execute(create.format(sql.Identifier(role)))
        roles.owner.execute("CREATE PUBLICATION everything FOR ALL TABLES")
        status, output, error = run(capsys, "install", url, "--schema", "Jobs-2")
    assert (status, output) == (0, f"installed alkstore {SCHEMA_VERSION} into schema Jobs-2\n")
    assert warned(error) == ["everything"]
    assert "schema 'Jobs-2'" in error


@pytest.mark.parametrize(
    ("tables", "expected"),
    [
        ("ALL TABLES", ["app"]),
        ("TABLES IN SCHEMA public, alkstore", ["app"]),
        ("TABLES IN SCHEMA public", []),
        ("TABLE orders", []),
        ("TABLE orders, alkstore._job", []),
    ],
)
def test_only_a_publication_of_the_whole_schema_is_reported(pg_url, capsys, tables, expected):
    [(version,)] = execute(pg_url, "SHOW server_version_num")
    if "IN SCHEMA" in tables and int(version) < 150000:
        pytest.skip("TABLES IN SCHEMA requires PostgreSQL 15")
    execute(pg_url, f"CREATE TABLE orders (id int); CREATE PUBLICATION app FOR {tables}")
    status, _, error = run(capsys, "install", pg_url)
    assert (status, warned(error)) == (0, expected)


def test_a_failed_check_does_not_fail_the_installation(pg_url, capsys, monkeypatch):
    def refuse(*_):
        raise Unavailable("too many connections")

    monkeypatch.setattr(installation, "connect_views", refuse)
    status, _, error = run(capsys, "install", pg_url)
    assert status == 0
    assert re.fullmatch("alkstore: warning: cannot check .*: too many connections\n", error)


@pytest.fixture
def replicated(capsys) -> Iterator[tuple[str, str]]:
    """The URLs of a publisher of all tables, which has alkstore, and of a subscriber without it."""
    settings = {
        "wal_level": "logical",
        "wal_retrieve_retry_interval": "100ms",
        "synchronous_commit": "on",
    }
    with Server(settings=settings) as server:
        for name in ("publisher", "subscriber"):
            execute(server.database_url("postgres"), f"CREATE DATABASE {name}")
            execute(server.database_url(name), "CREATE TABLE orders (id int PRIMARY KEY)")
        publisher, subscriber = map(server.database_url, ("publisher", "subscriber"))
        execute(publisher, "CREATE PUBLICATION app FOR ALL TABLES")
        # Within one server CREATE SUBSCRIPTION would wait for itself while it makes the slot.
        execute(publisher, "SELECT pg_create_logical_replication_slot('app', 'pgoutput')")
        execute(
            subscriber,
            f"""CREATE SUBSCRIPTION app CONNECTION '{publisher}' PUBLICATION app
            WITH (create_slot = false, copy_data = false)""",
        )
        assert warned(run(capsys, "install", publisher)[2]) == ["app"]
        yield publisher, subscriber


JOB_AND_ORDER = "SELECT alkstore.enqueue('q', '1'); COMMIT; INSERT INTO orders VALUES (1)"
NARROW = "BEGIN; DROP PUBLICATION app; CREATE PUBLICATION app FOR TABLE orders; COMMIT"


@pytest.mark.slow
def test_a_job_stops_replication_until_the_subscriber_has_alkstore(replicated, capsys):
    publisher, subscriber = replicated
    if execute(subscriber, "SELECT to_regclass('pg_stat_subscription_stats')") == [(None,)]:
        pytest.skip("counting a subscription's errors requires PostgreSQL 15")

    def errors():
        return execute(subscriber, "SELECT apply_error_count FROM pg_stat_subscription_stats")[0][0]

    execute(publisher, JOB_AND_ORDER)
    until(errors)
    execute(publisher, NARROW)  # too late for the job that is already in the WAL
    before = errors()
    until(lambda: errors() >= before + 2)
    assert execute(subscriber, "TABLE orders") == []

    assert run(capsys, "install", subscriber)[0] == 0
    until(lambda: execute(subscriber, "TABLE orders") == [(1,)])
    assert execute(subscriber, "TABLE alkstore.jobs") == []


@pytest.mark.slow
def test_narrowing_the_publication_before_the_first_job_keeps_replication_running(replicated):
    publisher, subscriber = replicated
    execute(publisher, NARROW)
    execute(publisher, JOB_AND_ORDER)
    until(lambda: execute(subscriber, "TABLE orders") == [(1,)])
