"""The examples of docs/guides/locks.md do what the page says."""

from __future__ import annotations

import pytest

import alkstore
from tests.python.documents.guides import (
    assert_transcripts,
    read,
)
from tests.python.documents.test_readme import (
    blocks,
    checkout,
    run_python,
)

__all__ = ["checkout"]  # the fixture

PAGE = read("guides/locks", "console", "python")


@pytest.mark.usefixtures("checkout")
def test_the_console_examples_print_what_is_shown(empty_pg_url: str) -> None:
    alkstore.install(empty_pg_url)
    alkstore.install("app.db")
    assert_transcripts(PAGE)


def test_the_python_example_prints_what_is_shown(target: str) -> None:
    [example] = blocks(PAGE, "python")
    run_python(example, target)
