"""Database targets as people type them are read correctly or refused, and never leak a password."""

import os
import random
import re
import socket
import sqlite3
from pathlib import Path

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict, make_conninfo

import alkstore
from alkstore import InvalidOption, Unavailable
from alkstore._engines.postgres.connections import parameters
from alkstore._engines.target import display_name, is_postgres, path, url
from tests.python.helpers.commands import failure, run

SECRET = "s3cr3t"

MISTAKES = [
    '"app.db"',
    "sqlite:///app.db'",
    f"'postgresql://u:{SECRET}@h/app'",
    "app.db\r",
    "./app.db\n",
    "sqlite:///app.db\r",
    "sqlite:///app.db\r?timeout=1",
    "a\rb.db",
    " app.db",
    "app.db ",
    "\ufeffapp.db",
    "$DATABASE_URL",
    "./${X}.db",
    "%DB%",
    "sqlite:///%DB_PATH%",
    "{{ db }}",
    f"DATABASE_URL=postgres://u:{SECRET}@h/app",
    "ALKSTORE_URL=app.db",
    f"mysql://u:{SECRET}@h/app",
    f"postgressql://u:{SECRET}@h/app",
    "sqlite3:app.db",
    "postgresql:/x",
    f"postgres//u:{SECRET}@h/app",
    f"jdbc:postgresql://h/app?password={SECRET}",
    f"u:{SECRET}@h",
    "localhost:5432",
    f"Host=h;Password={SECRET}",
    ":memory:?cache=shared",
]


@pytest.fixture(autouse=True)
def empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def offline(monkeypatch):
    def connect(*values, **options):
        pytest.fail("a connection was opened")

    for owner in (sqlite3, psycopg, psycopg.Connection, socket.socket):
        monkeypatch.setattr(owner, "connect", connect)


@pytest.mark.parametrize("target", MISTAKES)
def test_a_mistyped_target_is_refused_and_creates_no_file(offline, capsys, target):
    for call in (alkstore.open, alkstore.install):
        with pytest.raises(InvalidOption, match="not a file name or a URL") as error:
            call(target)
        assert SECRET not in str(error.value)
    assert failure(capsys, "install", target) == f"alkstore: {error.value}\n"
    assert os.listdir() == []


@pytest.mark.slow
@pytest.mark.parametrize("name", ["app.db\r", '"a"', "$URL", "%X%", " a ", "A_B=c", "password=a"])
def test_a_path_object_or_an_existing_file_may_have_any_name(name):
    assert alkstore.install(Path(name))
    assert not alkstore.install(name)
    assert os.listdir() == [name]


@pytest.mark.parametrize(
    "name",
    ["my app.db", "a=b.db", "it's.db", "a$b.db", "%C3%A9t%C3%A9", "~a.db", "10:30.db", "a@b"],
)
def test_an_unusual_file_name_is_still_accepted(name):
    assert path(name) == os.path.abspath(name)


def test_an_existing_directory_may_have_any_name():
    for directory in ("$DATA", "ENV=prod", "'a'"):
        os.mkdir(directory)
        assert path(f"{directory}/app.db") == os.path.abspath(f"{directory}/app.db")


@pytest.mark.parametrize("scheme", ["postgresql", "mysql"])
def test_a_url_in_a_path_object_is_not_shown(scheme):
    with pytest.raises(InvalidOption) as error:
        alkstore.open(Path(f"{scheme}://u:{SECRET}@h/app"))
    assert SECRET not in str(error.value)


@pytest.mark.parametrize("target", ["~/app.db", Path("~/app.db"), "sqlite:///~/app.db"])
def test_a_tilde_is_the_home_directory(tmp_path, monkeypatch, target):
    (tmp_path / "home").mkdir()
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    alkstore.install(target)
    assert os.listdir("home") == ["app.db"]
    os.rename("home", "~")  # an existing file wins
    assert path(target) == str(tmp_path / "~/app.db")


@pytest.mark.slow
def test_every_form_reaches_the_same_postgres_database(pg_url, capsys):
    rest = pg_url.partition("://")[2]
    conninfo = make_conninfo(**conninfo_to_dict(pg_url))
    forms = [f"postgis://{rest}", f" {pg_url}\r\n", conninfo, f"{conninfo}\r"]
    for form in forms:
        assert run(capsys, "enqueue", "q", "1", "--url", form)[0] == 0
        with alkstore.open(form) as store:
            assert store.queue("q").claim_one("w").ack()
    assert os.listdir() == []


