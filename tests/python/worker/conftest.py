"""Fixtures for the worker tests."""

import shutil

import pytest

import alkstore


@pytest.fixture
def local(tmp_path, sqlite_template):
    """A SQLite store, for behavior that does not depend on the engine."""
    path = shutil.copyfile(sqlite_template, tmp_path / "local.db")
    with alkstore.open(path, synchronous="normal") as store:
        yield store
