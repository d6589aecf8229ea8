"""The Django recipe of docs/guides/migrations.md, without the alkstore.django app."""

from tests.python.helpers.migration_checks import MigrationToolTests
from tests.python.helpers.migration_tools import Django


class TestDjango(MigrationToolTests):
    tool = Django
