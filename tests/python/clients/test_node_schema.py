"""The npm package's `install`, and its check of the schema's version."""

import sqlite3
from contextlib import closing

import psycopg
import pytest

import alkstore
from tests.harness.releases import read_file
from tests.python.helpers.manual import blocks
from tests.python.helpers.nodejs import add_migrations, section
from tests.python.helpers.tiers import on_postgres, on_sqlite

IMPORT = 'import { install } from "alkstore";'


@pytest.fixture
def empty(engine, request, tmp_path, node_copy):
    add_migrations(node_copy)
    if engine == "postgres":
        return request.getfixturevalue("empty_pg_url")
    return str(tmp_path / "empty.db")


def test_a_worker_refuses_an_old_schema_until_install_upgrades_it(run_node, engine, empty):
    migration = read_file("0.32.0", f"docs/install/alkstore-{engine}-migration.sql")
    if engine == "postgres":
        with psycopg.connect(empty) as connection:
            connection.execute(migration)
    else:
        with closing(sqlite3.connect(empty)) as connection:
            connection.executescript(migration)
    code = """
        await enqueue(connect(), "webhooks", "kept");
        await assert.rejects(drain(() => {}), /has alkstore 0.32.0, .* call install/);
        await Promise.all([install(database), install(database)]);
        await drain((job) => console.log(job.data, Number(job.attempt)));"""
    assert run_node(IMPORT + code, target=empty) == ("kept 1\n", "")


@on_postgres
def test_the_guides_call_installs_the_schema_and_takes_another_name(run_node, empty):
    [code] = blocks(section("Install the package"), "js")
    code += """await install(connect().options, { schema: "Bob's jobs" });"""
    assert run_node(code, target=empty, DATABASE_URL=empty) == ("", "")
    with psycopg.connect(empty) as connection:
        versions = connection.execute("""SELECT alkstore.version(), "Bob's jobs".version()""")
        assert versions.fetchone() == (alkstore.__version__,) * 2


@on_sqlite
def test_install_leaves_a_later_version_as_it_is(run_node, empty):
    code = """
        await install(database);
        connect().exec(`DROP VIEW alkstore_version;
          CREATE VIEW alkstore_version(version) AS SELECT '99.0.0'`);
        await install(database);
        console.log((await rowsOf("SELECT version FROM @version"))[0].version);"""
    assert run_node(IMPORT + code, target=empty) == ("99.0.0\n", "")
