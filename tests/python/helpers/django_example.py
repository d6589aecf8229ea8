"""Runs management commands in a copy of the Django example."""

import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from tests.harness.pythons import ROOT
from tests.python.helpers.waiting import until

EXAMPLE = ROOT / "examples" / "django"

Manage = Callable[..., list[str]]


@pytest.fixture
def database(engine: str, request: pytest.FixtureRequest) -> str:
    """The path or URL of a database without alkstore."""
    return str(request.getfixturevalue("sqlite_path" if engine == "sqlite" else "empty_pg_url"))


@pytest.fixture
def manage(database: str, monkeypatch: pytest.MonkeyPatch) -> Manage:
    """A function that builds a manage.py command line for the test's database."""
    monkeypatch.chdir(EXAMPLE)
    monkeypatch.setenv("PYTHONPATH", f"{ROOT / 'python'}:{ROOT / 'tests/python/django'}")
    monkeypatch.delenv("PGDATABASE", raising=False)
    if "://" in database:
        given = conninfo_to_dict(database)
        monkeypatch.setenv("PGDATABASE", str(given.pop("dbname")))
        for name, value in given.items():
            monkeypatch.setenv(f"PG{name.upper()}", str(value))
    else:
        monkeypatch.setenv("SHOP_DB", database)
    return lambda *arguments: [sys.executable, "manage.py", *arguments]


def output(command: list[str]) -> str:
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout + done.stderr


@contextmanager
def running(command: list[str]) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def is_listening(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def end_sessions(database: str) -> None:
    """Terminate all other connections, as a restart would, and wait until they have ended."""
    others = "FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()"
    with psycopg.connect(database, autocommit=True) as connection:
        ended = connection.execute(f"SELECT pid, pg_terminate_backend(pid) {others}").fetchall()
        remaining = f"SELECT {others} AND pid = ANY (%s)"
        until(lambda: not connection.execute(remaining, [[pid for pid, _ in ended]]).fetchall())
