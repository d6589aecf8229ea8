"""Finds the installed version and the missing objects, with the installer's own queries."""

from __future__ import annotations

import re
import sqlite3
from functools import cache

from ..inspection import Inspection
from ..installers import _SQL, SCHEMA_VERSION, parse_version

_READY_INDEX = "__alkstore_job_2_ready"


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