def test_a_connection_string_is_displayed_without_its_password():
    assert display_name(f"host=h port=1 password={SECRET} dbname=app") == "h:1/app"


@pytest.mark.parametrize(
    ("target", "reason"),
    [
        ("postgresql://h/app?schema=public", "unknown parameter 'schema': use only"),
        (f"postgresql://u:{SECRET}@h/app?sslmode=require&pool=5", "unknown parameter 'pool'"),
        (f"hots=h password={SECRET}", "unknown parameter 'hots'"),
        (f"postgresql://h/app?password=a&{SECRET}=b", "unknown parameter after the password"),
        (f"postgresql://u:a@b?{SECRET}=c@h/app", "unknown parameter after the password"),
        (f"host=h password=a {SECRET}=b", "unknown parameter after the password"),
        (f"postgresql://u:{SECRET}/app", "numeric port"),
        (f"postgresql://h?password=a@{SECRET}", "write @ as %40"),
        (f"postgresql://h/app&password={SECRET}", "write parameters as"),
        (f"postgresql://u:%ff{SECRET}@h/app", "not valid UTF-8"),
        (f"host= password={SECRET}", "a keyword has no value"),
        (f"host=h;password={SECRET}", "with spaces"),
        (f"host=h password=a {SECRET}", "expected keyword=value"),
        (f"host=h password='{SECRET}", "expected keyword=value"),
        (f"dbname=postgresql://u:{SECRET}@h/app", "dbname contains a URL"),
    ],
)
def test_an_invalid_postgres_target_is_explained(offline, target, reason):
    with pytest.raises(Unavailable, match=reason) as error:
        alkstore.open(target)
    assert SECRET not in str(error.value)
    assert error.value.__cause__ is None


@pytest.mark.slow
def test_connection_strings_are_read_as_libpq_reads_them(offline):
    chance, read = random.Random(29), 0
    pieces = [" ", "\t", "'", "\\", "=", "a", "é", "%41", "&", "/", "@", "?", " user=", " dbname=x"]
    for _ in range(2000):
        text = "host=" + "".join(chance.choices(pieces, k=chance.randrange(7)))
        try:
            expected = conninfo_to_dict(text)
        except psycopg.ProgrammingError:
            with pytest.raises(Unavailable):
                parameters(url(text))
            continue
        if not re.search(r"=\s+[a-z]+=", text):  # refused: a keyword without a value
            assert conninfo_to_dict(url(text)) == expected, text
            read += 1
    assert read > 500


@pytest.mark.slow
def test_any_text_is_read_correctly_or_refused_with_a_reason(offline):
    chance = random.Random(29)
    postgres = {
        f"postgresql://u:{SECRET}@h:1/app",
        f"postgis://h:1/app?user=u&password={SECRET}",
        f"host=h port=1 dbname=app user=u password={SECRET}",
    }
    valid = [*sorted(postgres), "app.db", "sqlite:///app.db"]
    noise = [*" \r\n\t\0\"'\\/:@?&=%$~[é\udcff", "${X}", "%X%", "://", "URL=", "%00"]
    outcomes = []
    for _ in range(4000):
        text = chance.choice(valid if chance.random() < 0.6 else list(MISTAKES))
        for _ in range(chance.randrange(3)):
            at = chance.choice([0, len(text)])
            text = text[:at] + chance.choice(noise) + text[at:]
        try:
            found = parameters(url(text)) if is_postgres(text) else path(text)
        except (InvalidOption, Unavailable) as error:
            found = error
        outcomes.append(type(found))
        if isinstance(found, Exception):
            assert re.fullmatch(r"invalid[\w ]+: .{10,}", str(found)), text
            assert SECRET not in str(found), text
        elif isinstance(found, dict):
            assert SECRET not in str({**found, "password": ""}) + display_name(text), text
            if text.strip() in postgres:
                keys = ("host", "port", "dbname", "user", "password")
                assert [found[key] for key in keys] == ["h", "1", "app", "u", SECRET], text
        else:
            assert SECRET not in found or text.startswith("/"), text  # / makes it a real path
            assert not re.search(r"[\r\n\0]|\$\{X}|%X%|[ \"']\Z", found), text
            if "sqlite://" not in text and not text.startswith("~"):
                assert found == os.path.abspath(text), text
    assert all(outcomes.count(kind) > 50 for kind in (str, dict, InvalidOption, Unavailable))
    assert os.listdir() == []
