"""The Drizzle recipe of docs/guides/migrations.md, and its note on `drizzle-kit push`."""

import json

import pytest

import alkstore
from tests.python.helpers.migration_checks import (
    MigrationToolTests,
    assert_jobs_run,
    enqueue,
    execute,
    installed_objects,
    query,
)
from tests.python.helpers.migration_tools import Drizzle, DrizzleOrm


class TestDrizzleKit(MigrationToolTests):
    tool = Drizzle

    @pytest.mark.parametrize(
        ("engine", "tables_filter"),
        [("postgres", None), ("sqlite", None), ("sqlite", ["account"])],
    )
    def test_push_works_only_on_postgres_and_leaves_alkstore_unchanged(
        self, project, tables_filter
    ):
        if tables_filter:
            config = json.loads((project.folder / "drizzle.config.json").read_text())
            project.write(
                "drizzle.config.json", json.dumps(config | {"tablesFilter": tables_filter})
            )
        execute(project.target, alkstore.installer(project.engine))
        enqueue(project.target, '{"to": 1}')
        before = installed_objects(project.target)

        project.run("drizzle-kit push --force", succeeds=project.engine == "postgres")

        if project.engine == "postgres":
            assert query(project.target, "SELECT * FROM account") == []
        assert installed_objects(project.target) == before
        assert_jobs_run(project.target, [{"to": 1}])


class TestDrizzleOrm(MigrationToolTests):
    tool = DrizzleOrm
