"""Checks that nothing in the test suite imports a test file. Shared code belongs in helpers."""

import ast
from collections.abc import Iterator
from pathlib import Path


def check(tests: Path) -> Iterator[str]:
    test_modules = {file.stem for file in tests.rglob("test_*.py")}
    for file in sorted(tests.rglob("*.py")):
        for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Import | ast.ImportFrom):
                paths = [getattr(node, "module", None) or "", *(each.name for each in node.names)]
                for name in sorted(test_modules.intersection(".".join(paths).split("."))):
                    place = f"{file.relative_to(tests).as_posix()}:{node.lineno}"
                    yield f"{place} imports {name}.py: move the shared code to a helper"
