"""Databases for the tests: each test gets its own, of either engine, with alkstore installed."""

from __future__ import annotations

import itertools
import os
import signal
from collections.abc import Generator, Iterator
from contextlib import closing, nullcontext, suppress
from pathlib import Path

import psycopg
import pytest

import alkstore
from alkstore.consume import maintenance
from alkstore.engines.installers import installer
from tests.harness.server import URL_VARIABLE, Server, server_url
from tests.python.front.target import Fronts, chosen
from tests.python.helpers.clock import Clock
from tests.python.helpers.commands import Command, run
from tests.python.helpers.consumers import Seen
from tests.python.helpers.roles import Roles
from tests.python.helpers.shared_sqlite import connect
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, Gate

# Only `make test-clients` installs what these need, and it names the directory.
collect_ignore = ["clients"]

_numbers = itertools.count(1)


class Databases:
    """Makes and drops databases on the test server. Copying a prepared one takes some 30 ms."""

    def __init__(self, server_url: str) -> None:
        self._base = server_url.rpartition("/")[0]
        self._server = psycopg.connect(server_url, autocommit=True)
        # By files it takes a third of the time. Before 15 there is no other way.
        self._by_files = "STRATEGY file_copy" if self._server.info.server_version >= 150000 else ""
        self.template = self.create()
        with psycopg.connect(self.url(self.template), autocommit=True) as connection:
            connection.execute(installer("postgres"))

    def url(self, name: str) -> str:
        return f"{self._base}/{name}"

    def create(self, template: str = "template1", options: str = "") -> str:
        name = f"alkstore_{os.getpid()}_{next(_numbers)}"
        how = f'TEMPLATE "{template}" {self._by_files} {options}'
        self._execute(f'CREATE DATABASE "{name}" {how}')
        return name

    def drop(self, name: str) -> None:
        self._execute(f'DROP DATABASE IF EXISTS "{name}" WITH (FORCE)')

    def _execute(self, statement: str) -> None:
        """Again, where sessions need more than the five seconds that they have to end."""

        def succeeds() -> bool:
            with suppress(psycopg.errors.ObjectInUse):
                self._server.execute(statement)
                return True
            return False

        until(succeeds)

    def close(self) -> None:
        self.drop(self.template)
        self._server.close()


@pytest.hookimpl(wrapper=True)
def pytest_cmdline_main(config: pytest.Config) -> Generator[None, int, int]:
    """Where no server is given, each process that runs tests has its own.

    Tests beside each other on one server are not alone: the end of any transaction makes consumers
    look, and commits that notify wait for each other.
    """
    signal.signal(signal.SIGINT, signal.default_int_handler)  # behind a shell's & it is ignored
    runs_none = config.option.collectonly or config.option.numprocesses
    with nullcontext() if runs_none else server_url():
        return (yield)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--front",
        action="store_true",
        help="the room front, and what both engines share, through a front of PL/Proxy",
    )


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    items[:] = chosen(items, config.option.front)


@pytest.fixture(autouse=True)
def signals_as_before() -> Iterator[None]:
    """A handler that stayed would take ctrl-C away from the tests that follow."""
    before = {
        number: signal.getsignal(number)
        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGALRM)
    }
    yield
    for number, handler in before.items():
        signal.signal(number, handler)


@pytest.fixture(scope="session")
def databases() -> Iterator[Databases]:
    databases = Databases(os.environ[URL_VARIABLE])
    yield databases
    databases.close()


@pytest.fixture
def empty_pg_url(databases: Databases) -> Iterator[str]:
    """A new PostgreSQL database without alkstore."""
    name = databases.create()
    yield databases.url(name)
    databases.drop(name)


@pytest.fixture(scope="session")
def fronts(databases: Databases) -> Iterator[Fronts]:
    with (
        Server() as one,
        Server() as other,
        closing(Databases(one.url)) as shard_0,
        closing(Databases(other.url)) as shard_1,
        closing(Fronts(databases, [shard_0, shard_1])) as fronts,
    ):
        yield fronts


@pytest.fixture
def pg_url(databases: Databases, request: pytest.FixtureRequest) -> Iterator[str]:
    """A new PostgreSQL database with alkstore installed, or a front."""
    if request.config.option.front:
        with request.getfixturevalue("fronts").new(request.path) as url:
            yield url
        return
    name = databases.create(databases.template)
    yield databases.url(name)
    databases.drop(name)


@pytest.fixture
def sqlite_path(tmp_path: Path) -> Path:
    """Where a SQLite database may be made; opening it installs alkstore."""
    return tmp_path / "app.db"


@pytest.fixture
def business(sqlite_path: Path) -> Path:
    """A database with alkstore and one table of the application's, empty."""
    alkstore.install(sqlite_path)
    with closing(connect(sqlite_path)) as connection:
        connection.execute("CREATE TABLE business (id INTEGER PRIMARY KEY)")
    return sqlite_path


@pytest.fixture(params=["sqlite", "postgres"])
def engine(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def target(engine: str, request: pytest.FixtureRequest) -> str:
    """What alkstore.open takes, for both engines in turn."""
    return str(request.getfixturevalue("sqlite_path" if engine == "sqlite" else "pg_url"))


@pytest.fixture
def store(target: str) -> Iterator[alkstore.Store]:
    """An open store, for both engines in turn."""
    with alkstore.open(target) as store:
        yield store


@pytest.fixture
def clock(store: alkstore.Store, target: str) -> Clock:
    """The clock of the store's database, which stands still."""
    return Clock(target)


@pytest.fixture
def seen(monkeypatch: pytest.MonkeyPatch) -> Seen:
    """What consumers do, from here on."""
    return Seen(monkeypatch)


@pytest.fixture
def silent(monkeypatch: pytest.MonkeyPatch) -> None:
    """Who works tells nothing of himself before the end, and so writes nothing while idle."""
    monkeypatch.setattr(maintenance, "_INITIAL_DELAY_S", LONG_S)


@pytest.fixture
def gate() -> Iterator[Gate]:
    """A handler that waits until the test opens it."""
    gate = Gate()
    yield gate
    gate.open()


@pytest.fixture
def roles(pg_url: str) -> Iterator[Roles]:
    """Makes login roles, which end with the test."""
    roles = Roles(pg_url)
    yield roles
    roles.close()


@pytest.fixture
def command(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch, target: str
) -> Command:
    """Runs a command on the test's database: exit status, output, errors."""
    monkeypatch.setenv("ALKSTORE_URL", target)
    monkeypatch.setenv("COLUMNS", "80")
    return lambda *arguments: run(capsys, *arguments)
