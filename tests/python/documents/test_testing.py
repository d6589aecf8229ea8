"""The examples of docs/guides/testing.md do what the page says."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.python.documents.test_readme import BLOCK, run_python

GUIDES = Path(__file__).parents[3] / "docs/guides"
EXAMPLE, TEST, TASK_TEST = BLOCK.findall((GUIDES / "testing.md").read_text())


def test_the_python_example_prints_what_is_shown(target: str) -> None:
    run_python(EXAMPLE[1], target)


def test_pytest_runs_the_tests(pytester: pytest.Pytester) -> None:
    _, shop = BLOCK.findall((GUIDES / "tasks.md").read_text())[0]
    pytester.makepyfile(test_store=TEST[1], test_tasks=TASK_TEST[1], shop=shop)
    pytester.runpytest_subprocess().assert_outcomes(passed=2)
    assert not (pytester.path / "app.db").exists()
