"""The SQL examples for installing, running and restoring PostgreSQL work in page order."""

import itertools
import os
import re
import shlex

import psycopg
import pytest
from psycopg import sql

from alkstore._engines.installers import installer
from tests.python.helpers.manual import ROOT, blocks, run

pytestmark = pytest.mark.slow

PAGES = (
    "guides/installation.md",
    "operations/postgres-installation.md",
    "operations/roles.md",
    "operations/postgres.md",
    "operations/backups.md",
)
ROLES = ("alkstore_owner", "shop_web", "shop_worker", "shop_monitor")
INSTALL = "-- Run the installer here.\n"

_numbers = itertools.count(1)


def read(name: str) -> str:
    return (ROOT / "docs" / name).read_text(encoding="utf-8")


def test_every_statement_runs(empty_pg_url: str) -> None:
    examples = [block for name in PAGES for block in blocks(read(name), "sql")]
    examples.remove("CREATE EXTENSION alkstore;\n")  # tested in postgres/test_extension.py
    examples = [block for block in examples if not re.search("sqlite_sequence|-- SQLite", block)]
    assert sum(block.count(INSTALL) for block in examples) == 1
    # Roles are server-wide, so each run uses unique names.
    number = f"{os.getpid()}_{next(_numbers)}"
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        database = sql.Identifier(connection.info.dbname).as_string()
        connection.execute("CREATE TABLE orders (id bigint)")
        try:
            for block in examples:
                text = block.replace("DATABASE app", f"DATABASE {database}")
                text = text.replace("TO admin;", f"TO {connection.info.user};")
                text = re.sub(rf"\b({'|'.join(ROLES)})\b", rf"\1_{number}", text)
                connection.execute(text.replace(INSTALL, installer("postgres")).encode())
            for role, call in (
                ("shop_web", "enqueue('q', '1')"),
                ("shop_worker", "claim('q', 'w')"),
            ):
                connection.execute(f"SET ROLE {role}_{number}".encode())
                assert connection.execute(f"SELECT alkstore.{call}".encode()).rowcount == 1
            connection.execute(f"SET ROLE shop_monitor_{number}".encode())
            stats = connection.execute("SELECT queue, processing FROM alkstore.queue_stats")
            assert stats.fetchall() == [("q", 1)]
            connection.execute("RESET ROLE")
            [(job_id,)] = connection.execute("SELECT job_id FROM alkstore.jobs")
            assert job_id > 1_000_000  # the backup page advanced the sequence
            owner = connection.execute(
                "SELECT nspowner::regrole::text FROM pg_namespace WHERE nspname = 'alkstore'"
            )
            assert owner.fetchall() == [(f"alkstore_owner_{number}",)]
        finally:
            connection.execute("RESET ROLE")
            for role in ROLES:
                connection.execute(f"DROP OWNED BY {role}_{number} CASCADE".encode())
                connection.execute(f"DROP ROLE {role}_{number}".encode())


def test_the_job_table_shrinks_and_keeps_its_claims(pg_url: str) -> None:
    [command] = blocks(read("operations/postgres.md"), "sh")
    size = "SELECT pg_total_relation_size('alkstore._job')"
    with psycopg.connect(pg_url, autocommit=True) as db:
        with db.transaction(force_rollback=True):  # leaves dead rows that no snapshot can keep
            db.execute("SELECT alkstore.enqueue('q', '1') FROM generate_series(1, 5000)")
        db.execute("SELECT alkstore.enqueue('q', '2')")
        [claim] = db.execute("SELECT job_id, attempt FROM alkstore.claim('q', 'w')")
        [(before,)] = db.execute(size)
        run(command.replace("psql app", f"psql -X {shlex.quote(pg_url)}"))
        [(after,)] = db.execute(size)
        assert after < before / 4
        assert db.execute("SELECT alkstore.ack('q', %s, %s)", claim).fetchall() == [(True,)]


@pytest.mark.parametrize("page", [*PAGES, "operations/failover.md", "operations/sqlite.md"])
def test_the_files_that_a_page_names_exist(page: str) -> None:
    for name in re.findall(r"`((?:sql|tests|bench)/[\w/.]+)", read(page)):
        assert (ROOT / name).exists(), name
