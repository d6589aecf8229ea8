"""Fixtures for the tests of the PostgreSQL engine."""

import pytest

import alkstore


@pytest.fixture
def store(pg_url):
    """An open store. Unlike the shared fixture, it runs a test only on PostgreSQL."""
    with alkstore.open(pg_url) as store:
        yield store
