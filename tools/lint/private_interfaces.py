"""Checks that python/private-interfaces.md lists the dependencies' private attributes in use.

An attribute counts as a dependency's if it starts with an underscore and the package defines no
such name.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

HEADING = "## Private interfaces of dependencies"

# Python or Django documents these.
DOCUMENTED = {"_asdict", "_replace", "_fields", "_make", "_meta"}
DOCUMENTED |= {"_exit", "_current_frames", "_getframe", "_xoptions"}
# The package attaches these to objects itself.
ATTACHED = {"_alkstore_duplicate", "_message", "_original", "_reuses_connections", "_takes_notices"}


def check(package: Path, guide: str) -> Iterator[str]:
    known = DOCUMENTED | ATTACHED
    known |= set(re.findall(r"\w+", guide.partition(HEADING)[2].partition("\n#")[0]))
    used: dict[str, str] = {}
    for file in sorted(package.rglob("*.py")):
        for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
            match node:
                case (
                    ast.FunctionDef(name=name)
                    | ast.AsyncFunctionDef(name=name)
                    | ast.ClassDef(name=name)
                    | ast.Name(id=name, ctx=ast.Store())
                    | ast.Attribute(value=ast.Name(id="self"), attr=name, ctx=ast.Store())
                ):
                    known.add(name)
                case ast.Attribute(attr=name) if name.startswith("_") and not name.endswith("__"):
                    used.setdefault(name, file.relative_to(package).as_posix())
    for name in sorted(used.keys() - known):
        yield f"{used[name]} uses the private attribute {name}: use a public one, or list it"
