"""Runs the unittest classes of the *_cases.py files in Windows Python."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

from tests.python.windows.conftest import Windows


def test_the_cases_pass(windows: Windows, empty_pg_url: str) -> None:
    # The classes are the longest tests, so they all start at once.
    programs = []
    for file in Path(__file__).parent.glob("*_cases.py"):
        shutil.copy(file, windows.folder)
        names = re.findall(r"^class (\w+)\(.*TestCase\):", file.read_text(), re.MULTILINE)
        assert names, file
        for name in names:
            programs.append(windows.start("python", file.name, "-v", name, PG_URL=empty_pg_url))
    assert programs
    for program in programs:
        assert re.search(r"Ran [1-9]\d* tests? in .*\n\nOK\n", program.finish(timeout_s=900))
