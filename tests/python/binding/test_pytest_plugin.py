"""The `alkstore_url` fixture of the pytest plugin."""

import os
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote, urlencode, urlsplit
from uuid import uuid4

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from tests.harness import pgbouncer
from tests.harness.server import URL_VARIABLE

pytestmark = [pytest.mark.slow, pytest.mark.sync_only]

# Records the installations of all pytest processes.
CONFTEST = """
import alkstore

def install(target, install=alkstore.install):
    with open("installed", "a") as installed:
        print(target, file=installed)
    return install(target)

alkstore.install = install
"""
TESTS = """
import pytest
import alkstore
from alkstore.testing import enqueued

@pytest.mark.parametrize("number", range(4))
def test_the_database_is_new(alkstore_url, number):
    with open("urls", "a") as urls:
        print(alkstore_url, file=urls)
    with alkstore.open(alkstore_url) as store:
        assert enqueued(store, "q") == []
        assert store.queue("q").enqueue(1) == 1
"""


def names_in(file: str) -> list[str]:
    return [urlsplit(url).path[1:] for url in Path(file).read_text().splitlines()]


def run_tests(pytester: pytest.Pytester, *options: str) -> int:
    """Check that each test gets a new database and none is left. Count the installations."""
    pytester.makeconftest(CONFTEST)
    pytester.makepyfile(TESTS)
    pytester.runpytest_subprocess(*options).assert_outcomes(passed=4)
    used, installed = names_in("urls"), names_in("installed")
    assert len(set(used)) == 4
    with psycopg.connect(os.environ[URL_VARIABLE]) as connection:
        left = "SELECT datname FROM pg_database WHERE datname = ANY (%s)"
        assert connection.execute(left, [used + installed]).fetchall() == []
    return len(installed)


@pytest.fixture
def creator() -> Iterator[dict[str, object]]:
    """The connection parameters of a role that has only CREATEDB."""
    name = f"creator_{uuid4().hex}"
    with psycopg.connect(os.environ[URL_VARIABLE], autocommit=True) as admin:
        admin.execute(f"CREATE ROLE {name} LOGIN CREATEDB PASSWORD 'secret'")
        yield conninfo_to_dict(os.environ[URL_VARIABLE], user=name, password="secret")
        admin.execute(f"DROP ROLE {name}")


def test_each_test_gets_a_copy_of_one_installed_file(pytester):
    assert run_tests(pytester) == 1
    assert all(Path("/", name).is_file() for name in names_in("urls"))


def test_each_process_of_xdist_installs_once_with_only_createdb(pytester, monkeypatch, creator):
    # The URL has no host, as for a socket, and its dbname parameter would override a path.
    monkeypatch.setenv("ALKSTORE_TEST_URL", f"postgresql://?{urlencode(creator, quote_via=quote)}")
    assert run_tests(pytester, "-n2") == 2
    assert all(name.startswith("alkstore_test_") for name in names_in("urls"))


@pytest.mark.skipif(pgbouncer.program() is None, reason="no pgbouncer")
def test_the_template_is_copied_behind_pgbouncer(pytester, monkeypatch):
    with pgbouncer.PgBouncer(urlsplit(os.environ[URL_VARIABLE]).port) as pooler:
        monkeypatch.setenv("ALKSTORE_TEST_URL", pooler.url("postgres"))
        assert run_tests(pytester) == 1


REPLACED_SERVER = """
import os
from urllib.parse import urlsplit

import psycopg
import pytest
import alkstore
from tests.harness.proxy import Proxy

@pytest.fixture(scope="module")
def server():
    direct = os.environ["ALKSTORE_TEST_URL"]
    with Proxy("127.0.0.1", urlsplit(direct).port) as proxy:
        os.environ["ALKSTORE_TEST_URL"] = proxy.url(direct)
        yield direct

@pytest.mark.parametrize("number", range(2))
def test_the_template_is_lost(server, alkstore_url, number):
    with alkstore.open(alkstore_url) as store:
        assert store.queue("q").enqueue(1) == 1
    with psycopg.connect(server, autocommit=True) as admin:
        template = urlsplit(open("installed").read().split()[-1]).path[1:]
        admin.execute(f"DROP DATABASE {template}")
"""


def test_a_server_may_be_replaced_and_stopped_before_the_session_ends(pytester, monkeypatch):
    monkeypatch.setenv("ALKSTORE_TEST_URL", os.environ[URL_VARIABLE])
    monkeypatch.setenv("PYTHONPATH", str(Path(__file__).parents[3]))
    pytester.makeconftest(CONFTEST)
    pytester.makepyfile(REPLACED_SERVER)
    pytester.runpytest_subprocess().assert_outcomes(passed=2)


DRIVER_TEST = """
import os

import psycopg
import pytest
from sqlalchemy import Column, Index, Integer, create_engine, make_url
from sqlalchemy.ext.asyncio import create_async_engine

DEFAULT = make_url("postgresql://").get_dialect()

@pytest.fixture(params=["psycopg", "psycopg2", "asyncpg", "unknown"])
def driver(request, monkeypatch):
    server = os.environ["ALKSTORE_TEST_URL"].replace("://", f"+{request.param}://")
    monkeypatch.setenv("ALKSTORE_TEST_URL", server)
    yield request.param
    assert make_url("postgresql://").get_dialect() is DEFAULT

def test_driver(driver, alkstore_url):
    psycopg.connect(alkstore_url).close()
    Index("i", Column("a", Integer), postgresql_using="gin")  # as when a test imports its models
    engine = create_engine(alkstore_url)
    engine.connect().close()
    engine.dispose()
    assert engine.driver == (driver if driver in ("psycopg", "psycopg2") else DEFAULT.driver)
    if driver in ("psycopg", "asyncpg"):
        assert create_async_engine(alkstore_url).driver == driver
    elif DEFAULT.driver == "psycopg":  # before SQLAlchemy 2.1, the default driver is not async
        assert create_async_engine(alkstore_url).driver == "psycopg"
"""


def test_sqlalchemy_uses_the_driver_of_the_test_url(
    pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ALKSTORE_TEST_URL", os.environ[URL_VARIABLE])
    pytester.makepyfile(DRIVER_TEST)
    pytester.runpytest_subprocess().assert_outcomes(passed=4)
