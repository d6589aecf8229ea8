"""The knex recipe of docs/guides/migrations.md."""

from tests.python.helpers.migration_checks import MigrationToolTests
from tests.python.helpers.migration_tools import Knex


class TestKnex(MigrationToolTests):
    tool = Knex
