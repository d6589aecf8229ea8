"""Downloads a Python from conda-forge into build/, for the benchmarks."""

import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]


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
