"""The changelog lists every SQL change before 0.8.1, and the documented remedies work."""

import re
import sqlite3
from contextlib import closing
from functools import partial
from itertools import pairwise

import psycopg
import pytest
from psycopg import errors

import alkstore
from tests.harness import releases
from tests.harness.features import use_every_feature
from tests.python.helpers.postgres_upgrade import install_release
from tests.python.helpers.sql_surface import FROZEN, sql_surface

pytestmark = pytest.mark.slow

PAGE = (releases.ROOT / "CHANGELOG.md").read_text()
VERSIONS = releases.releases()[: releases.releases().index(FROZEN[0]) + 1]
PREVIOUS = {new: old for old, new in pairwise(VERSIONS)}
ROW = r"^\| (.+) (arguments|overload|columns|types) \| (.+) \| (.+) \|$"
# Each is a release, an engine, a kind of change, the name of an object, and arguments or columns.
DOCUMENTED = {
    (version, engine, kind, name, tuple(re.findall(r"\w+", columns)))
    for engines, kind, names, additions in re.findall(ROW, PAGE, re.MULTILINE)
    for version, columns in (each.split(": ") for each in additions.split("; "))
    for engine in engines.split(" and ")
    for name in re.findall(r"\w+", names)
}


def documented(engine, kind):
    """Return the affected names by the last release that had the old shape."""
    found = {}
    for version, *change, name, _ in sorted(DOCUMENTED):
        if change == [engine, kind]:
            found.setdefault(PREVIOUS[version], []).append(name)
    return found.items()


def changes(old, new):
    """Yield the differences between two surfaces, in the terms of the page."""
    for item in old:
        # A required argument that became optional breaks nothing, so only names and types count.
        before, after = ({tuple(p.name for p in s) for s in each[item]} for each in (old, new))
        if before == after:
            continue
        is_sqlite = item.startswith("sqlite")
        name = item.removeprefix("sqlite alkstore_") if is_sqlite else item.split()[2]
        [was], [now] = before, after - before
        if now[: len(was)] != was:
            assert now == tuple(column.removesuffix(" INTEGER") for column in was), item
            kind, columns = "types", now
        else:
            is_call = f"sqlite INSERT on alkstore_{name}" in old and is_sqlite
            is_call |= item == f"postgres function {name}"
            kind = "overload" if was in after else "arguments" if is_call else "columns"
            columns = now[len(was) :]
        engine = "SQLite" if is_sqlite else "PostgreSQL"
        yield engine, kind, name, tuple(column.split()[0] for column in columns)


def test_the_list_of_sql_changes_is_complete(empty_pg_url):
    shapes = {
        version: sql_surface(empty_pg_url, partial(releases.installer, version), sqlite_types=True)
        for version in VERSIONS
    }
    found = {
        (new, *change)
        for new, old in PREVIOUS.items()
        for change in changes(shapes[old], shapes[new])
    }
    assert found == DOCUMENTED


@pytest.fixture
def server(empty_pg_url):
    with psycopg.connect(empty_pg_url, autocommit=True) as connection:
        yield connection


@pytest.fixture
def file(sqlite_path):
    with closing(sqlite3.connect(sqlite_path, isolation_level=None)) as connection:
        yield connection


def argument_types(server, name):
    query = "SELECT proargtypes::regtype[]::text[] FROM pg_proc WHERE oid = %s::regproc"
    return server.execute(query, [f"alkstore.{name}"]).fetchone()[0]


def grant(server, function):
    server.execute(f"GRANT EXECUTE ON FUNCTION alkstore.{function} TO CURRENT_USER")


@pytest.mark.parametrize(("version", "names"), documented("SQLite", "arguments"))
def test_a_sqlite_call_works_with_a_column_list(file, sqlite_path, version, names):
    values = {"queue": "'q'", "stream": "'s'", "name": "'n'", "payload": "'1'"}
    values |= {"spec": "'@every 1h'", "attempt": "1", "event_offset": "0"}
    file.executescript(releases.installer(version, "sqlite"))
    use_every_feature(sqlite_path)
    inserts = []
    for name in names:
        query = f"SELECT name FROM pragma_table_info('alkstore_{name}')"
        columns = [column for (column,) in file.execute(query)]
        values["job_id"] = "1" if name == "release" else "NULL"
        row = f"VALUES ({', '.join(values.get(column, 'NULL') for column in columns)})"
        start = f"INSERT INTO alkstore_{name}"
        inserts.append((f"{start} {row}", f"{start}({', '.join(columns)}) {row}"))
    for unnamed, named in inserts:
        file.execute(unnamed)
        file.execute(named)
    file.executescript(alkstore.installer("sqlite"))
    for unnamed, named in inserts:
        with pytest.raises(sqlite3.OperationalError, match="values were supplied"):
            file.execute(unnamed)
        file.execute(named)


