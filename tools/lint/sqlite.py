"""Checks that every view and trigger in sql/sqlite compiles, and that upgrades replace them all.

SQLite resolves the names in a trigger's body only when a statement fires it, so a misspelled column
would go unnoticed until then. EXPLAIN compiles a statement and its triggers without running them.

Run by `python -m tools.lint`.
"""

import re
from collections.abc import Mapping
from typing import Any

import apsw

EVENT = re.compile(r"\bTRIGGER\b.*?\b(INSERT|UPDATE|DELETE)\b", re.IGNORECASE | re.DOTALL)
VIEW = re.compile(r"CREATE VIEW IF NOT EXISTS (\w+)\s*\(([^)]*)\)")
POSITIONAL_INSERT = re.compile(r"\bINTO (\w+)\s+(?:VALUES|SELECT|WITH)\b")
# Each of its many calls starts with the name of the option.
SELF_EXPLANATORY = {"__alkstore_check_option"}


def check(installer: str) -> list[str]:
    """Return the errors from running an installer and compiling its views and triggers."""
    connection: Any = apsw.Connection(":memory:")
    # By default, SQLite treats a misspelled column name in double quotes as a string.
    connection.config(apsw.SQLITE_DBCONFIG_DQS_DDL, 0)
    connection.config(apsw.SQLITE_DBCONFIG_DQS_DML, 0)
    try:
        connection.execute(installer)
    except apsw.Error as error:
        return [f"the installer: {error}"]
    problems = []
    for kind, name, table, sql in connection.execute(
        "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE type IN ('view', 'trigger')"
    ).fetchall():
        try:
            connection.execute("EXPLAIN " + statement(connection, kind, name, table, sql))
        except apsw.Error as error:
            problems.append(f"{kind} {name}: {error}")
    return problems


def statement(connection: apsw.Connection, kind: str, name: str, table: str, sql: str) -> str:
    """A statement that reads a view, or that fires a trigger."""
    if kind == "view":
        return f'SELECT * FROM "{name}"'
    event = EVENT.search(sql)
    assert event is not None
    match event[1].upper():
        case "INSERT":
            return f'INSERT INTO "{table}" DEFAULT VALUES'
        case "DELETE":
            return f'DELETE FROM "{table}"'
    columns = [row[1] for row in connection.execute(f'PRAGMA table_info("{table}")')]
    return f'UPDATE "{table}" SET ' + ", ".join(f'"{c}" = "{c}"' for c in columns)


def check_argument_names(installer: str) -> list[str]:
    """Return the calls that pass three or more arguments by position."""
    arguments = dict(VIEW.findall(installer))
    return [
        f"an insert into {view} needs the column list ({arguments[view]})"
        for view in POSITIONAL_INSERT.findall(re.sub("--.*", "", installer))
        if len(arguments.get(view, "").split(",")) >= 3 and view not in SELF_EXPLANATORY
    ]


def check_upgrades(installer: str, drop_script: str, releases: Mapping[str, str]) -> list[str]:
    """Return the differences between upgraded databases and a new installation.

    `releases` maps versions to their installers. `drop_script` is the part of the installer that
    drops all views and triggers; any that it misses are reported too.
    """
    new = schema_after(installer)
    return [
        f"after an upgrade from {version} {kind} {name} differs from a new installation"
        for version, old_installer in releases.items()
        for kind, name in sorted({row[:2] for row in schema_after(old_installer, installer) ^ new})
    ] + [
        f"the next release could not replace {kind} {name}"
        for kind, name, _ in sorted(schema_after(installer, drop_script))
        if kind in ("view", "trigger") and name != "alkstore_version"
    ]


def schema_after(*scripts: str) -> set[tuple[str, str, str]]:
    connection = apsw.Connection(":memory:")
    for script in scripts:
        connection.execute(script)
    return schema(connection)


def schema(connection: Any) -> set[tuple[str, str, str]]:
    """Return the type, name and SQL of every object, ignoring comments and whitespace."""
    return {
        (kind, name, " ".join(re.sub("--.*", "", sql or "").split()))
        for kind, name, sql in connection.execute("SELECT type, name, sql FROM sqlite_schema")
    }
