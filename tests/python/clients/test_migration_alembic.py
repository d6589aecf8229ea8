"""The Alembic recipe of docs/guides/migrations.md, and the filter for autogenerate."""

import tomllib
from pathlib import Path

import pytest
import sqlalchemy as sa
from alembic.autogenerate import compare_metadata
from alembic.migration import MigrationContext

import alkstore
from alkstore.alembic import exclude_alkstore
from tests.harness import releases
from tests.python.helpers.migration_checks import MigrationToolTests, assert_jobs_run, execute
from tests.python.helpers.migration_tools import Alembic

PYPROJECT = Path(__file__).parents[3] / "pyproject.toml"
PLUGIN = "alembic.autogenerate.alkstore"


class TestAlembic(MigrationToolTests):
    tool = Alembic

    def test_autogenerate_finds_no_changes(self, migrated):
        hook = "include_name=exclude_alkstore"
        migrated.edit("migrations/env.py", hook, f"include_schemas=True, {hook}")
        assert "No new upgrade operations" in migrated.run("alembic check")

    def test_the_plugin_keeps_the_tables_without_the_filter(self, project):
        # An editable installation keeps the entry points that it was installed with.
        plugins = tomllib.loads(PYPROJECT.read_text())["project"]["entry-points"]["alembic.plugins"]
        entry_points = f"[alembic.plugins]\n{PLUGIN} = {plugins[PLUGIN]}"
        project.write("alkstore-0.dist-info/METADATA", "Name: alkstore\nVersion: 0")
        project.write("alkstore-0.dist-info/entry_points.txt", entry_points)
        project.edit("migrations/env.py", "from alkstore.*", "")
        project.edit("migrations/env.py", "include_name=.*", "include_schemas=True,")
        project.run(project.migrate)
        install = alkstore.migration_statements(project.engine, schema="jobs")
        execute(project.target, ";\n".join([*install, "CREATE TABLE _job (id int)"]))
        if project.engine != "sqlite":
            execute(
                project.target,
                "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = public, jobs', "
                "current_database()); END $$",
            )
        project.run("PYTHONPATH=.:$PYTHONPATH alembic revision --autogenerate --rev-id 2 -m new")
        lines = (project.folder / "migrations/versions/2_new.py").read_text().splitlines()
        operations = [line.strip() for line in lines if line.startswith("    op.")]
        assert operations == ["op.drop_table('_job')", "op.create_table('_job',"]

    def test_offline_mode_writes_sql_that_installs(self, project):
        project.add_alkstore()
        execute(project.target, project.run("alembic upgrade head --sql 2> log"))
        assert_jobs_run(project.target)


def tables_to_drop(url, hook, **options):
    """What autogenerate would drop from a database if there were no models."""
    with sa.create_engine(url, poolclass=sa.NullPool).connect() as connection:
        options["include_name"] = hook(connection)
        options["autogenerate_plugins"] = ["alembic.autogenerate.*", f"~{PLUGIN}"]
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
