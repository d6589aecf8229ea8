"""Runs listing_cases.py in the example project."""

import sys

import pytest

from tests.python.helpers.case_files import run_cases
from tests.python.helpers.django_example import Manage
from tests.python.helpers.django_example import database as database
from tests.python.helpers.django_example import manage as manage


@pytest.fixture
def python() -> str:
    return sys.executable


def test_the_store_lists_jobs_and_workers(manage: Manage) -> None:
    assert "\nOK" in run_cases(manage("test", "--noinput", "-v2", "listing_cases"))
