"""Compares Django's tasks with those of an App. parity_cases.py lists the differences."""

import sys

import pytest

from tests.python.helpers.case_files import run_cases
from tests.python.helpers.django_example import Manage
from tests.python.helpers.django_example import database as database
from tests.python.helpers.django_example import manage as manage


@pytest.fixture
def python() -> str:
    return sys.executable  # it has pydantic, which App needs


@pytest.mark.slow
def test_both_task_apis_agree(manage: Manage) -> None:
    assert "\nOK" in run_cases(manage("test", "--noinput", "-v2", "parity_cases"))
