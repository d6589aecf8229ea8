"""The dbmate recipe of docs/guides/migrations.md, and dbmate's schema dump."""

from tests.python.helpers.migration_checks import MigrationToolTests, assert_jobs_run, enqueue
from tests.python.helpers.migration_tools import Dbmate


class TestDbmate(MigrationToolTests):
    tool = Dbmate

    def test_a_loaded_schema_dump_works(self, migrated, new_database):
        enqueue(migrated.target, '{"not": "dumped"}')
        migrated.run("dbmate dump")
        loaded = new_database()
        migrated.connect(loaded)
        assert "Pending: 0" in migrated.run("dbmate load; dbmate status")
        assert_jobs_run(loaded)
