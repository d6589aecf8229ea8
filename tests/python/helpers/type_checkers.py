"""Runs mypy or pyright on a folder, as a user of the installed package would."""

import json
import re
import subprocess
import sys
from pathlib import Path

CHECKERS = {
    "mypy": ["mypy", "."],
    "pyright": ["basedpyright", "--pythonpath", sys.executable],
}

# Django has no annotations, and the types that pyright would infer from its source are wrong.
_PYRIGHT = {"typeCheckingMode": "standard", "useLibraryCodeForTypes": False}
_MYPY = """
[mypy]
strict = {strict}
check_untyped_defs = True
strict_equality = True
[mypy-django.*,django_tenants.*]
ignore_missing_imports = True
"""
_ERROR = re.compile(r"^ *(.+?\.py):(\d+)(?::\d+ -|:) error: (.*)", re.MULTILINE)


def type_errors(
    checker: str, folder: Path, *, strict_mypy: bool = False
) -> list[tuple[Path, int, str]]:
    """Return each error's file, relative to the folder, with its line and message."""
    folder = folder.resolve()
    (folder / "pyrightconfig.json").write_text(json.dumps(_PYRIGHT))
    (folder / "mypy.ini").write_text(_MYPY.format(strict=strict_mypy))
    command = [sys.executable, "-m", *CHECKERS[checker]]
    done = subprocess.run(command, text=True, capture_output=True, timeout=900, cwd=folder)
    found = _ERROR.findall(done.stdout)
    assert done.returncode == (1 if found else 0), done.stdout + done.stderr
    return [((folder / file).relative_to(folder), int(line), text) for file, line, text in found]
