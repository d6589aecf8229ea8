"""Runs each unittest class of the *_cases.py files in Windows Python."""

import re
import shutil
from pathlib import Path

import pytest

from tests.python.windows.conftest import Windows

CLASSES = [
    pytest.param(file, name, id=f"{file.stem}.{name}")
    for file in sorted(Path(__file__).parent.glob("*_cases.py"))
    for name in re.findall(r"^class (\w+)\(.*TestCase\):", file.read_text(), re.MULTILINE)
]


@pytest.mark.parametrize(("file", "name"), CLASSES)
def test_the_cases_pass(windows: Windows, empty_pg_url: str, file: Path, name: str) -> None:
    shutil.copy(file, windows.folder)
    cases = windows.start("python", file.name, "--verbose", name, PG_URL=empty_pg_url)
    assert re.search(r"Ran [1-9]\d* tests? in .*\n\nOK\n", cases.finish(timeout_s=900))
