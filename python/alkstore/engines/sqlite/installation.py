"""Installs, upgrades or repairs the schema in an SQLite database."""

from __future__ import annotations

import sqlite3

from ..inspection import Inspection
from ..installers import installer
from .errors import primary_code
from .inspection import inspect, installer_preamble

# Fails, through an invalid JSON path, unless the schema version is the given one. SQLite has no
# RAISE outside triggers.
_ASSERT_SCHEMA_UNCHANGED = """
SELECT json_extract('{{}}', 'the schema has changed meanwhile') FROM pragma_schema_version
WHERE schema_version <> {};
"""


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
