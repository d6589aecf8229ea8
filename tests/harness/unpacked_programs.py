"""Provides nginx and promtool, by unpacking their Debian packages into build/ if necessary.

Installing these packages would start a web server and a Prometheus server. Unpacking runs none of
their scripts, and does not need root.
"""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

FOLDER = Path(__file__).parents[2] / "build" / "programs"

# Each program's path, and the packages that contain it in different Debian and Ubuntu releases.
_PROGRAMS = {
    "nginx": ("usr/sbin/nginx", ["nginx", "nginx-light"]),
    "promtool": ("usr/bin/promtool", ["promtool", "prometheus"]),
}


def program(name: str) -> str:
    """Return the path of an installed or unpacked program, or fail if it cannot be provided."""
    search_path = os.pathsep.join([os.environ["PATH"], "/usr/sbin", str(FOLDER)])
    if found := shutil.which(name, path=search_path):
        return found
    if shutil.which("apt-get"):
        if _unpack(name):
            return str(FOLDER / name)
        # The package lists may be missing or outdated.
        subprocess.run(["apt-get", "update", "-qq"])
        if _unpack(name):
            return str(FOLDER / name)
    raise RuntimeError(f"The tests need {name}, and could not download it. Install it on PATH.")


def _unpack(name: str) -> bool:
    path, packages = _PROGRAMS[name]
    FOLDER.mkdir(parents=True, exist_ok=True)
    for package in packages:
        with tempfile.TemporaryDirectory(dir=FOLDER) as folder:
            subprocess.run(["apt-get", "download", "-qq", package], cwd=folder)
            for archive in Path(folder).glob("*.deb"):
                subprocess.run(["dpkg-deb", "--extract", archive, folder], check=True)
            if Path(folder, path).exists():
                Path(folder, path).replace(FOLDER / name)  # atomic, for concurrent test processes
                return True
    return False
