"""These tests check the files that `make dist` has built, and run only through that target."""

from pathlib import Path

import pytest


@pytest.fixture(scope="session")
def dist() -> Path:
    folder = Path(__file__).parents[3] / "build" / "dist"
    assert folder.is_dir(), "Run `make dist`, which builds the files that these tests check."
    return folder
