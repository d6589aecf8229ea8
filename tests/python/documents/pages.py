"""Helpers for the SQL blocks of the guides, and for the tables that their examples use."""

from __future__ import annotations

import re
import shlex

import alkstore
from tests.python.documents.guides import granted
from tests.python.documents.test_readme import lines, run
from tests.python.helpers.workers import execute


def for_engine(engine: str, block: str) -> str:
    """Return the part of a block that follows the comment `-- PostgreSQL` or `-- SQLite`."""
    _, postgres, sqlite = re.split(r"^-- (?:PostgreSQL|SQLite).*\n", block, flags=re.MULTILINE)
    return sqlite if engine == "sqlite" else postgres


def run_sql(text: str, target: str, script: str) -> list[str]:
    """Run a script in psql or sqlite3 with the grants that `text` names, and return its rows."""
    shell = "psql -XAtq" if target.startswith("postgresql:") else "sqlite3 -init /dev/null"
    with granted(text, target) as url:
        return lines(run(f"{shell} {shlex.quote(url)}", script))


def create_table(text: str, store: alkstore.Store, engine: str) -> None:
    """Create the table that `text` introduces with "the table `name (columns)`"."""
    [(name, columns)] = re.findall(r"the table\s`(\w+) (\(.*?\))`", text)
    execute(store, f"CREATE TABLE {name} {columns}")
    if engine == "postgres":
        execute(store, f"GRANT SELECT, INSERT ON {name} TO PUBLIC")
