"""Reads the public SQL of an installation."""

from __future__ import annotations

import sqlite3
from contextlib import closing

import psycopg

from tests.harness import releases
from tests.releases.surface import sql

# The releases whose SQL shapes are frozen. CHANGELOG.md lists the earlier changes.
FROZEN = releases.releases()[releases.releases().index("0.8.1") :]


def sql_surface(url, installer, postgres_change="", sqlite_change="", sqlite_types=False):
    with psycopg.connect(url) as server, closing(sqlite3.connect(":memory:")) as file:
        server.execute(installer("postgres") + postgres_change)
        file.executescript(installer("sqlite") + sqlite_change)
        surface = sql.of_postgres(server) | sql.of_sqlite(file, sqlite_types)
        server.rollback()
    return surface
