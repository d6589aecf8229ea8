"""Describes the Python that runs a benchmark's programs, and the SQLite that it loads."""

import json
import subprocess
from functools import cache
from pathlib import Path
from typing import NamedTuple

_DESCRIBE = """
import json, platform, sqlite3, sysconfig
flags = str(sysconfig.get_config_var("CONFIG_ARGS"))
is_optimized = "--enable-optimizations" in flags and "--with-lto" in flags
print(json.dumps([platform.python_version(), is_optimized, sqlite3.sqlite_version]))
"""


class Interpreter(NamedTuple):
    version: str
    is_optimized: bool  # False also for Debian's, which does not report its optimizations
    sqlite_version: str

    def __str__(self) -> str:
        build = "with PGO and LTO" if self.is_optimized else "that does not report PGO and LTO"
        return f"Python {self.version} {build}"


@cache
def describe(python: str | Path) -> Interpreter:
    return Interpreter(*json.loads(subprocess.check_output([python, "-c", _DESCRIBE])))
