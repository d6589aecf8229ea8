"""Fixtures for the worker tests."""

import pytest

import alkstore


@pytest.fixture
def local(tmp_path):
    """A SQLite store, for behavior that does not depend on the engine."""
    with alkstore.open(tmp_path / "local.db", synchronous="normal") as store:
        yield store
