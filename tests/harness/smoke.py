"""Installs a wheel in a new virtual environment, and runs `smoke_checks.py` with it.

    python -m tests.harness.smoke build/dist/packages

The argument is a directory that contains one wheel. `make dist` runs this test, and so does the
GitHub workflow on macOS, on Windows and with uv's Python. It may therefore use only the portable
standard library.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

CHECKS = Path(__file__).resolve().with_name("smoke_checks.py")
TIMEOUT_S = 600


def check(wheel: Path, folder: Path) -> None:
    # These could select the checkout's package, or the developer's own database.
    hidden = ("ALKSTORE_", "PYTHON")
    env = {name: value for name, value in os.environ.items() if not name.startswith(hidden)}
    programs = folder / "venv" / ("Scripts" if sys.platform == "win32" else "bin")
    python, alkstore = programs / "python", programs / "alkstore"
    install = [python, "-m", "pip", "install", "--quiet", "--no-compile"]

    def run(*command: str | Path) -> str:
        return subprocess.check_output(command, cwd=folder, env=env, text=True, timeout=TIMEOUT_S)

    def run_checks(group: str) -> None:
        # -I keeps the other modules of this directory out of sys.path.
        command: list[str | Path] = [python, "-I", CHECKS, group]
        result = subprocess.run(
            command, cwd=folder, env=env, stderr=subprocess.PIPE, text=True, timeout=TIMEOUT_S
        )
        sys.stderr.write(result.stderr)
        # An exception in a thread or a finalizer does not change the exit status.
        if result.returncode or "Traceback" in result.stderr:
            raise SystemExit(f"The {group} checks failed.")

    run(sys.executable, "-m", "venv", "venv")
    run(*install, "--no-index", wheel)
    version, expected = run(alkstore, "--version").strip(), f"alkstore {wheel.name.split('-')[1]}"
    if version != expected:
        raise SystemExit(f"The version: expected {expected!r}, but got {version!r}")
    run_checks("core")  # before any dependency is installed

    run(*install, f"{wheel}[tasks]")
    run_checks("tasks")


def main(arguments: list[str]) -> None:
    if len(arguments) != 1:
        raise SystemExit(__doc__)
    wheels = list(Path(arguments[0]).resolve().glob("*.whl"))
    if len(wheels) != 1:
        raise SystemExit(f"Expected one wheel in {arguments[0]}, but found {len(wheels)}.")
    # On Windows, a virus scanner may still have a file open.
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        check(wheels[0], Path(folder))


if __name__ == "__main__":
    main(sys.argv[1:])
