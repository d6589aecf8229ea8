"""Inspects, installs, upgrades or repairs the schema in an SQLite database."""

import re
from functools import cache

from ..inspection import Inspection
from ..installers import _SQL, SCHEMA_VERSION, installer, parse_version
from . import sqlite3
from .errors import primary_code

# Fails, through an invalid JSON path, unless the schema version is the given one. SQLite has no
# RAISE outside triggers.
_ASSERT_SCHEMA_UNCHANGED = """
SELECT json_extract('{{}}', 'the schema has changed meanwhile') FROM pragma_schema_version
WHERE schema_version <> {};
"""

_READY_INDEX = "__alkstore_job_2_ready"


def install(connection: sqlite3.Connection, *, accept_data_loss: bool = False) -> Inspection:
    """Install, upgrade or repair, and return the previous state. Raises MissingObjects."""
    while True:
        inspected_version = _schema_version(connection)
        state = inspect(connection)
        if not state.needs_install:
            return state
        # Another process may install while this one waits for the write lock. The assertion then
        # fails, and the loop inspects again. Everything runs as one script, because a connection
        # caches the statements that it executes individually.
        begin = "BEGIN IMMEDIATE;\n"
        preamble = _ASSERT_SCHEMA_UNCHANGED.format(inspected_version)
        preamble += installer_preamble(connection, state, accept_data_loss)
        try:
            connection.executescript(installer("sqlite").replace(begin, begin + preamble, 1))
            return state
        except sqlite3.Error as error:
            if connection.in_transaction:
                connection.execute("ROLLBACK")
            if state.missing and primary_code(error) == sqlite3.SQLITE_READONLY:
                raise state.error() from error
            if _schema_version(connection) == inspected_version:
                raise


def _schema_version(connection: sqlite3.Connection) -> int:
    """Return SQLite's counter of schema changes, which is unrelated to alkstore's version."""
    [(number,)] = connection.execute("PRAGMA schema_version").fetchall()
    return int(number)


def inspect(connection: sqlite3.Connection) -> Inspection:
    """Return the state of the installation, without taking the write lock."""
    installed = version(connection)
    if installed is not None and parse_version(installed) > parse_version(SCHEMA_VERSION):
        return Inspection(installed)
    missing = ()
    # Objects without a version: the views were dropped, or the file was loaded from a schema.rb.
    if installed == SCHEMA_VERSION or (
        installed is None and _has_object(connection, "__alkstore_*")
    ):
        missing = tuple(connection.execute(_missing_query()))
        if not missing:
            return Inspection(installed)
    return Inspection(installed, missing, tuple(connection.execute(_lost_query())))


def version(connection: sqlite3.Connection) -> str | None:
    """The installed version, or None."""
    if not _has_object(connection, "alkstore_version"):
        return None
    [(version,)] = connection.execute("SELECT version FROM alkstore_version").fetchall()
    return None if version == "0" else str(version)  # 0: a first installation was cut short


def installer_preamble(
    connection: sqlite3.Connection, state: Inspection, accept_data_loss: bool
) -> str:
    """The SQL to run before the installer, in its transaction. Raises MissingObjects."""
    if state.lost and not accept_data_loss:
        raise state.error()
    sql = "CREATE TEMP TABLE alkstore_accept_data_loss (yes);\n" if state.lost else ""
    if ("index", _READY_INDEX) in connection.execute(_missing_query()).fetchall():
        sql += f"DROP INDEX IF EXISTS main.{_READY_INDEX};\n"  # it may have lost its sort order
    return sql


def _has_object(connection: sqlite3.Connection, pattern: str) -> bool:
    sql = "SELECT 1 FROM sqlite_schema WHERE name GLOB ? LIMIT 1"
    return bool(connection.execute(sql, (pattern,)).fetchall())


@cache
def _missing_query() -> str:
    return _extract("ops/doctor/objects.sql", r"name\) AS\n(.*);") + " ORDER BY 1, 2"


@cache
def _lost_query() -> str:
    return _extract("core/lost.sql", r"WITH lost\(name, holds\) AS \(\n(.*?)\n\)\n")


def _extract(file: str, pattern: str) -> str:
    """Extract a query from an SQL file: the first group of the pattern's first match."""
    text = (_SQL / "sqlite" / file).read_text(encoding="utf-8")
    return str(re.findall(pattern, text, re.DOTALL)[0])
