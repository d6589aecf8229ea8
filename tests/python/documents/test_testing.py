"""The examples of docs/guides/testing.md do what the page says."""

from __future__ import annotations

import pytest

from tests.python.documents.guides import loaded, read
from tests.python.helpers.manual import blocks

PAGE = read("guides/testing", "python")


def test_the_examples_run_with_the_named_grants(target: str) -> None:
    with loaded(PAGE, target) as page:
        page.test_welcome()
        assert [job.payload for job in page.sent] == [{"to": "ada"}]


def test_pytest_runs_the_test_in_a_database_of_its_own(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(shop=blocks(PAGE, "python")[0])
    pytester.runpytest_subprocess("shop.py").assert_outcomes(passed=1)
    assert not (pytester.path / "app.db").exists()
