"""The Alembic recipe of docs/guides/migrations.md, and the filter for autogenerate."""

import pytest
import sqlalchemy as sa
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext

import alkstore
from alkstore.alembic import exclude_alkstore
from tests.harness import releases
from tests.python.helpers.migration_checks import MigrationToolTests, assert_jobs_run, execute
from tests.python.helpers.migration_tools import Alembic


class TestAlembic(MigrationToolTests):
    tool = Alembic

    def test_autogenerate_finds_no_changes(self, migrated):
        hook = "include_name=exclude_alkstore"
        migrated.edit("migrations/env.py", hook, f"include_schemas=True, {hook}")
        assert "No new upgrade operations" in migrated.run("alembic check")

    def test_offline_mode_writes_sql_that_installs(self, project):
        project.add_alkstore()
        execute(project.target, project.run("alembic upgrade head --sql 2> log"))
        assert_jobs_run(project.target)


def tables_to_drop(url, hook, **options):
    """What autogenerate would drop from a database if there were no models."""
    with sa.create_engine(url, poolclass=sa.NullPool).connect() as connection:
        options["include_name"] = hook(connection)
        assert not connection.in_transaction()
        context = MigrationContext.configure(connection, opts=options)
        changes = compare_metadata(context, sa.MetaData())
    return {change[1].fullname for change in changes if change[0] == "remove_table"}


@pytest.mark.parametrize("release", [*releases.releases(), None])
def test_the_filter_hides_only_alkstore_on_sqlite(sqlite_path, release):
    script = releases.installer(release, "sqlite") if release else alkstore.installer("sqlite")
    mine = {"alkstore", "alkstore_settings", "alkstore_enqueue_log", "my__alkstore_job", "_job"}
    execute(str(sqlite_path), script + "".join(f"CREATE TABLE {name} (id int);" for name in mine))
    url = f"sqlite:///{sqlite_path}"
    assert tables_to_drop(url, lambda _: None) > mine
    assert tables_to_drop(url, exclude_alkstore) == mine


@pytest.mark.parametrize("search_path", ["public", "public,jobs"])
def test_the_filter_hides_only_alkstore_on_postgres(empty_pg_url, search_path):
    [install] = alkstore.migration_statements("postgres", schema="jobs")
    execute(empty_pg_url, install)
    execute(empty_pg_url, "CREATE SCHEMA alkstore; CREATE SCHEMA jobs_archive")
    mine = {"_job", "alkstore_enqueue", "alkstore._event", "jobs_archive._dead_job"}
    execute(empty_pg_url, "".join(f"CREATE TABLE {name} (id int);" for name in mine))
    url = sa.make_url(empty_pg_url).set(drivername="postgresql+psycopg")
    url = url.update_query_dict({"options": f"-csearch_path={search_path}"})

    def hook(connection):
        return exclude_alkstore(connection, schema="jobs")

    assert tables_to_drop(url, lambda _: None, include_schemas=True) > mine
    assert tables_to_drop(url, hook, include_schemas=True) == mine
    assert tables_to_drop(url, hook) == {"_job", "alkstore_enqueue"}


def test_the_filter_combines_with_other_hooks(sqlite_path):
    tables = "".join(f"CREATE TABLE {name} (id int);" for name in ["by_name", "by_object", "other"])
    execute(str(sqlite_path), alkstore.installer("sqlite") + tables)

    def hook(connection):
        return exclude_alkstore(connection, include_name=lambda name, *_: name != "by_name")

    def include_object(table, name, *_):
        return name != "by_object"

    url = f"sqlite:///{sqlite_path}"
    assert tables_to_drop(url, hook, include_object=include_object) == {"other"}
