"""Temporary databases for benchmarks: those of a PostgreSQL server, or SQLite files."""

import os
import shutil
import sqlite3
import sys
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import psycopg

from bench.harness.interpreters import describe
from tests.harness.server import Server

ENGINES = ("postgres", "sqlite")
# A backlog fits in memory, and no checkpoint starts during a measurement.
SETTINGS = {"shared_buffers": "512MB", "max_wal_size": "4GB", "checkpoint_timeout": "1h"}


class Postgres:
    """A server's databases."""

    engine = "PostgreSQL"
    COLUMNS = """
        SELECT attname FROM pg_attribute
        WHERE attrelid = '{}'::regclass AND attnum > 1 AND attgenerated = '' AND NOT attisdropped"""

    def __init__(self, server: Server) -> None:
        self.server = server
        self._postmaster = int((server.data / "postmaster.pid").read_text().split()[0])
        self.title = f"PostgreSQL {server.psql('SHOW server_version').split()[0]}"

    def url(self, name: str) -> str:
        return self.server.database_url(name)

    def create(self, name: str, template: str = "template1") -> None:
        self.server.psql(f'DROP DATABASE IF EXISTS "{name}" WITH (FORCE)')
        self.server.psql(f'CREATE DATABASE "{name}" TEMPLATE "{template}"')

    def connect(self, name: str) -> AbstractContextManager[Any]:
        connection = psycopg.connect(self.url(name), autocommit=True)
        connection.execute("SET session_replication_role = replica")  # no triggers
        return connection

    def vacuum(self, name: str) -> None:
        """Vacuum now, so that autovacuum does not start during a measurement."""
        with self.connect(name) as connection:
            connection.execute("VACUUM ANALYZE")

    def checkpoint(self) -> None:
        self.server.psql("CHECKPOINT")

    def cpu_s(self) -> float:
        """Return the CPU time of all server processes, including those that have exited."""
        total = 0.0
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                parent, *times = stat(process)
                if process.name == str(self._postmaster):
                    total += process_cpu_s(process) + sum(times[2:]) / os.sysconf("SC_CLK_TCK")
                elif parent == self._postmaster:
                    total += process_cpu_s(process)
        return total


class Sqlite:
    """Files in a folder."""

    engine = "SQLite"
    COLUMNS = "SELECT name FROM pragma_table_info('{}') WHERE cid > 0"

    def __init__(self, folder: Path, python: str | Path = sys.executable) -> None:
        """`python` runs the measured programs, and can have another SQLite than this process."""
        self._folder = folder
        self.title = f"SQLite {describe(python).sqlite_version}"

    def url(self, name: str) -> str:
        return str(self._folder / name)

    def create(self, name: str, template: str | None = None) -> None:
        for suffix in ("", "-wal", "-shm"):
            Path(self.url(name) + suffix).unlink(missing_ok=True)
        if template:
            self.vacuum(template)
            shutil.copy(self.url(template), self.url(name))

    def connect(self, name: str) -> AbstractContextManager[Any]:
        return closing(sqlite3.connect(self.url(name), isolation_level=None, timeout=60))

    def vacuum(self, name: str) -> None:
        with self.connect(name) as connection:
            connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")

    def cpu_s(self) -> float:
        return 0  # SQLite runs in the client's process


Database = Postgres | Sqlite


@contextmanager
def temporary_databases(
    engine: str | None = None, python: str | Path = sys.executable
) -> Iterator[list[Database]]:
    """Yield both engines, or only the given one. PostgreSQL flushes every commit to disk."""
    with ExitStack() as stack:
        databases: list[Database] = []
        if engine != "sqlite":
            databases.append(Postgres(stack.enter_context(Server(durable=True, settings=SETTINGS))))
        if engine != "postgres":
            databases.append(Sqlite(Path(stack.enter_context(TemporaryDirectory())), python))
        yield databases


def process_cpu_s(process: Path) -> float:
    """Read the process's CPU clock. The 10 ms ticks in /proc are too coarse for idle workers."""
    return time.clock_gettime(~int(process.name) << 3 | 2)  # as clock_getcpuclockid() on Linux


def stat(process: Path) -> list[int]:
    """Return the parent PID, the user and system ticks, and those of exited children."""
    fields = (process / "stat").read_text().rpartition(")")[2].split()
    return [int(fields[n]) for n in (1, 11, 12, 13, 14)]
