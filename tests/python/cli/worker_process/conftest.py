"""Fixtures for the tests of `alkstore worker`."""

from contextlib import ExitStack

import pytest

from tests.python.helpers.worker_command import Project


@pytest.fixture
def project(tmp_path, sqlite_path):
    with ExitStack() as stack:
        yield Project(tmp_path, str(sqlite_path), stack)


@pytest.fixture
def pg_project(tmp_path, pg_url):
    with ExitStack() as stack:
        yield Project(tmp_path, pg_url, stack)
