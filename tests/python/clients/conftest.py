"""Fixtures for the tests of other languages and migration tools: `make test-clients`."""

from pathlib import Path

import pytest

NODE_MODULES = Path(__file__).parents[3] / "build" / "clients" / "node_modules"


@pytest.fixture
def node_project(tmp_path):
    """An empty directory in which Node finds the packages of package.json."""
    assert NODE_MODULES.is_dir(), "the npm packages are missing: run `make test-clients`"
    (tmp_path / "node_modules").symlink_to(NODE_MODULES)
    return tmp_path
