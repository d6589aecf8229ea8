"""The migration form of the installers. tests/python/clients runs it with the real tools."""

import os
import re
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import psycopg
import pytest

import alkstore
from alkstore._engines import installers
from alkstore._engines.installers import ENGINES
from alkstore._ops.installation.artifacts import BREAKPOINT, migration_script
from tests.python.helpers.catalog import snapshot
from tests.python.helpers.commands import failure, run

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]

# Tools look for these without parsing the SQL, so they count in comments and strings too.
HAZARDS = {
    "a parameter of knex or JDBC": r"\?",
    "a parameter of SQLAlchemy or knex": r"(?<![:\w]):\w|\\:",
    "a parameter of psycopg or Django": r"%s|%%|%\(",
    "a parameter of Sequelize, pg-promise or Flyway": r"\$[\w{$]",
    "a directive of dbmate, goose or Drizzle": r"--\s*migrate:|-- \+|--> statement-breakpoint",
}
AWKWARD = "a? :b %s %(c)s 100% $1 ${d} $$ \\: \\ ' \" é 😀\t\n-- migrate:down\n-- +goose Up\n"
AWKWARD += BREAKPOINT


def hazards(statement):
    return [
        f"{kind}: {match[0]}"
        for kind, pattern in HAZARDS.items()
        for match in re.finditer(rf".{{0,40}}(?:{pattern}).{{0,40}}", statement)
    ]


@pytest.mark.parametrize("engine", ENGINES)
def test_no_statement_has_a_placeholder_or_directive(engine):
    """If this fails, reword the SQL. SQLite stores its text, so the generator cannot escape it."""
    assert [found for s in alkstore.migration_statements(engine) for found in hazards(s)] == []


@pytest.mark.parametrize("engine", ENGINES)
def test_every_statement_is_code_and_leaves_the_transaction_open(engine):
    for statement in alkstore.migration_statements(engine):
        assert re.match(r"(?!BEGIN|COMMIT|END|ROLLBACK;?$)[A-Z]+\b", statement), statement


def test_the_sqlite_statements_install_what_the_installer_does():
    schema = "SELECT type, name, sql FROM sqlite_schema ORDER BY name"
    with closing(sqlite3.connect(":memory:")) as plain, closing(sqlite3.connect(":memory:")) as db:
        plain.executescript(alkstore.installer("sqlite"))
        db.execute("BEGIN")
        for statement in migration_script("sqlite").split(BREAKPOINT):
            db.execute(statement)
        assert db.execute(schema).fetchall() == plain.execute(schema).fetchall()
        db.rollback()
        assert db.execute(schema).fetchall() == []


def test_sqlite_is_split_only_between_statements(monkeypatch):
    trigger = "CREATE TRIGGER t AFTER INSERT ON a BEGIN\n  SELECT ';'; -- it's; here\nEND"
    script = f"-- a; b\nSELECT 1; ; /* c; */ SELECT 2 -- d\n;\n{trigger};  -- e;\n"
    monkeypatch.setattr(installers, "installer", lambda *_, **__: script)
    assert alkstore.migration_statements("sqlite") == ["SELECT 1", "SELECT 2 -- d\n", trigger]


@pytest.mark.parametrize("conforming", ["on", "off"])
def test_any_text_is_escaped_on_postgres_and_arrives_unchanged(
    empty_pg_url, monkeypatch, conforming
):
    script = f"-- a\nDO $do$ BEGIN CREATE TABLE t AS SELECT $t${AWKWARD}$t$::text; END $do$;\n"
    monkeypatch.setattr(installers, "installer", lambda *_, **__: script)
    [statement] = alkstore.migration_statements("postgres")
    assert all(re.search(pattern, AWKWARD) for pattern in HAZARDS.values())
    assert hazards(statement) == []
    assert statement.isascii()
    with psycopg.connect(empty_pg_url) as connection:
        connection.execute(f"SET standard_conforming_strings = {conforming}")
        connection.execute(statement, ())
        assert connection.execute("TABLE t").fetchall() == [(AWKWARD,)]


def test_a_postgres_schema_applies_to_its_own_migration_only(empty_pg_url, pg_url):
    name = "Jobs 2 $$ ? :a %s"
    with psycopg.connect(pg_url) as plain, psycopg.connect(empty_pg_url) as connection:
        connection.execute(migration_script("postgres", schema=name))
        connection.execute(migration_script("postgresql"))
        connection.execute(f"SET LOCAL alkstore.schema = 'q2';\n{migration_script('postgres')}")
        for schema in (name, "alkstore", "q2"):
            assert snapshot(connection, schema) == snapshot(plain)


def test_an_unknown_engine_is_refused():
    with pytest.raises(ValueError, match="unknown engine 'mysql'"):
        alkstore.migration_statements("mysql")


def test_the_command_prints_the_migration(capsys):
    for engine in ENGINES:
        assert run(capsys, "sql", engine, "--migration") == (0, migration_script(engine), "")
    expected = (0, migration_script("postgres", schema="jobs"), "")
    assert run(capsys, "sql", "postgres", "--migration", "--schema", "jobs") == expected
    assert run(capsys, "--schema", "jobs", "sql", "postgres", "--migration") == expected


def test_the_command_refuses_a_schema_that_it_cannot_use(capsys):
    assert "needs --migration" in failure(capsys, "sql", "postgres", "--schema", "jobs", status=2)
    for name in ("", "é" * 32):
        error = failure(capsys, "sql", "postgres", "--migration", "--schema", name, status=2)
        assert f"invalid schema name {name!r}" in error


def test_make_build_writes_the_migrations_without_the_installed_package(tmp_path):
    shutil.copy(ROOT / "Makefile", tmp_path)
    for folder in ("python", "sql"):
        (tmp_path / folder).symlink_to(ROOT / folder)
    environ = {name: value for name, value in os.environ.items() if not name.startswith("MAKE")}
    command = ["make", "--silent", "build", f"PYTHON={sys.executable} -S"]
    subprocess.run(command, check=True, cwd=tmp_path, env=environ)
    for engine in ENGINES:
        built = tmp_path / "build" / f"alkstore-{engine}-migration.sql"
        assert built.read_text(encoding="utf-8") == migration_script(engine)
