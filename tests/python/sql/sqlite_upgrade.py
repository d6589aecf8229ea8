"""Splits a SQLite installer into statements, and reads a database's contents."""

import sqlite3
from contextlib import closing
from pathlib import Path

from tests.python.helpers.shared_sqlite import connect


def everything(path: Path) -> list[str]:
    with closing(connect(path)) as connection:
        return list(connection.iterdump())


def statements(script: str) -> list[str]:
    found = [""]
    for line in script.splitlines(keepends=True):
        found[-1] += line
        if sqlite3.complete_statement(found[-1]):
            found.append("")
    return found[:-1]
