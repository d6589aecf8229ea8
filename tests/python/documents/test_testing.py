"""The examples of docs/guides/testing.md do what the page says."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.python.documents.test_readme import BLOCK, run_python

EXAMPLE, TEST = BLOCK.findall((Path(__file__).parents[3] / "docs/guides/testing.md").read_text())


def test_python_prints_what_its_comments_say(target: str) -> None:
    run_python(EXAMPLE[1], target)


def test_pytest_runs_the_test(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(TEST[1])
    pytester.runpytest_subprocess().assert_outcomes(passed=1)
