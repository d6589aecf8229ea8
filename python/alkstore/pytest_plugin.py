"""The pytest plugin, which provides the `alkstore_url` fixture. pytest loads it automatically."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from uuid import uuid4

import pytest


@pytest.fixture
def alkstore_url(tmp_path: Path) -> Iterator[str]:
    """A pytest fixture that provides a new database with alkstore installed.

    Pass its value to `alkstore.open()` or `alkstore.testing.use_database()`. By default it is the
    path of a temporary SQLite file. If the environment variable `ALKSTORE_TEST_URL` holds a
    PostgreSQL URL, the fixture creates a database on that server and drops it after the test. The
    role needs the `CREATEDB` privilege.
    """
    import alkstore  # imported late, because pytest loads this plugin in every run

    server = os.environ.get("ALKSTORE_TEST_URL")
    if server is None:
        target = str(tmp_path / "alkstore.db")
        alkstore.install(target)
        yield target
        return
    import psycopg

    from .target import url, with_database

    name = f"alkstore_test_{uuid4().hex}"
    target = with_database(server, name)
    with psycopg.connect(url(server), autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {name}")
        try:
            alkstore.install(target)
            yield target
        finally:
            connection.execute(f"DROP DATABASE {name} WITH (FORCE)")
