"""Find out which of alkstore's objects an SQLite file lacks, with the installer's own queries."""

from __future__ import annotations

import re
import sqlite3
from functools import cache

from ..inspection import Inspection
from ..installers import _SQL, SCHEMA_VERSION, numbers

_READY_INDEX = "__alkstore_job_2_ready"


def inspect(connection: sqlite3.Connection) -> Inspection:
    """Reads the schema only, and takes no write lock."""
    found = version(connection)
    if found is not None and numbers(found) > numbers(SCHEMA_VERSION):
        return Inspection(found)
    missing = ()
    # Objects without a version: the views were dropped, or the file was loaded from a schema.rb.
    if found == SCHEMA_VERSION or (found is None and _has(connection, "__alkstore_*")):
        missing = tuple(connection.execute(_missing_query()))
        if not missing:
            return Inspection(found)
    return Inspection(found, missing, tuple(connection.execute(_lost_query())))


def version(connection: sqlite3.Connection) -> str | None:
    """The installed version, or None."""
    if not _has(connection, "alkstore_version"):
        return None
    [(version,)] = connection.execute("SELECT version FROM alkstore_version").fetchall()
    return None if version == "0" else str(version)  # 0: a first installation was cut short


def preparation(connection: sqlite3.Connection, found: Inspection, accept_data_loss: bool) -> str:
    """The SQL to run before the installer, in its transaction. Raises MissingObjects."""
    if found.lost and not accept_data_loss:
        raise found.error()
    sql = "CREATE TEMP TABLE alkstore_accept_data_loss (yes);\n" if found.lost else ""
    if ("index", _READY_INDEX) in connection.execute(_missing_query()).fetchall():
        sql += f"DROP INDEX IF EXISTS main.{_READY_INDEX};\n"  # it may have lost its sort order
    return sql


def _has(connection: sqlite3.Connection, pattern: str) -> bool:
    sql = "SELECT 1 FROM sqlite_schema WHERE name GLOB ? LIMIT 1"
    return bool(connection.execute(sql, (pattern,)).fetchall())


@cache
def _missing_query() -> str:
    return _between("ops/doctor/objects.sql", r"name\) AS\n(.*);") + " ORDER BY 1, 2"


@cache
def _lost_query() -> str:
    return _between("core/lost.sql", r"WITH lost\(name, holds\) AS \(\n(.*?)\n\)\n")


def _between(file: str, pattern: str) -> str:
    text = (_SQL / "sqlite" / file).read_text(encoding="utf-8")
    return str(re.findall(pattern, text, re.DOTALL)[0])
