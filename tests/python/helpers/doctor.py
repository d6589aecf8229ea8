"""A PostgreSQL database for tests of the doctor."""

import itertools
from contextlib import closing
from typing import Any

import psycopg

from alkstore._engines.installers import installer
from tests.harness.server import Server

_numbers = itertools.count(1)


class DoctorDatabase:
    """A database with alkstore, and a superuser's connection to it."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.name = f"patient_{next(_numbers)}"
        server.psql(f"CREATE DATABASE {self.name}")
        self.url = server.database_url(self.name)
        self.db = psycopg.connect(self.url, autocommit=True)
        self.run(installer("postgres"))

    def run(self, sql: str) -> list[Any]:
        cursor = self.db.execute(sql.encode())
        return cursor.fetchall() if cursor.description else []

    def findings(self) -> list[Any]:
        """Return the doctor's findings, except the "wrong clock" that `wait` causes."""
        return self.run("SELECT * FROM alkstore.doctor WHERE finding <> 'wrong clock'")

    def paste(self, sql: str, *options: str) -> str:
        """Run SQL through psql, as an operator would, and return the output."""
        return self.server.psql(sql + "\n", *options, database=self.name)

    def wait(self, seconds: int, since: str = "SELECT clock_timestamp()") -> None:
        """Freeze alkstore's clock at `seconds` after the timestamp that `since` selects."""
        [(now,)] = self.run(f"SELECT (({since}) + interval '{seconds} s')::text")
        self.run(f"""
            CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz LANGUAGE sql
            AS $$ SELECT '{now}'::pg_catalog.timestamptz $$""")

    def close(self) -> None:
        self.db.close()
        self.server.psql(f"DROP DATABASE {self.name} WITH (FORCE)")


def behind(remedy: str) -> str:
    """Return the follow-up statement in a remedy's trailing comment."""
    return remedy.partition(";  -- ")[2].partition(": ")[2]


def connect(doctor_db: DoctorDatabase, name: str = "") -> closing[psycopg.Connection]:
    """Open another session, which the test may terminate."""
    return closing(psycopg.connect(doctor_db.url, autocommit=True, application_name=name))
