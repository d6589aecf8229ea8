"""[dump] A database with alkstore's schema and no rows works like a new installation."""

import sqlite3
import subprocess
from contextlib import closing

import pytest

from alkstore._engines.installers import installer
from tests.harness import releases, sqlite_tap
from tests.harness.features import use_every_feature

pytestmark = pytest.mark.slow

# Every call that reports its result in a table, and everything that draws from sqlite_sequence.
SUITE = [
    "queue/sweep_expired.sql",
    "claim/claim.sql",
    "stream/trim_stream.sql",
    "stream/save_offset.sql",
    "stream/notify.sql",
    "scheduler/fire_schedules.sql",
]

WORK = """
    INSERT INTO alkstore_enqueue(queue, payload, unique_key, serial_key)
    VALUES ('q', '1', 'u', 's'), ('q', json_quote(hex(zeroblob(2000))), NULL, 's');
    INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
    INSERT INTO alkstore_pause(queue) VALUES ('q');
    INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1'), ('s', '2');
    INSERT INTO alkstore_trim_stream(stream, event_offset) VALUES ('s', 1);
    INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '1');
"""


def connect(*scripts, path=":memory:"):
    connection = sqlite3.connect(path, isolation_level=None)
    connection.execute("PRAGMA synchronous = OFF")
    for script in scripts:
        connection.executescript(script)
    return connection


def tables(connection):
    return [
        row[0] for row in connection.execute("SELECT name FROM sqlite_schema WHERE type = 'table'")
    ]


def schema_dump(path, *scripts):
    connect(*scripts, path=path).close()
    shell = ["sqlite3", "-batch", "-init", "/dev/null", path, ".schema --nosys"]
    return subprocess.run(shell, check=True, capture_output=True, text=True).stdout


def failures(template):
    template.executescript(sqlite_tap.CLOCK.read_text())
    driver = sqlite_tap.STDLIB
    complaints = {
        case.title: sqlite_tap.first_failure(
            case, sqlite_tap.run(driver, case.steps, driver.copy(template, "", ":memory:"))
        )
        for _, case in sqlite_tap.load(sqlite_tap.SUITE / name for name in SUITE)
    }
    return {title: lines for title, lines in complaints.items() if lines}


def test_the_installer_inserts_no_row():
    """The whole SQL suite therefore runs on what a schema-only dump contains."""
    with closing(connect(installer("sqlite"))) as connection:
        filled = [
            t for t in tables(connection) if connection.execute(f"SELECT 1 FROM {t}").fetchall()
        ]
        assert filled == []


def test_calls_work_on_a_schema_only_dump_of_an_upgraded_database(sqlite_path):
    connect(releases.installer("0.1.0", "sqlite"), path=sqlite_path).close()
    use_every_feature(sqlite_path)
    dump = schema_dump(sqlite_path, installer("sqlite"), WORK)
    with closing(connect(dump)) as connection:
        assert failures(connection) == {}


@pytest.mark.parametrize("reverse", [False, True])
def test_calls_work_after_deleting_from_every_table(reverse):
    with closing(connect(installer("sqlite"), WORK)) as connection:
        for table in sorted(tables(connection), reverse=reverse):
            connection.execute(f"DELETE FROM {table}")
        assert failures(connection) == {}


def test_idle_sweeps_and_trims_report_zero_and_write_nothing():
    with closing(connect(installer("sqlite"))) as connection:
        for table in tables(connection):
            connection.execute(f"DELETE FROM {table}")
        # The first call that could enqueue a notice creates the job ID counter.
        connection.execute("INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w')")
        before = connection.serialize()
        sweep = """
            INSERT INTO alkstore_sweep_expired(queue) VALUES ('q')
            RETURNING (SELECT expired FROM alkstore_swept), (SELECT pruned FROM alkstore_swept)"""
        trim = """
            INSERT INTO alkstore_trim_stream(stream) VALUES ('s')
            RETURNING (SELECT trimmed FROM alkstore_trimmed)"""
        assert connection.execute(sweep).fetchall() == [(0, 0)]
        assert connection.execute(trim).fetchall() == [(0,)]
        assert connection.serialize() == before


def test_the_installer_repairs_a_cleared_job_id_counter_after_a_claim():
    claim = "INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w')"
    scripts = (installer("sqlite"), WORK, "DELETE FROM sqlite_sequence", claim, installer("sqlite"))
    with closing(connect(*scripts)) as connection:
        enqueue = "INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1') RETURNING job_id"
        assert connection.execute(enqueue).fetchall() == [(1_000_003,)]


def test_a_stored_event_can_be_saved_after_sqlite_sequence_was_cleared():
    with closing(connect(installer("sqlite"), WORK, "DELETE FROM sqlite_sequence")) as connection:
        connection.execute(
            "INSERT INTO alkstore_subscribe(stream, consumer, after) VALUES ('s', 'c', 2)"
        )
        assert connection.execute("SELECT event_offset FROM alkstore_consumers").fetchall() == [
            (2,)
        ]
