"""The tests that every migration tool must pass, and what they check in the database."""

import sqlite3
from contextlib import closing

import psycopg
import pytest

import alkstore
from tests.harness import releases
from tests.harness.features import use_every_feature
from tests.python.helpers.catalog import snapshot


def connect(target):
    if target.startswith("postgresql:"):
        return psycopg.connect(target, autocommit=True)
    return closing(sqlite3.connect(target, isolation_level=None))


def execute(target, script):
    with connect(target) as connection:
        getattr(connection, "executescript", connection.execute)(script)


def query(target, sql):
    with connect(target) as connection:
        return connection.execute(sql).fetchall()


def installed_objects(target):
    """The definition of each of alkstore's objects."""
    if not target.startswith("postgresql:"):
        return query(
            target, "SELECT sql FROM sqlite_schema WHERE name LIKE '%alkstore%' ORDER BY 1"
        )
    with connect(target) as connection:
        [(exists,)] = connection.execute("SELECT to_regnamespace('alkstore') IS NOT NULL")
        return snapshot(connection) if exists else []


def enqueue(target, payload):
    """Enqueue in plain SQL, because `alkstore.open` would install or repair a SQLite schema."""
    if target.startswith("postgresql:"):
        execute(target, f"SELECT alkstore.enqueue('emails', '{payload}'::json)")
    else:
        execute(
            target, f"INSERT INTO alkstore_enqueue(queue, payload) VALUES ('emails', '{payload}')"
        )


def assert_jobs_run(target, waiting=()):
    """Enqueue a job. Then claim, release, claim and ack it, and the jobs that were waiting."""
    enqueue(target, '{"new": true}')
    with alkstore.open(target) as store:
        emails = store.queue("emails")
        for payload in [*waiting, {"new": True}]:
            first = emails.claim_one("worker")
            assert first.payload == payload
            assert first.release()
            second = emails.claim_one("worker")
            assert (second.payload, second.attempt) == (payload, 2)
            assert second.ack()
        assert emails.claim_one("worker") is None


class ProjectFixtures:
    """Fixtures for a test class with the attribute `tool`, a subclass of `Project`."""

    @pytest.fixture
    def new_database(self, engine, tmp_path_factory, request):
        def create():
            if engine == "sqlite":
                return str(tmp_path_factory.mktemp("database") / "app.db")
            databases = request.getfixturevalue("databases")
            name = databases.create()
            request.addfinalizer(lambda: databases.drop(name))
            return databases.url(name)

        return create

    @pytest.fixture
    def project(self, node_project, engine, new_database):
        return self.tool(node_project, engine, new_database())

    @pytest.fixture
    def migrated(self, project):
        project.add_alkstore()
        project.run(project.migrate)
        return project


class MigrationToolTests(ProjectFixtures):
    def test_install_after_a_failed_run_then_roll_back(self, project, new_database):
        migration = project.add_alkstore()
        recipe = migration.read_text()
        migration.write_text(project.with_typo(recipe))
        project.run(project.migrate, succeeds=False)
        after_failure = installed_objects(project.target)

        migration.write_text(recipe)
        project.run(project.migrate)

        plain = new_database()
        execute(plain, alkstore.installer(project.engine))
        assert installed_objects(project.target) == installed_objects(plain)
        # On SQLite, Alembic has no transaction that would undo the steps before the failure.
        assert after_failure in ([], installed_objects(plain))

        enqueue(project.target, '{"to": 1}')
        if project.rollback:
            project.run(project.rollback)
            project.run(project.migrate)
        assert installed_objects(project.target) == installed_objects(plain)
        assert_jobs_run(project.target, [{"to": 1}])

    def test_upgrade_then_change_another_table(self, project, new_database):
        target, plain = project.target, new_database()
        for database in (target, plain):
            execute(database, releases.installer("0.4.1", project.engine))
        use_every_feature(target)
        execute(plain, alkstore.installer(project.engine))
        enqueue(target, '{"to": 1}')
        enqueue(target, '{"to": 2}')
        project.add_alkstore()

        if project.engine == "sqlite":
            # The installer aborts by means of a failing SELECT, so the tool must execute SELECTs.
            before = installed_objects(target)
            execute(
                target, "CREATE TRIGGER mine INSTEAD OF INSERT ON alkstore_ack BEGIN SELECT 1; END"
            )
            project.run(project.migrate, succeeds=False)
            assert installed_objects(target) == before
            execute(target, "DROP TRIGGER mine")

        project.run(project.migrate)
        assert installed_objects(target) == installed_objects(plain)

        execute(target, "INSERT INTO account VALUES (1, 'Ada')")
        project.add_column_change()
        project.run(project.migrate)
        with pytest.raises((sqlite3.IntegrityError, psycopg.IntegrityError)):
            execute(target, "INSERT INTO account VALUES (2, NULL)")
        assert query(target, "SELECT id, name FROM account") == [(1, "Ada")]
        assert installed_objects(target) == installed_objects(plain)
        assert_jobs_run(target, [{"to": 1}, {"to": 2}])
