"""The examples of docs/guides/django.md match the code that tests/python/django runs."""

from __future__ import annotations

from textwrap import indent

from tests.python.documents.test_readme import BLOCK, ROOT

PAGE = (ROOT / "docs/guides/django.md").read_text(encoding="utf-8")


def test_every_python_block_appears_in_tested_code() -> None:
    run = ("examples/django/**/*.py", "tests/python/django/*.py")
    files = [file.read_text(encoding="utf-8") for where in run for file in ROOT.glob(where)]
    blocks = [text for kind, text in BLOCK.findall(PAGE) if kind == "python"]
    assert len(blocks) == 10
    for block in blocks:
        assert any(block in file or indent(block, " " * 8) in file for file in files), block
