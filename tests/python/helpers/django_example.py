"""Runs management commands in a copy of the Django example."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import pytest
from psycopg.conninfo import conninfo_to_dict

from tests.harness.pythons import ROOT, environment

EXAMPLE = ROOT / "examples" / "django"

Manage = Callable[..., list[str]]


@pytest.fixture(scope="module", params=["here", pytest.param("3.12", marks=pytest.mark.slow)])
def python(request: pytest.FixtureRequest) -> str:
    if request.param == "here":
        return sys.executable
    found = environment("3.12", "cronsim", "django>=6", "psycopg[binary,pool]")
    return found or pytest.skip("there is no Python 3.12")


@pytest.fixture
def database(engine: str, request: pytest.FixtureRequest) -> str:
    """The path or URL of a database without alkstore."""
    return str(request.getfixturevalue("sqlite_path" if engine == "sqlite" else "empty_pg_url"))


@pytest.fixture
def manage(python: str, database: str, monkeypatch: pytest.MonkeyPatch) -> Manage:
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
    return lambda *arguments: [python, "manage.py", *arguments]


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
