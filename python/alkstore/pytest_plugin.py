"""For pytest, which loads this by itself: the fixture `alkstore_url`."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from uuid import uuid4

import pytest


@pytest.fixture
def alkstore_url(tmp_path: Path) -> Iterator[str]:
    """A new database with alkstore, for `alkstore.open`; it is gone after the test.

    A SQLite file, or with ALKSTORE_TEST_URL a database beside the one that this names, on a server
    where its role may make some.
    """
    import alkstore  # not before it is wanted: pytest loads this module in every run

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
