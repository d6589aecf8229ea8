"""Finds the names under which another process can import a module or an object."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from pathlib import Path


def import_name(module_name: str) -> str:
    """Return the name that a module has when it is imported, even if it is running as a script."""
    if module_name not in ("__main__", "__mp_main__"):
        return module_name
    module = sys.modules.get(module_name)
    if spec := getattr(module, "__spec__", None):  # python -m
        return str(spec.name)
    file = getattr(module, "__file__", None)
    if file is None or file.startswith("<"):  # an interactive session, or standard input
        return "__main__"
    path = Path(file).absolute()
    names = [path.stem]
    for directory in path.parents:
        if not (directory / "__init__.py").exists():
            break
        names.insert(0, directory.name)
    return ".".join(names)


def find_variable(value: object, likely_modules: Iterable[str]) -> tuple[str, str] | None:
    """Return the module and name of a global variable that holds `value`, or None."""
    for module_name in (*likely_modules, *sys.modules):
        for name, each in list(getattr(sys.modules.get(module_name), "__dict__", {}).items()):
            if each is value:
                return module_name, name
    return None
