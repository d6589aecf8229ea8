"""Installing on SQLite: repeated runs, failures, and SQLite versions that are too old.

The old versions are simulated here. `make matrix` tests a real old library.
"""

import sqlite3
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import apsw
import pytest

import alkstore
from alkstore._engines.installers import installer

pytestmark = pytest.mark.slow


@pytest.fixture
def installed() -> Iterator[sqlite3.Connection]:
    """An installation with three jobs, of which the first is claimed, and the result of a sweep."""
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as connection:
        connection.executescript(installer("sqlite"))
        connection.executescript("""
            INSERT INTO alkstore_enqueue(queue, payload) VALUES ('q', '1'), ('q', '2'), ('q', '3');
            INSERT INTO alkstore_claim(queue, worker_id) VALUES ('q', 'w');
            INSERT INTO __alkstore_swept VALUES (1, 7, 0)""")
        yield connection


def everything(connection: sqlite3.Connection) -> list[str]:
    return sorted(connection.iterdump())


def test_a_second_installation_changes_nothing(installed: sqlite3.Connection) -> None:
    before = everything(installed)
    installed.executescript(installer("sqlite"))
    assert everything(installed) == before


def test_the_clock_returns_the_current_time_in_whole_seconds(installed: sqlite3.Connection) -> None:
    before = int(time.time())
    ((now,),) = installed.execute("SELECT now FROM __alkstore_clock")
    assert isinstance(now, int)
    assert before <= now <= time.time()


def connect(version: str) -> sqlite3.Connection:
    connection = sqlite3.connect(":memory:", isolation_level=None)
    connection.create_function("sqlite_version", 0, lambda: version)
    return connection


@pytest.mark.parametrize("version", ["3.8.11.1", "3.9.2", "3.35.5", "3.37.2"])
def test_an_unsupported_sqlite_version_is_refused_and_nothing_is_created(version: str) -> None:
    with closing(connect(version)) as connection:
        told = f"alkstore needs SQLite 3.38 or later; this is SQLite {version}"
        with pytest.raises(sqlite3.OperationalError, match=told):
            connection.executescript(installer("sqlite"))
        connection.execute("ROLLBACK")
        assert connection.execute("SELECT count(*) FROM sqlite_schema").fetchone() == (0,)


@pytest.mark.parametrize("version", ["3.38.0", "3.38.5", "3.40.1", "3.54.1", "3.100.0"])
def test_every_supported_sqlite_version_is_accepted(version: str) -> None:
    with closing(connect(version)) as connection:
        connection.executescript(installer("sqlite"))
        assert connection.execute("SELECT count(*) FROM alkstore_jobs").fetchone() == (0,)


def test_calls_work_with_trusted_schema_off_on_a_recent_sqlite() -> None:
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
    """Keep a reference to every new connection, so that garbage collection cannot close it."""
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
def test_the_connection_is_closed_if_the_file_is_not_a_database(
    sqlite_path: Path, connections: list[sqlite3.Connection], use: Callable[[Path], object]
) -> None:
    sqlite_path.write_text("no database, although it is long enough to be taken for one" * 20)
    with pytest.raises(alkstore.Unavailable, match="file is not a database"):
        use(sqlite_path)
    assert [is_closed(connection) for connection in connections] == [True]


def test_an_unusable_connection_is_closed_and_replaced(
    sqlite_path: Path, connections: list[sqlite3.Connection]
) -> None:
    with alkstore.open(sqlite_path) as store:
        connections[0].execute("PRAGMA query_only = ON")  # as if the disk were read-only
        with pytest.raises(alkstore.Unavailable, match="readonly"):
            store.queue("q").enqueue(1)
        assert store.queue("q").enqueue(1) == 1
        assert [is_closed(connection) for connection in connections] == [True, False]
