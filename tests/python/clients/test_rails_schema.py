"""An SQLite database loaded from Active Record's schema.rb: tables, but no views or triggers."""

import re
import shutil
import sqlite3
import subprocess
from contextlib import closing

import pytest

import alkstore
from alkstore.cli.main import main

DUMP_AND_LOAD = """
require "active_record"
require "stringio"
ActiveRecord::Migration.verbose = false
ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: ARGV[0])
base = ActiveRecord::Base
source = ActiveRecord::VERSION::STRING >= "7.2" ? base.connection_pool : base.connection
schema = ActiveRecord::SchemaDumper.dump(source, StringIO.new).string
ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: ARGV[1])
eval(schema)
"""


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    folder = tmp_path_factory.mktemp("rails")
    alkstore.install(folder / "development.db")
    subprocess.run(
        ["ruby", "-e", DUMP_AND_LOAD, "development.db", "test.db"], cwd=folder, check=True
    )
    return folder / "test.db"


@pytest.fixture
def loaded(original, sqlite_path):
    return shutil.copy(original, sqlite_path)


def by_command(path):
    assert main(["install", str(path)]) == 0


def by_open(path):
    alkstore.open(path).close()


def by_sql(path):
    """If Active Record has changed an index, the installer fails and names the remedy."""
    with closing(sqlite3.connect(path)) as connection:
        try:
            connection.executescript(alkstore.installer("sqlite"))
        except sqlite3.OperationalError as error:
            connection.rollback()
            [remedy] = re.findall(r"Run (DROP INDEX \w+) and install again", str(error))
            connection.executescript(f"{remedy};\n{alkstore.installer('sqlite')}")


def test_doctor_reports_the_missing_objects(loaded, capsys):
    assert main(["doctor", "--url", str(loaded)]) == 1
    assert "CRITICAL  Missing objects: view" in capsys.readouterr().out


@pytest.mark.parametrize("install", [by_command, by_open, by_sql])
def test_installing_repairs_a_database_loaded_from_schema_rb(loaded, install):
    install(loaded)
    with closing(sqlite3.connect(loaded)) as connection:
        assert connection.execute("SELECT * FROM alkstore_doctor").fetchall() == []
        index = "SELECT name FROM pragma_index_xinfo('__alkstore_job_2_ready') WHERE desc"
        assert connection.execute(index).fetchall() == [("priority",)]
    assert not alkstore.install(loaded)
    with alkstore.open(loaded) as store:
        queue = store.queue("emails")
        assert [queue.enqueue("low"), queue.enqueue("high", priority=1)] == [1, 2]
        for payload in ("high", "low"):
            job = queue.claim_one("w")
            assert (job.payload, job.ack()) == (payload, True)
        assert queue.sweep_expired() == (0, 0)
