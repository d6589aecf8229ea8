"""The example of docs/guides/history.md does what the page says."""

from __future__ import annotations

from tests.python.documents.guides import read
from tests.python.documents.test_readme import blocks, run_python


def test_the_example_shows_a_finished_job(target: str) -> None:
    [example] = blocks(read("guides/history", "python"), "python")
    run_python(example, target)
