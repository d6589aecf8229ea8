"""The manual's warnings about other database tools are true, and its recipes work."""

import re
import sqlite3
import subprocess
import sys
from contextlib import closing

import psycopg
import pytest

import alkstore
from tests.harness.releases import installer
from tests.python.documents.guides import section
from tests.python.helpers.manual import blocks, run, run_python
from tests.python.helpers.manual import checkout as checkout

pytestmark = pytest.mark.slow

PAGE = (
    section("guides/migrations", "Table rebuilds on SQLite")
    + section("guides/migrations", "Tools that compare or parse schemas")
    + section("operations/postgres-installation", "Supabase's Security Advisor")
    + section("operations/upgrades", "Undo an upgrade on PostgreSQL")
    + section("operations/scaling", "pgloader")
)
TRIGGER, READERS_TEST = blocks(PAGE, "python")

# Each program makes a column NOT NULL. The page's line for its tool replaces {recreate}.
MIGRATIONS = {
    "Django": """
import django
from django.conf import settings
from django.db import connection, migrations, models
from django.db.migrations.state import ModelState, ProjectState

settings.configure(DATABASES={"default": dict(ENGINE="django.db.backends.sqlite3", NAME="app.db")})
django.setup()
fields = dict(id=models.AutoField(primary_key=True), customer_id=models.IntegerField(null=True))
state = ProjectState()
state.add_model(ModelState("shop", "Order", fields, {"db_table": "orders"}))
migration = migrations.Migration("0002", "shop")
migration.operations = [
    migrations.AlterField("order", "customer_id", models.IntegerField()),
    {recreate}
]
with connection.schema_editor() as editor:
    migration.apply(state, editor)
""",
    "Alembic": """
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import create_engine

with create_engine("sqlite:///app.db").begin() as connection:
    op = Operations(MigrationContext.configure(connection))
    with op.batch_alter_table("orders") as batch:
        batch.alter_column("customer_id", nullable=False)
    {recreate}
""",
    "sqlite-utils": """
import sqlite_utils

db = sqlite_utils.Database("app.db")
db["orders"].transform(not_null={"customer_id"})
{recreate}
""",
}


@pytest.fixture
def orders(sqlite_path):
    """Creates the table and its trigger in app.db, and returns the page's test."""
    page = {}
    run_python(TRIGGER + READERS_TEST, str(sqlite_path), page)
    alkstore.install(sqlite_path)
    with closing(sqlite3.connect(sqlite_path)) as db:
        db.execute("CREATE TABLE orders (id INTEGER PRIMARY KEY, customer_id INTEGER)")
        db.execute(page["ENQUEUE_ORDER"])
    return page["test_the_trigger_exists"]


@pytest.mark.parametrize("tool", MIGRATIONS)
def test_a_rebuild_drops_the_trigger_unless_the_migration_recreates_it(tool, orders, sqlite_path):
    def migrate(recreate):
        program = TRIGGER + MIGRATIONS[tool].replace("{recreate}", recreate)
        subprocess.run([sys.executable, "-c", program], cwd=sqlite_path.parent, check=True)

    [line] = re.findall(rf"^\| {tool} \| `(.*?)`", PAGE, re.MULTILINE)
    migrate(line)
    orders()
    migrate("")
    with pytest.raises(AssertionError, match="the trigger enqueue_order is missing"):
        orders()


@pytest.mark.usefixtures("checkout")
def test_a_restore_undoes_an_upgrade_only_in_an_empty_database(empty_pg_url, databases):
    name = empty_pg_url.rpartition("/")[2]
    dump, restore = (re.sub(r"\bapp", name, block) for block in blocks(PAGE, "sh"))
    with psycopg.connect(empty_pg_url, autocommit=True) as db:
        db.execute(installer("0.21.1", "postgres"))
        db.execute("SELECT alkstore.enqueue('charges', '7'); INSERT INTO account VALUES (7, 'Ada')")
    run(dump)
    alkstore.install(empty_pg_url)

    clean = ["pg_restore", "--clean", "--if-exists", "--dbname", name, "before.dump"]
    assert subprocess.run(clean, capture_output=True).returncode == 1
    assert run("psql -At", "SELECT job_id FROM alkstore.jobs") == "1\n1\n"

    try:
        run(restore)
        query = "SELECT alkstore.version(), job_id, name FROM alkstore.jobs, account"
        assert run(f"psql -At {name}_restored", query) == "0.21.1|1|Ada\n"
    finally:
        databases.drop(f"{name}_restored")


@pytest.mark.usefixtures("orders")
def test_the_patterns_for_atlas_and_pgloader_leave_only_the_applications_tables(sqlite_path):
    [glob] = re.findall(r"--exclude ('.*?')", PAGE)
    [like] = re.findall(r"NAMES (LIKE '.*?')", PAGE)
    tables = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*'"
    with closing(sqlite3.connect(sqlite_path)) as db:
        for pattern in (f"GLOB {glob}", like):
            assert db.execute(f"{tables} AND name NOT {pattern}").fetchall() == [("orders",)]


def test_only_private_functions_and_the_procedures_lack_a_search_path(pg_url):
    [query] = blocks(PAGE, "sql")
    with psycopg.connect(pg_url) as db:
        assert db.execute(query).fetchall() == []
        names = [
            name for [name] in db.execute(query.replace("prosecdef AND prokind = 'f'", "true"))
        ]
        assert {name for name in names if not name.startswith("_")} == {"run_jobs", "sweep_all"}
        db.execute("ALTER FUNCTION alkstore.ack RESET search_path")
        assert db.execute(query).fetchall() == [("ack",)]


def test_the_advisors_fix_breaks_a_procedure(pg_url):
    with psycopg.connect(pg_url, autocommit=True) as db:
        db.execute("ALTER PROCEDURE alkstore.sweep_all SET search_path = ''")
        with pytest.raises(psycopg.errors.InvalidTransactionTermination):
            db.execute("CALL alkstore.sweep_all()")
