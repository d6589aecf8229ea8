"""Finds other installed Python versions and creates virtual environments for them.

`python -m tests.harness.pythons 3.14` prints the interpreter's path. If that version is not
installed, micromamba downloads it from conda-forge into build/.
"""

import fcntl
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]


def python(version: str) -> str | None:
    """Return the interpreter for a version such as "3.12", or None if it is not installed."""
    current = sys.executable if sys.version.startswith(f"{version}.") else None
    pyenv = sorted(Path.home().glob(f".pyenv/versions/{version}.*/bin/python"))
    downloaded = ROOT.glob(f"build/python-{version}/bin/python")
    for program in (current, shutil.which(f"python{version}"), *pyenv, *downloaded):
        # Try to run it, because pyenv also has shims for versions that are not enabled.
        if program and subprocess.run([program, "-c", ""], capture_output=True).returncode == 0:
            return str(program)
    return None


def environment(version: str, *packages: str) -> Path | None:
    """Return the interpreter of a cached environment in build/ that has these packages.

    Returns None if the Python version is not installed.
    """
    program, folder = python(version), ROOT / "build" / f"venv-{version}"
    if program is None:
        return None
    stamp = folder / "made-of"
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several test processes may need the same environment
        if not (stamp.exists() and stamp.read_text() == f"{packages}"):
            subprocess.run([program, "-m", "venv", "--clear", folder], check=True)
            pip = [str(folder / "bin/python"), "-m", "pip", "install", "--quiet"]
            subprocess.run([*pip, *packages], check=True)
            stamp.write_text(f"{packages}")
    return folder / "bin/python"


def download(version: str) -> Path:
    folder = ROOT / "build" / f"python-{version}"
    if (folder / "bin/python").exists():
        return folder / "bin/python"
    if not shutil.which("micromamba"):
        raise SystemExit(f"Python {version} was not found: install it, or micromamba, on PATH")
    create = ["micromamba", "create", "--quiet", "--yes", "--prefix", str(folder)]
    packages = ["--override-channels", "--channel", "conda-forge", f"python={version}"]
    subprocess.run([*create, *packages], check=True, stdout=sys.stderr)
    return folder / "bin/python"


if __name__ == "__main__":
    print(python(sys.argv[1]) or download(sys.argv[1]))
