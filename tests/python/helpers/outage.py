"""Simulates a temporary database outage."""

import os
from collections.abc import Iterator
from contextlib import contextmanager

import psycopg

from tests.python.helpers.waiting import until


@contextmanager
def outage(target: str) -> Iterator[None]:
    """Rename a SQLite file, or terminate and refuse all connections to a PostgreSQL database."""
    if not target.startswith("postgresql:"):
        os.rename(target, f"{target}.away")
        yield
        os.rename(f"{target}.away", target)
        return
    server, _, name = target.rpartition("/")
    with psycopg.connect(f"{server}/postgres", autocommit=True) as connection:
        connection.execute(f'ALTER DATABASE "{name}" ALLOW_CONNECTIONS false')
        sessions = "FROM pg_stat_activity WHERE datname = %s"
        connection.execute(f"SELECT pg_terminate_backend(pid) {sessions}", (name,))
        until(lambda: not connection.execute(f"SELECT 1 {sessions}", (name,)).fetchall())
        yield
        connection.execute(f'ALTER DATABASE "{name}" ALLOW_CONNECTIONS true')
