"""pytest loads this file before tests/python/conftest.py, which imports the helpers."""

import pytest

pytest.register_assert_rewrite("tests.python.helpers")
