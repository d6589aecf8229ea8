"""The examples of docs/guides/django.md match the code that tests/python/django runs."""

from __future__ import annotations

import ast
import re
from textwrap import indent

from tests.python.documents.test_readme import BLOCK, ROOT

PAGE = (ROOT / "docs/guides/django.md").read_text(encoding="utf-8")


def imports(code: str) -> set[tuple[str | None, str]]:
    """Return the imported names with their modules. A relative import is one of the shop."""
    return {
        (f"shop.{node.module}" if node.level else node.module, alias.name)
        for node in ast.walk(ast.parse(code))
        if isinstance(node, ast.ImportFrom)
        for alias in node.names
    }


def test_every_python_block_appears_in_tested_code_with_its_imports() -> None:
    run = ("examples/django/**/*.py", "tests/python/django/*.py")
    files = [file.read_text(encoding="utf-8") for where in run for file in ROOT.glob(where)]
    blocks = [text for kind, text in BLOCK.findall(PAGE) if kind == "python"]
    assert len(blocks) == 10
    for block in blocks:
        body = re.sub(r"\A(from .*\n|\n)*", "", block)
        found = [file for file in files if body in file or indent(body, " " * 8) in file]
        assert any(imports(block) <= imports(file) for file in found), block
