"""Checks the Node.js on PATH for the benchmarks, as `make check-node` does without Python.

Debian's package is too old, so tests.harness.system_packages does not install it.
"""

import shutil
import subprocess

MAJOR = 26


def version() -> str:
    return subprocess.check_output(["node", "--version"], text=True).strip().removeprefix("v")


def problem() -> str | None:
    """Return a message if `node` and `npm` cannot be used."""
    if missing := [name for name in ("node", "npm") if not shutil.which(name)]:
        found = f"{missing[0]} was not found"
    elif int(version().partition(".")[0]) < MAJOR:
        found = f"{shutil.which('node')} is version {version()}"
    else:
        return None
    return (
        f"This command needs Node.js {MAJOR} or later and npm on PATH, but {found}. "
        "Install them from https://nodejs.org/en/download."
    )
