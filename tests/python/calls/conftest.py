"""Reuses the fixtures of the binding tests, so that these tests also run on an AsyncStore."""

from tests.python.binding.conftest import engine, pytest_generate_tests, store

__all__ = ["engine", "pytest_generate_tests", "store"]
