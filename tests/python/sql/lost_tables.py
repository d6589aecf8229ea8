"""Drops a table, so that a test can check its repair."""

import sqlite3
from contextlib import closing

import psycopg
import pytest

import alkstore


def lose(engine: str, target: str, on_postgres: str, on_sqlite: str) -> None:
    if engine == "postgres":
        with psycopg.connect(target) as connection:
            connection.execute(f"DROP TABLE alkstore.{on_postgres} CASCADE".encode())
    else:
        with closing(sqlite3.connect(target)) as database:
            database.execute(f"DROP TABLE {on_sqlite}")
    with pytest.raises(alkstore.MissingObjects):
        alkstore.install(target)
    assert alkstore.install(target, accept_data_loss=True)
