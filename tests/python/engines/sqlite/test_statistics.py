"""Opening a SQLite file corrects the statistics that would make every claim scan all jobs."""

import sqlite3
from contextlib import closing

import apsw
import pytest

import alkstore


@pytest.fixture
def analyzed(business):
    """A file that was analyzed with one job, by a SQLite that also records empty indexes."""
    with closing(apsw.Connection(str(business))) as connection:
        connection.execute("""
            INSERT INTO alkstore_enqueue (queue, payload) VALUES ('q', '0');
            INSERT INTO business VALUES (1);
            ANALYZE""")
    return business


def scans_jobs(connection):
    plan = connection.execute("EXPLAIN QUERY PLAN SELECT * FROM alkstore_claimed").fetchall()
    return "SCAN j" in [row[3] for row in plan]


def test_statistics_of_one_row_are_corrected(analyzed):
    with closing(apsw.Connection(str(analyzed))) as connection:
        assert scans_jobs(connection)
    with alkstore.open(analyzed) as store, store.transaction() as tx:
        assert not scans_jobs(tx.connection)
    with closing(apsw.Connection(str(analyzed))) as connection:
        assert not scans_jobs(connection)
        assert connection.execute("SELECT stat FROM sqlite_stat1 WHERE tbl = 'business'").get == "1"


def test_a_locked_file_opens_without_the_correction(analyzed):
    with closing(sqlite3.connect(analyzed)) as writer:
        writer.executescript("PRAGMA journal_mode = WAL; BEGIN IMMEDIATE")
        with alkstore.open(analyzed) as store:
            writer.rollback()
            assert store.queue("q").enqueue(0) == 2
