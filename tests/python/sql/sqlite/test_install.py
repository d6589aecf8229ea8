"""Installing on SQLite: repeated runs, failures, and SQLite versions that are too old.

The old versions are simulated here. `make matrix` tests a real old library.
"""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import apsw
import pytest

import alkstore
from alkstore.engines.installers import installer


@pytest.fixture
def installed() -> Iterator[sqlite3.Connection]:
    """With three jobs, the first of them claimed, and what a sweep has left."""
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as connection:
        connection.executescript(installer("sqlite"))
        connection.executescript("""
            INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2'), ('q', '3');
            INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
            INSERT INTO __alkstore_swept VALUES (1, 7, 0)""")
        yield connection


def everything(connection: sqlite3.Connection) -> list[str]:
    return sorted(connection.iterdump())


def test_a_second_time_changes_nothing(installed: sqlite3.Connection) -> None:
    before = everything(installed)
    installed.executescript(installer("sqlite"))
    assert everything(installed) == before


def test_its_clock_tells_the_time_of_day_in_whole_seconds(installed: sqlite3.Connection) -> None:
    before = int(time.time())
    ((now,),) = installed.execute("SELECT now FROM __alkstore_clock")
    assert isinstance(now, int)
    assert before <= now <= time.time()


def connect(version: str) -> sqlite3.Connection:
    connection = sqlite3.connect(":memory:", isolation_level=None)
    connection.create_function("sqlite_version", 0, lambda: version)
    return connection


@pytest.mark.parametrize("version", ["3.8.11.1", "3.9.2", "3.35.5", "3.37.2"])
def test_below_the_floor_both_versions_are_named_and_nothing_is_made(version: str) -> None:
    with closing(connect(version)) as connection:
        told = f"alkstore needs SQLite 3.38 or later; this is SQLite {version}"
        with pytest.raises(sqlite3.OperationalError, match=told):
            connection.executescript(installer("sqlite"))
        connection.execute("ROLLBACK")
        assert connection.execute("SELECT count(*) FROM sqlite_schema").fetchone() == (0,)


@pytest.mark.parametrize("version", ["3.38.0", "3.38.5", "3.40.1", "3.54.1", "3.100.0"])
def test_from_the_floor_on_it_installs(version: str) -> None:
    with closing(connect(version)) as connection:
        connection.executescript(installer("sqlite"))
        assert connection.execute("SELECT count(*) FROM alkstore_jobs").fetchone() == (0,)


def test_a_new_sqlite_runs_the_calls_of_a_schema_that_it_does_not_trust() -> None:
    with closing(apsw.Connection("")) as connection:
        connection.execute("PRAGMA trusted_schema = OFF")
        connection.execute(installer("sqlite"))
        connection.execute("INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '{}')")
        claim = """
            INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w')
            RETURNING (SELECT json_array_length(jobs) FROM alkstore_claimed_json)"""
        assert connection.execute(claim).fetchall() == [(1,)]


@pytest.fixture
def connections(monkeypatch: pytest.MonkeyPatch) -> list[sqlite3.Connection]:
    """All that are made, remembered, or Python would close what is forgotten."""
    made = []
    connect = sqlite3.connect

    def remembered(*arguments: Any, **options: Any) -> sqlite3.Connection:
        made.append(connect(*arguments, **options))
        return made[-1]

    monkeypatch.setattr(sqlite3, "connect", remembered)
    return made


def is_closed(connection: sqlite3.Connection) -> bool:
    try:
        connection.execute("SELECT 1")
    except sqlite3.ProgrammingError:
        return True
    return False


@pytest.mark.parametrize("use", [alkstore.open, alkstore.install])
def test_what_cannot_be_opened_is_closed(
    sqlite_path: Path, connections: list[sqlite3.Connection], use: Callable[[Path], object]
) -> None:
    sqlite_path.write_text("no database, although it is long enough to be taken for one" * 20)
    with pytest.raises(alkstore.Unavailable, match="file is not a database"):
        use(sqlite_path)
    assert [is_closed(connection) for connection in connections] == [True]


def test_what_can_no_longer_be_used_is_closed(
    sqlite_path: Path, connections: list[sqlite3.Connection]
) -> None:
    with alkstore.open(sqlite_path) as store:
        connections[0].execute("PRAGMA query_only = ON")  # as if the disk were read-only
        with pytest.raises(alkstore.Unavailable, match="readonly"):
            store.queue("q").enqueue(1)
        assert store.queue("q").enqueue(1) == 1
        assert [is_closed(connection) for connection in connections] == [True, False]
