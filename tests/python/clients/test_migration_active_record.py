"""The Rails recipes of docs/guides/migrations.md: the migration, structure.sql and schema.rb."""

from tests.python.helpers.migration_checks import (
    MigrationToolTests,
    assert_jobs_run,
    installed_objects,
    query,
)
from tests.python.helpers.migration_tools import ActiveRecord, recipes


class TestActiveRecord(MigrationToolTests):
    tool = ActiveRecord

    def test_a_database_loaded_from_structure_sql_works(self, migrated, new_database):
        migrated.ruby("Tasks.structure_dump(CONFIG, 'db/structure.sql')")
        loaded = new_database()
        migrated.connect(loaded)
        migrated.ruby("Tasks.structure_load(CONFIG, 'db/structure.sql')")
        assert_jobs_run(loaded)

    def test_the_recipe_for_schema_rb(self, migrated, new_database):
        _, ignore_tables, reinstall = recipes(ActiveRecord.HEADING, "ruby")
        dump = "ActiveRecord::SchemaDumper.dump(source, File.open('db/schema.rb', 'w')).close"
        source = "connection_pool if ActiveRecord::VERSION::STRING >= '7.2'"
        migrated.ruby(
            f"{ignore_tables}source = ActiveRecord::Base.connection\n"
            f"source = ActiveRecord::Base.{source}\n{dump}"
        )
        assert "alkstore_" not in (migrated.folder / "db/schema.rb").read_text()
        loaded = new_database()
        migrated.connect(loaded)
        migrated.ruby(f"Tasks.migrations_paths = ['db/migrate']\nload 'db/schema.rb'\n{reinstall}")
        assert query(loaded, "SELECT * FROM account") == []
        assert installed_objects(loaded) == installed_objects(migrated.target)
        assert_jobs_run(loaded)
