"""The house of the Python package. `python -m tests.lint.rooms [folder]` tells its measures.

Imports go one way. What only type checkers import counts too: who reads a file has to know it.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[2] / "python/alkstore"

# Doors into other houses, which nothing else opens but who is named.
EXTRAS = {
    ".sqlite_utils_plugin": (),
    ".sqlite_utils_commands": (".sqlite_utils_plugin",),
    ".django": (),
    ".web": (".cli.web", ".django.urls"),
}

# What describes calls may import: no driver, not even Python's own.
PLAIN = (sys.stdlib_module_names | {"typing_extensions"}) - {"sqlite3"}

Graph = Mapping[str, set[str]]  # what each module imports; the package's own begin with a dot


def imports(package: Path) -> Graph:
    files = {
        ".".join(("", *file.relative_to(package).with_suffix("").parts)): file
        for file in package.rglob("*.py")
    }
    return {name: set(_imported(name, file, files)) - {name} for name, file in files.items()}


def _imported(name: str, file: Path, files: Mapping[str, Path]) -> Iterator[str]:
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and not node.level:
            yield str(node.module)
        elif isinstance(node, ast.ImportFrom):
            room = name.split(".")[: -node.level]
            for alias in node.names:
                source = [*room, *(node.module.split(".") if node.module else [])]
                for parts in ([*source, alias.name], source):
                    if found := {".".join(parts), ".".join([*parts, "__init__"])} & files.keys():
                        yield from found
                        break


def reached(graph: Graph) -> Graph:
    """What each module imports of the package, also by way of others."""
    found = {name: imported & graph.keys() for name, imported in graph.items()}
    for between in graph:
        for name in graph:
            if between in found[name]:
                found[name] |= found[between]
    return found


def circles(graph: Graph) -> set[frozenset[str]]:
    """The modules that import each other, each by way of all others in its set."""
    below = reached(graph)
    return {
        frozenset(other for other in below[name] if name in below[other])
        for name in graph
        if name in below[name]
    }


def floors(graph: Graph) -> int:
    """The longest way from one module to what it imports, with a circle as one floor."""
    below = reached(graph)

    @cache
    def height(name: str) -> int:
        return 1 + max((height(o) for o in below[name] if name not in below[o]), default=0)

    return max(map(height, graph))


def check(graph: Graph) -> Iterator[str]:
    for circle in circles(graph):
        yield f"modules import each other: {', '.join(sorted(circle))}"
    for name, imported in sorted(graph.items()):
        outside = {other.partition(".")[0] for other in imported - graph.keys()}
        if name.startswith(".calls.") and (drivers := outside - PLAIN):
            yield f"{name} describes calls, and imports {', '.join(sorted(drivers))}"
        for extra, openers in EXTRAS.items():
            inside = name in openers or _in(extra, name)
            if not inside and any(_in(extra, other) for other in imported):
                yield f"{name} imports {extra}, which is an extra"


def _in(room: str, module: str) -> bool:
    return f"{module}.".startswith(f"{room}.")


def main(package: Path = PACKAGE) -> None:
    graph = imports(package)
    lines = sum(len(file.read_text().splitlines()) for file in package.rglob("*.py"))
    found = sorted(map(len, circles(graph)))
    print(f"modules {len(graph)}, lines {lines}, floors {floors(graph)}, in circles {found}")


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
