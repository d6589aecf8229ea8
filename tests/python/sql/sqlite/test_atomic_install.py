"""The SQLite installer succeeds completely or leaves nothing, however it is run."""

import re
import sqlite3
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

import alkstore
from alkstore.cli.main import main
from tests.harness import releases
from tests.harness.features import OWN, use_every_feature
from tests.python.helpers.shared_sqlite import connect, rows
from tests.python.sql.sqlite_upgrade import everything, statements
from tools.lint.sqlite import schema

pytestmark = pytest.mark.slow

BARE = alkstore.installer("sqlite", transaction=False)
STATEMENTS = statements(BARE)
FAILURE = "SELECT json_extract('{}', 'injected');\n"
FILL = """
INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2');
INSERT INTO alkstore_schedule(name, spec, queue, payload) VALUES ('s', '@every 1h', 'q', '{}');
"""
# Failure points, dense at both ends, where the installer checks, moves rows and writes the version.
POSITIONS = [*range(1, 20, 3), *range(20, len(STATEMENTS), 70), *range(-22, 0, 2), -1]
# And after each statement that saves rows in a table which a later statement drops.
POSITIONS += [
    n + 1 for n, sql in enumerate(STATEMENTS) if re.search(r"CREATE TABLE [\w ]+ AS\s", sql)
]
POSITIONS = list(dict.fromkeys(position % len(STATEMENTS) for position in POSITIONS))


def one_by_one(connection, script):
    for statement in script:
        connection.execute(statement).fetchall()


def as_script(connection, script):
    connection.executescript("".join(script))


@pytest.fixture(scope="module")
def complete():
    with closing(connect(":memory:")) as connection:
        connection.executescript(alkstore.installer("sqlite"))
        return schema(connection)


def install_with_jobs(path, release):
    with closing(connect(path)) as connection:
        connection.executescript(releases.installer(release, "sqlite") + FILL)
        use_every_feature(path)
        # The next job has the same ID in every release.
        connection.execute("UPDATE sqlite_sequence SET seq = 1000 WHERE name = 'alkstore_enqueue'")


def assert_works(path, complete, jobs):
    with closing(connect(path)) as connection:
        assert schema(connection) == complete
        assert rows(connection, f"SELECT count(*) FROM alkstore_jobs WHERE {OWN}") == [(jobs,)]
        schedules = f"SELECT count(*) FROM alkstore_schedules WHERE {OWN}"
        assert rows(connection, schedules) == [(min(jobs, 1),)]
        enqueue = "INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '3') RETURNING job_id"
        assert rows(connection, enqueue) == [(1001 if jobs else 1,)]


@pytest.mark.parametrize("run", [one_by_one, as_script])
@pytest.mark.parametrize("isolation_level", [None, ""])
def test_the_installer_commits_outside_a_transaction(sqlite_path, complete, run, isolation_level):
    with closing(sqlite3.connect(sqlite_path, isolation_level=isolation_level)) as connection:
        run(connection, STATEMENTS)
        assert not connection.in_transaction
    assert_works(sqlite_path, complete, 0)


def test_the_installer_does_not_commit_an_open_transaction_or_leave_a_savepoint(sqlite_path):
    with closing(connect(sqlite_path)) as connection:
        connection.execute("BEGIN")
        one_by_one(connection, STATEMENTS)
        for name in set(re.findall(r"^SAVEPOINT (\w+);", BARE, re.M)):
            with pytest.raises(sqlite3.OperationalError, match="no such savepoint"):
                connection.execute(f"RELEASE {name}")
        connection.execute("ROLLBACK")
        assert schema(connection) == set()


