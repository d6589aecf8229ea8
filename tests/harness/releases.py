"""Provides the earlier releases in tests/releases/*.whl to upgrade and compatibility tests."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import zipfile
from contextlib import suppress
from functools import cache
from pathlib import Path

ROOT = Path(__file__).parents[2]
_WHEELS = ROOT / "tests/releases"
_UNPACKED = ROOT / "build/releases"


def releases() -> list[str]:
    """Return the version numbers, oldest first."""
    versions = [wheel.name.split("-")[1] for wheel in _WHEELS.glob("*.whl")]
    return sorted(versions, key=lambda version: [int(part) for part in version.split(".")])


def unpacked(version: str) -> Path:
    """Return a directory that contains the release's package, for use in PYTHONPATH."""
    folder = _UNPACKED / version
    if not folder.exists():
        _UNPACKED.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=_UNPACKED) as staging:
            extracted = Path(staging) / version
            with zipfile.ZipFile(_WHEELS / f"alkstore-{version}-py3-none-any.whl") as wheel:
                wheel.extractall(extracted)
            with suppress(OSError):  # another process unpacked it first
                extracted.rename(folder)
    return folder


@cache
def installer(version: str, engine: str) -> str:
    """Return the release's single-file installer for "postgres" or "sqlite"."""
    return subprocess.run(
        [sys.executable, "-m", "alkstore", "sql", engine],
        env={**os.environ, "PYTHONPATH": str(unpacked(version))},
        check=True,
        capture_output=True,
        text=True,
    ).stdout
