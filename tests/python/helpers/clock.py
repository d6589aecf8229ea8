"""Replaces a database's clock with one that stays at START until the test advances it."""

import sqlite3
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path

import psycopg

from tests.harness.front import shards_of

START = datetime(2001, 9, 9, 1, 46, 40, tzinfo=UTC)  # 1000000000

_SQLITE_CLOCK = Path(__file__).parents[2] / "sql" / "sqlite" / "clock.sql"
_POSTGRES_CLOCK = """
    CREATE TABLE test_clock (now timestamptz NOT NULL);
    INSERT INTO test_clock VALUES ('2001-09-09 01:46:40+00');
    GRANT SELECT ON test_clock TO PUBLIC;
    CREATE OR REPLACE FUNCTION alkstore._now() RETURNS timestamptz
    LANGUAGE sql VOLATILE AS 'SELECT now FROM public.test_clock'"""

_POSTGRES_HIDDEN = """
    DO $$ BEGIN
      EXECUTE format(
        $v$ CREATE OR REPLACE VIEW alkstore.doctor AS
        SELECT * FROM (%s) found WHERE finding <> 'wrong clock' $v$,
        rtrim(pg_get_viewdef('alkstore.doctor'::regclass), ';'));
    END $$"""
_SQLITE_HIDDEN = """
    CREATE VIEW alkstore_doctor AS SELECT * FROM test_findings WHERE finding <> 'wrong clock'"""


def after(seconds: int) -> datetime:
    return START + timedelta(seconds=seconds)


class Clock:
    """Replaces the private clock of a database in which alkstore is installed."""

    def __init__(self, target: str) -> None:
        self._target = target
        self._is_postgres = target.startswith("postgresql:")
        self._urls = [target, *shards_of(target)] if self._is_postgres else []
        self._run(_POSTGRES_CLOCK if self._is_postgres else _SQLITE_CLOCK.read_text())

    def advance(self, seconds: int) -> None:
        step = f"make_interval(secs => {seconds})" if self._is_postgres else str(seconds)
        self._run(f"UPDATE test_clock SET now = now + {step}")

    def hide(self) -> None:
        """Filter out the doctor's "wrong clock" finding, which the frozen clock would cause."""
        if self._is_postgres:
            self._run(_POSTGRES_HIDDEN)
            return
        with closing(sqlite3.connect(self._target)) as connection:
            [(doctor,)] = connection.execute(
                "SELECT sql FROM sqlite_schema WHERE name = 'alkstore_doctor'"
            ).fetchall()
        findings = doctor.replace("alkstore_doctor", "test_findings", 1)
        self._run(f"{findings}; DROP VIEW alkstore_doctor; {_SQLITE_HIDDEN}")

    def _run(self, script: str) -> None:
        if self._is_postgres:
            for url in self._urls:
                with psycopg.connect(url) as connection:
                    connection.execute(script.encode())
        else:
            with closing(sqlite3.connect(self._target)) as connection:
                connection.executescript(script)
                connection.commit()
