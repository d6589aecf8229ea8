"""The knex recipe of docs/guides/migrations.md."""

import pytest

from tests.python.helpers.migration_checks import MigrationToolTests, query
from tests.python.helpers.migration_tools import Knex


class TestKnex(MigrationToolTests):
    tool = Knex

    @pytest.mark.parametrize("engine", ["postgres"])
    def test_a_first_line_chooses_the_schema(self, project):
        project.add_alkstore()
        [file] = project.folder.glob("db/*.sql")
        file.write_text(f"SET LOCAL alkstore.schema = 'jobs';\n{file.read_text()}")
        project.run(project.migrate)
        assert query(project.target, "SELECT count(*) FROM jobs.doctor") == [(0,)]
