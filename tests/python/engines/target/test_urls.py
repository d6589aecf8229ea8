"""Database URLs: which database they name, and what their parameters do."""

import os
import sqlite3

import pytest
import sqlalchemy
from psycopg.conninfo import conninfo_to_dict
from sqlalchemy import create_engine
from sqlalchemy.pool import NullPool

import alkstore
from alkstore import InvalidOption
from alkstore._engines.target import postgres_url, with_database


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("url", "name"),
    [
        ("sqlite:///app.db?timeout=30", "app.db"),
        ("sqlite:///app.db?", "app.db"),
        ("sqlite+pysqlite:///{}/app.db?check_same_thread=false&detect_types=0", "app.db"),
        ("sqlite:///my%20app%3F+#.db", "my app?+#.db"),
        ("sqlite:///100%.db", "100%.db"),
        ("sqlite:///app.db?uri=true", "app.db"),
        ("sqlite:///file:a%2520b.db?uri=true&mode=rwc&timeout=1", "a b.db"),
        ("sqlite:///file://{}/app.db?uri=1", "app.db"),
    ],
)
def test_a_url_names_the_file_that_sqlalchemy_opens(tmp_path, url, name):
    url = url.format(tmp_path)
    with alkstore.open(url) as store:
        with create_engine(url, poolclass=NullPool).begin() as connection:
            store.queue("q").enqueue(1, tx=connection)
        assert store.queue("q").claim_one("w") is not None
    assert os.listdir() == [name]


@pytest.mark.parametrize("url", ["sqlite://?timeout=1", "sqlite:///%3Amemory%3A?timeout=1"])
def test_a_url_for_memory_creates_no_file(url):
    alkstore.open(url).close()
    assert os.listdir() == []


def test_a_path_is_literal():
    alkstore.install("a%20b.db?timeout=30")
    assert os.listdir() == ["a%20b.db?timeout=30"]


@pytest.mark.parametrize(
    ("rest", "problem"),
    [
        ("app.db?mode=ro", "'mode' is not supported"),
        ("file:app.db?mode=ro&uri=true", "'mode' is not supported"),
        ("file:app.db?mode=memory&mode=rwc&uri=true", "'mode' is not supported"),
        ("file:app.db?cache=shared&uri=true", "'cache' is not supported"),
        ("app.db?mode=rwc&uri=true", "'mode' is not supported"),
        ("what?.db", "'.db' is not supported"),
        ("app.db?timeout=soon", "timeout must be from 0 to 2000000 seconds, not 'soon'"),
        ("app.db?timeout=nan", "timeout must be"),
        ("app.db?uri=maybe", "uri must be true or false"),
        ("file:app.db", "not a file name"),
        ("file://host/app.db?uri=true", "not a file name"),
        ("a%00b.db", "not a file name"),
    ],
)
def test_an_unsupported_url_is_rejected_and_creates_no_file(rest, problem):
    with pytest.raises(InvalidOption, match=problem):
        alkstore.open(f"sqlite:///{rest}")
    assert os.listdir() == []


@pytest.mark.parametrize(("options", "expected"), [({}, 30), ({"busy_timeout_s": 5.0}, 5)])
def test_timeout_is_the_default_busy_timeout(monkeypatch, options, expected):
    timeouts, connect = [], sqlite3.connect

    def watched(*values, **given):
        timeouts.append(given["timeout"])
        return connect(*values, **given)

    monkeypatch.setattr(sqlite3, "connect", watched)
    alkstore.open("sqlite:///app.db?timeout=30", **options).close()
    assert timeouts == [expected]


@pytest.mark.parametrize(
    ("url", "expected"),
    [
        ("postgresql://", "postgresql:///new"),
        ("postgresql+psycopg://u:p?#@[::1]:1,b/old", "postgresql://u:p%3F%23@[::1]:1,b/new"),
        ("postgres://?dbname=old&host=/run", "postgres:///new?host=/run"),
    ],
)
def test_with_database_replaces_only_the_database_name(url, expected):
    assert with_database(url, "new") == expected


def test_a_url_built_from_parameters_is_percent_encoded():
    url = postgres_url({"dbname": "a/b", "password": "p @?", "port": 1})
    assert url == "postgresql:///a%2Fb?password=p%20%40%3F&port=1"


@pytest.mark.parametrize(
    "rest",
    [
        "me@db/app?options=-c+timezone%3Dutc",
        "me@db/app?options=-c timezone=utc&application_name=a%2Bb&sslmode=",
        "me:a+b/c?d#e%@db:5433/app",
        "me:a%40b@[::1]:5433/app",
        "me@/app?host=a:1&host=b:2",
        "me@/app?host=a&host=b",
        "me@/app?host=a:1",
        "me@/app?host=a,b&port=1,2",
        "/app?host=/run/postgresql",
    ],
)
def test_a_url_with_a_driver_is_read_as_sqlalchemy_reads_it(rest):
    text = f"postgresql+psycopg://{rest}"
    engine = sqlalchemy.create_engine(text)
    _, expected = engine.dialect.create_connect_args(engine.url)
    expected = {key: str(value) for key, value in expected.items() if key != "context"}
    for given in text, engine.url, engine.url.set(drivername="postgresql"):
        assert conninfo_to_dict(alkstore._engines.target.url(given)) == expected


def test_only_a_url_with_a_driver_has_the_spellings_of_sqlalchemy():
    assert alkstore._engines.target.url("postgresql://db/app?password=a+b").endswith(
        "?password=a+b"
    )
    assert alkstore._engines.target.url("postgresql+asyncpg://db/a?ssl=require").endswith(
        "sslmode=require"
    )