@pytest.mark.parametrize(("run", "release"), [(one_by_one, "0.1.0"), (as_script, None)])
def test_a_failure_at_any_statement_leaves_nothing(sqlite_path, complete, run, release):
    if release:
        install_with_jobs(sqlite_path, release)
    before = everything(sqlite_path)
    for position in POSITIONS:
        with (
            closing(connect(sqlite_path)) as connection,  # closed without a rollback
            pytest.raises(sqlite3.OperationalError, match="injected"),
        ):
            run(connection, [*STATEMENTS[:position], FAILURE])
        assert everything(sqlite_path) == before, position
    with closing(connect(sqlite_path)) as connection:
        run(connection, STATEMENTS)
    assert_works(sqlite_path, complete, 2 if release else 0)


@pytest.mark.parametrize(("release", "end"), [("0.1.0", "COMMIT"), (None, "COMMIT"), (None, None)])
def test_a_retry_on_the_same_connection_completes_the_installation(
    tmp_path, complete, release, end
):
    """No rollback is needed. For example, executescript commits what a failed script left open."""
    for position in POSITIONS[:: 1 if release else 3]:
        path = tmp_path / f"{position}.db"
        if release:
            install_with_jobs(path, release)
        with closing(connect(path)) as connection:
            one_by_one(connection, STATEMENTS[:position])
            if end:
                connection.execute(end)
            one_by_one(connection, STATEMENTS)
            connection.commit()
        assert_works(path, complete, 2 if release else 0)


def test_installers_outside_a_transaction_wait_for_each_other(sqlite_path, complete):
    install_with_jobs(sqlite_path, "0.1.0")
    together = threading.Barrier(4)

    def install(_):
        with closing(sqlite3.connect(sqlite_path, timeout=60)) as connection:
            together.wait()
            one_by_one(connection, STATEMENTS)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(install, range(4)))
    assert_works(sqlite_path, complete, 2)


def test_a_shell_that_continues_after_a_refusal_changes_nothing(sqlite_path):
    install_with_jobs(sqlite_path, "0.1.0")
    with closing(connect(sqlite_path)) as connection:
        connection.execute("CREATE VIEW mine AS SELECT * FROM __alkstore_job")
    before = everything(sqlite_path)
    shell = subprocess.run(["sqlite3", sqlite_path], input=BARE, capture_output=True, text=True)
    assert "create them again: mine" in shell.stderr
    assert everything(sqlite_path) == before


def test_nothing_outside_comments_looks_like_a_placeholder():
    code = re.sub(r"('(?:[^']|'')*')|--.*", lambda match: match[1] or "", BARE)
    assert re.findall(r"\?|\$\d|:[A-Za-z_]\w*", code) == []


# -- files that the installer of 0.4.1 left half done ---------------------------------------------


def bare_0_4_1():
    text = releases.installer("0.4.1", "sqlite")
    return statements(re.sub(r"^(BEGIN IMMEDIATE|COMMIT);\n", "", text, flags=re.M))


def failed_migration(path):
    """As under Alembic: the driver begins a transaction only at the first INSERT."""
    with closing(sqlite3.connect(path)) as connection:
        one_by_one(connection, bare_0_4_1())
        connection.rollback()


def version_without_schema(path):
    with closing(sqlite3.connect(path)) as connection:
        as_script(connection, bare_0_4_1())
    with closing(connect(path)) as connection:
        assert rows(connection, "SELECT version FROM alkstore_version") == [("0.4.1",)]


def by_sql(path):
    with closing(connect(path)) as connection:
        connection.executescript(BARE)


def by_command(path):
    assert main(["install", str(path)]) == 0


def by_open(path):
    alkstore.open(path).close()


@pytest.mark.parametrize("install", [by_sql, by_command, by_open])
@pytest.mark.parametrize("release", [None, "0.1.0", "0.4.0"])
@pytest.mark.parametrize("damage", [failed_migration, version_without_schema])
def test_a_file_that_0_4_1_left_half_installed_is_repaired(
    sqlite_path, complete, damage, release, install
):
    if release:
        install_with_jobs(sqlite_path, release)
    damage(sqlite_path)
    assert any("__alkstore_refusal" in line for line in everything(sqlite_path))
    install(sqlite_path)
    assert_works(sqlite_path, complete, 2 if release else 0)
