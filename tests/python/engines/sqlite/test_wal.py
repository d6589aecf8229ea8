"""The size of the WAL, backups during writes, and the notice about the WAL-reset bug."""

import os
import sqlite3
import sys
from contextlib import closing

import pytest

import alkstore
from tests.python.helpers.commands import run

MIB = 2**20


def test_the_wal_shrinks_after_a_long_read(sqlite_path):
    with (
        alkstore.open(sqlite_path, synchronous="normal") as store,
        closing(sqlite3.connect(sqlite_path, isolation_level=None)) as report,
    ):
        report.execute("BEGIN").execute("SELECT count(*) FROM alkstore_jobs").fetchall()
        with store.transaction() as tx:
            tx.connection.execute(f"CREATE TABLE photo AS SELECT zeroblob({40 * MIB})")
        assert os.path.getsize(f"{sqlite_path}-wal") > 40 * MIB
        report.execute("COMMIT")
        for number in range(2):  # the first commit checkpoints, and the second restarts the WAL
            store.queue("q").enqueue(number)
        assert os.path.getsize(f"{sqlite_path}-wal") == 32 * MIB


def test_vacuum_into_finishes_while_jobs_are_enqueued(sqlite_path, tmp_path):
    with (
        alkstore.open(sqlite_path, synchronous="normal") as store,
        closing(sqlite3.connect(sqlite_path)) as backup,
    ):
        queue, ids = store.queue("q"), []
        queue.enqueue_batch(range(100))
        backup.set_progress_handler(lambda: ids.append(queue.enqueue("later")), 50)
        backup.execute("VACUUM INTO ?", [str(tmp_path / "copy.db")])
    with closing(sqlite3.connect(tmp_path / "copy.db")) as copy:
        assert copy.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        [(jobs,)] = copy.execute("SELECT count(*) FROM alkstore_jobs")
    assert 100 <= jobs < 100 + len(ids)


@pytest.mark.parametrize("synchronous", ["full", "normal"])
def test_fullfsync_is_on(sqlite_path, synchronous):
    with alkstore.open(sqlite_path, synchronous=synchronous) as store, store.transaction() as tx:
        assert tx.connection.execute("PRAGMA fullfsync").fetchall() == [(1,)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("version", "affected"),
    [
        *((each, True) for each in ("3.40.1", "3.44.5", "3.45.0", "3.50.6", "3.51.0", "3.51.2")),
        *((each, False) for each in ("3.44.6", "3.50.7", "3.51.3", "3.53.0")),
    ],
)
def test_doctor_notes_the_wal_reset_bug_on_a_terminal(
    sqlite_path, capsys, monkeypatch, version, affected
):
    alkstore.install(sqlite_path)
    doctor = ("doctor", "--url", str(sqlite_path))
    monkeypatch.setattr(sqlite3, "sqlite_version_info", tuple(map(int, version.split("."))))
    assert run(capsys, *doctor) == (0, "all is well\n", "")
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    assert run(capsys, *doctor, "--json") == (0, "", "")
    status, output, error = run(capsys, *doctor)
    assert (status, output, "WAL-reset" in error) == (0, "all is well\n", affected)