@pytest.mark.parametrize(("version", "names"), documented("PostgreSQL", "arguments"))
def test_a_replaced_function_is_granted_by_name_and_its_dependents_are_recreated(
    server, empty_pg_url, version, names
):
    install_release(version, empty_pg_url)
    types = {name: argument_types(server, name) for name in names}
    dependents = {}
    for name in names:
        grant(server, f"{name}({', '.join(types[name])})")
        nulls = ", ".join(f"NULL::{each.replace('anycompatible', 'text')}" for each in types[name])
        query = f"SELECT 1 AS one FROM alkstore.{name}({nulls})"
        dependents[f"VIEW {name}_view"] = f"AS {query}"
        dependents[f"FUNCTION {name}_function()"] = f"RETURNS int BEGIN ATOMIC {query}; END"
    create = "; ".join(f"CREATE {name} {body}" for name, body in dependents.items())
    server.execute(create)
    with pytest.raises(alkstore.AlkstoreError, match="cannot upgrade") as refused:
        alkstore.install(empty_pg_url)
    assert [name for name in dependents if name.split()[1] not in str(refused.value)] == []

    server.execute("; ".join(f"DROP {name}" for name in dependents))
    alkstore.install(empty_pg_url)
    server.execute(create)
    for name in names:
        with pytest.raises(errors.UndefinedFunction):
            grant(server, f"{name}({', '.join(types[name])})")
        grant(server, name)


@pytest.mark.parametrize(("version", "names"), documented("PostgreSQL", "overload"))
def test_an_overloaded_function_is_granted_with_its_types(server, empty_pg_url, version, names):
    install_release(version, empty_pg_url)
    types = {name: argument_types(server, name) for name in names}
    alkstore.install(empty_pg_url)
    for name in names:
        with pytest.raises(errors.AmbiguousFunction):
            grant(server, name)
        grant(server, f"{name}({', '.join(types[name])})")


def test_a_prepared_statement_works_with_a_column_list_or_a_new_connection(server, empty_pg_url):
    install_release(VERSIONS[0], empty_pg_url)
    sources = ["claim('q', 'w')", "get_job('q', 1)", "jobs", "queue_stats"]
    queries = [[f"SELECT {c} FROM alkstore.{source}" for c in ("*", "queue")] for source in sources]
    for pair in queries:
        for query in pair:
            server.execute(query, prepare=True)
    alkstore.install(empty_pg_url)
    for star, listed in queries:
        with pytest.raises(errors.FeatureNotSupported, match="must not change result type"):
            server.execute(star, prepare=True)
        server.execute(listed, prepare=True)
        with psycopg.connect(empty_pg_url) as reconnected:
            reconnected.execute(star, prepare=True)


def test_a_query_works_with_listed_and_qualified_columns(engine, request):
    is_sqlite = engine == "sqlite"
    connection = request.getfixturevalue("file" if is_sqlite else "server")
    run = connection.executescript if is_sqlite else connection.execute
    view = "alkstore_dead_jobs" if is_sqlite else "alkstore.dead_jobs"
    run(releases.installer(VERSIONS[0], engine))
    use_every_feature(request.getfixturevalue("sqlite_path" if is_sqlite else "empty_pg_url"))
    run(f"CREATE TABLE archive AS SELECT * FROM {view}; CREATE TABLE item (condition text)")
    columns = ", ".join(each[0] for each in connection.execute("SELECT * FROM archive").description)
    remedies = {
        f"INSERT INTO archive SELECT {{}} FROM {view}": ("*", columns),
        f"SELECT {{}} FROM item, {view}": ("condition", "item.condition"),
    }
    for statement, (original, _) in remedies.items():
        run(statement.format(original))
    run(alkstore.installer(engine))
    for statement, (original, corrected) in remedies.items():
        with pytest.raises((sqlite3.Error, psycopg.Error), match=r"supplied|more expr|ambiguous"):
            run(statement.format(original))
        run(statement.format(corrected))


def test_a_column_without_a_type_is_compared_with_a_number_or_cast(file, sqlite_path):
    def compare():
        file.execute("INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1')")
        file.execute("""
            INSERT INTO alkstore_trim_stream(stream, event_offset)
            SELECT stream, max(event_offset) FROM alkstore_events WHERE stream = 's'""")
        comparisons = "trimmed = '1', trimmed = 1, CAST(trimmed AS INTEGER) = '1'"
        return file.execute(f"SELECT {comparisons} FROM alkstore_trimmed").fetchall()

    file.executescript(releases.installer("0.4.1", "sqlite"))
    use_every_feature(sqlite_path)
    assert compare() == [(1, 1, 1)]
    file.executescript(alkstore.installer("sqlite"))
    assert compare() == [(0, 1, 1)]
