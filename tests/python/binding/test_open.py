"""The targets that open() and install() accept, and their errors for unusable databases."""

import sqlite3
import sys
from contextlib import closing
from pathlib import Path
from typing import Any

import psycopg
import pytest

import alkstore
from alkstore import (
    AlkstoreError,
    InvalidName,
    InvalidOption,
    NotInstalled,
    Unavailable,
    VersionMismatch,
)
from alkstore._engines.installers import SCHEMA_VERSION
from tests.harness.server import free_port


def one_line(error: pytest.ExceptionInfo[AlkstoreError]) -> str:
    text = str(error.value)
    assert "\n" not in text
    return text


def test_a_file_that_is_not_a_database_raises_unavailable(tmp_path: Path) -> None:
    file = tmp_path / "notes.txt"
    file.write_text("not a database, and long enough to be seen as none\n" * 100)
    for call in (alkstore.open, alkstore.install):
        with pytest.raises(Unavailable) as error:
            call(file)
        assert one_line(error) == (
            f"cannot open {file} as an SQLite database: file is not a database"
        )
    assert file.read_text().startswith("not a database")


def test_a_failed_open_closes_its_connection(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The connection is closed even while the exception's traceback still references it."""
    opened: list[sqlite3.Connection] = []
    connect: Any = sqlite3.connect

    def watched(*values: Any, **options: Any) -> sqlite3.Connection:
        opened.append(connect(*values, **options))
        return opened[-1]

    monkeypatch.setattr(sqlite3, "connect", watched)
    file = tmp_path / "notes.txt"
    file.write_text("not a database, and long enough to be seen as none\n" * 100)
    with pytest.raises(Unavailable):
        alkstore.open(file)
    with pytest.raises(sqlite3.ProgrammingError, match="closed"):
        opened[0].execute("SELECT 1")


@pytest.mark.parametrize(
    ("path", "reason"),
    [
        ("folder", "it is a directory"),
        ("missing/app.db", "the directory {folder}/missing does not exist"),
        ("file/app.db", "unable to open database file"),
    ],
)
def test_the_error_for_an_unusable_path_gives_the_reason(
    tmp_path: Path, path: str, reason: str
) -> None:
    (tmp_path / "folder").mkdir()
    (tmp_path / "file").touch()
    for call in (alkstore.open, alkstore.install):
        with pytest.raises(Unavailable) as error:
            call(tmp_path / path)
        assert one_line(error) == (
            f"cannot open {tmp_path / path} as an SQLite database: {reason.format(folder=tmp_path)}"
        )


def test_an_unreachable_server_raises_unavailable_without_the_password() -> None:
    url = f"postgresql://postgres:secret@127.0.0.1:{free_port()}/postgres"
    for call in (alkstore.open, alkstore.install):
        with pytest.raises(Unavailable) as error:
            call(url)
        assert "Connection refused" in one_line(error)
        assert "secret" not in str(error.value)


@pytest.mark.parametrize(
    "url",
    [
        "postgresql://u:sec%zzret@h/db",
        "postgresql://u:sec ret@h/db",
        "postgresql://u:secret@[::1]x/db",
        "postgresql://u:secret@[::1/db",
        "postgresql://u:se@ret@127.0.0.1:1/db",
        "postgresql://u:se/ret@127.0.0.1:1/db",
    ],
)
def test_a_malformed_url_is_not_shown_because_it_may_contain_a_password(url: str) -> None:
    for call in (alkstore.open, alkstore.install):
        with pytest.raises(Unavailable, match=r"^invalid PostgreSQL URL: ") as error:
            call(url)
        assert error.value.__cause__ is None
        assert "sec" not in str(error.value)
        assert "ret" not in str(error.value)


@pytest.mark.parametrize("url", ["postgresql://[::1", "postgresql://localhost/?nonsense=1"])
def test_an_invalid_url_raises_unavailable(url: str) -> None:
    with pytest.raises(Unavailable, match="invalid PostgreSQL URL"):
        alkstore.open(url)


@pytest.mark.parametrize(
    "target",
    [
        "",
        "a\0b",
        "mysql://user:secret@localhost/app",
        "mysql+x:///app.db",
        "Postgresql://localhost/app",
        "postgresql:/localhost/app",
        "postgres:app",
        "sqlite:app.db",
        "file:app.db?mode=ro",
        "Host=localhost;Password=secret",
    ],
)
def test_an_unsupported_target_is_rejected_and_creates_no_file(
    target: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for call in (alkstore.open, alkstore.install):
        with pytest.raises(InvalidOption) as error:
            call(target)
        assert one_line(error).startswith("invalid_option: the database target ")
        assert "secret" not in one_line(error)
    assert list(tmp_path.iterdir()) == []


def test_a_directory_prefix_allows_any_file_name(tmp_path: Path, monkeypatch: Any) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("host=localhost", "sqlite:app.db"):
        assert alkstore.install(f"./{name}")
        assert (tmp_path / name).exists()


@pytest.mark.parametrize("schema", ["", "a\0b", None, 5])
def test_an_invalid_schema_name_is_rejected(schema: Any) -> None:
    for call in (alkstore.open, alkstore.install):
        with pytest.raises(InvalidName, match="schema"):
            call("postgresql://localhost/app", schema=schema)


@pytest.mark.parametrize("pool_size", [0, -1, "x", None, 1.5])
def test_an_invalid_pool_size_is_rejected(pool_size: Any) -> None:
    with pytest.raises(InvalidOption, match="pool_size"):
        alkstore.open("postgresql://localhost/app", pool_size=pool_size)


@pytest.mark.parametrize("timeout", [-1, float("nan"), float("inf")])
def test_an_invalid_busy_timeout_is_rejected(sqlite_path: Path, timeout: float) -> None:
    with pytest.raises(InvalidOption, match="busy_timeout_s"):
        alkstore.open(sqlite_path, busy_timeout_s=timeout)
    assert not sqlite_path.exists()


def test_a_postgresql_database_without_the_schema_raises_not_installed(
    empty_pg_url: str, pg_url: str
) -> None:
    with pytest.raises(NotInstalled, match="alkstore install URL"):
        alkstore.open(empty_pg_url)
    with pytest.raises(NotInstalled, match="in schema a b; run: alkstore install --schema 'a b' U"):
        alkstore.open(pg_url, schema="a b")


def test_a_missing_postgresql_driver_is_reported_with_the_pip_command(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.delitem(sys.modules, "alkstore._engines.postgres.engine", raising=False)
    monkeypatch.setitem(sys.modules, "psycopg", None)
    with pytest.raises(Unavailable, match=r'pip install "psycopg\[binary\]"'):
        alkstore.open("postgresql://localhost/app")


def test_an_unsupported_sqlite_version_is_rejected(
    sqlite_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 37, 2))
    with pytest.raises(Unavailable, match=r"SQLite 3\.38 or later is required"):
        alkstore.open(sqlite_path)
    assert not sqlite_path.exists()


# An older file is upgraded when it is opened; PostgreSQL is not.
@pytest.mark.slow
@pytest.mark.parametrize(
    ("engine", "version"), [("sqlite", "1.0.0"), ("postgres", "1.0.0"), ("postgres", "0.1.0")]
)
def test_open_rejects_an_incompatible_schema_version_and_keeps_the_jobs(
    engine: str, target: str, version: str
) -> None:
    with alkstore.open(target) as store:
        job_id = store.queue("q").enqueue(1)
    pretend_version(engine, target, version)
    with pytest.raises(VersionMismatch) as error:
        alkstore.open(target)
    assert f"schema {version}," in one_line(error)
    assert f"version {SCHEMA_VERSION} of the package" in str(error.value)
    assert ("run `alkstore install` to upgrade" in str(error.value)) is (version == "0.1.0")
    pretend_version(engine, target, SCHEMA_VERSION)
    with alkstore.open(target) as store:
        assert store.queue("q").get_job(job_id) is not None


@pytest.mark.slow
def test_a_newer_compatible_schema_is_used_and_not_downgraded(engine: str, target: str) -> None:
    alkstore.install(target)
    pretend_version(engine, target, "0.100.0")  # later than 0.11.0, although it sorts before it
    assert alkstore.install(target) is False
    with alkstore.open(target) as store:
        assert store.queue("q").enqueue(1) == 1


def pretend_version(engine: str, target: str, version: str) -> None:
    if engine == "postgres":
        with psycopg.connect(target) as connection:
            connection.execute(
                "CREATE OR REPLACE FUNCTION alkstore.version() RETURNS text LANGUAGE sql"
                f" AS $$ SELECT '{version}' $$".encode()
            )
    else:
        with closing(sqlite3.connect(target)) as connection:
            connection.executescript(
                "DROP VIEW alkstore_version;"
                f"CREATE VIEW alkstore_version(version) AS SELECT '{version}';"
            )


@pytest.mark.slow
def test_every_form_of_a_sqlite_target_is_accepted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    file = tmp_path / "app.db"
    for number, target in enumerate(
        ["app.db", file, str(file), "sqlite:///app.db", f"sqlite:///{file}"], start=1
    ):
        with alkstore.open(target) as store:
            assert store.queue("q").enqueue(1) == number
    assert [path.name for path in tmp_path.iterdir()] == ["app.db"]
    for target in (":memory:", "sqlite://", "sqlite:///:memory:"):
        with alkstore.open(target) as store:
            assert store.queue("q").enqueue(1) == 1


def test_a_database_in_utf_16_is_refused(sqlite_path: Path) -> None:
    with closing(sqlite3.connect(sqlite_path)) as connection:
        connection.executescript("PRAGMA encoding = 'UTF-16le'; CREATE TABLE mine (x)")
    with pytest.raises(Unavailable, match="needs a database in UTF-8; this one is in UTF-16le"):
        alkstore.open(sqlite_path)


def test_writing_to_a_read_only_file_raises_unavailable(sqlite_path: Path) -> None:
    with alkstore.open(sqlite_path) as store, store.transaction() as tx:
        tx.connection.execute("CREATE TABLE mine (x)")
    reading = sqlite3.connect(f"file:{sqlite_path}?mode=ro", uri=True)
    with (
        closing(reading),
        alkstore.open(":memory:") as store,
        pytest.raises(Unavailable, match="the SQLite file cannot be used"),
    ):
        store.queue("q").enqueue(1, tx=reading)
