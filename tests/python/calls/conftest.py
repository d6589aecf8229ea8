"""These tests also run on an AsyncStore, as those of the binding do."""

from tests.python.binding.conftest import engine, pytest_generate_tests, store

__all__ = ["engine", "pytest_generate_tests", "store"]
