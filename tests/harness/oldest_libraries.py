"""Creates a virtual environment with the lower bound of every runtime dependency and SQLAlchemy.

    python -m tests.harness.oldest_libraries FOLDER

A directory on PYTHONPATH would not do, because many tests replace that variable for the programs
that they start. The test tools come from the environment that runs this module.
"""

import subprocess
import sys
import sysconfig
import tomllib
import venv
from pathlib import Path
from typing import Any

from packaging.requirements import Requirement

ROOT = Path(__file__).parents[2]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
# Not a dependency, but alkstore joins its transactions and uses some of its private names.
SQLALCHEMY = "sqlalchemy==2.0.59"

# Prints the version of the distribution that is installed beside the imported package.
_PRINT_VERSION = """
import importlib, importlib.metadata, pathlib, sys
module = importlib.import_module(sys.argv[1].replace("-", "_"))
folder = pathlib.Path(getattr(module, "__path__", [module.__file__])[0]).parent
[distribution] = importlib.metadata.distributions(name=sys.argv[1], path=[str(folder)])
print(distribution.version)
"""


def lower_bounds(project: dict[str, Any]) -> list[str]:
    """Return the runtime requirements of this interpreter, each pinned to its lower bound."""
    extras = [texts for name, texts in project["optional-dependencies"].items() if name != "dev"]
    pins = set()
    for texts in (project["dependencies"], *extras):
        for requirement in map(Requirement, texts):
            if requirement.marker and not requirement.marker.evaluate():
                continue
            bounds = [each.version for each in requirement.specifier if each.operator == ">="]
            if len(bounds) != 1:
                raise SystemExit(f"{requirement} needs one lower bound (>=) in pyproject.toml")
            options = f"[{','.join(sorted(requirement.extras))}]" if requirement.extras else ""
            pins.add(f"{requirement.name}{options}=={bounds[0]}")
    return sorted(pins)


def check_imported(python: str | Path, pin: str) -> None:
    """Exit unless a new process of this interpreter imports the pinned version."""
    requirement = Requirement(pin)
    command = [python, "-c", _PRINT_VERSION, requirement.name]
    version = subprocess.check_output(command, text=True).strip()
    if version not in requirement.specifier:
        raise SystemExit(f"expected {pin}, but {python} imports version {version}")
    print(requirement.name, version)


def create(folder: Path) -> None:
    pins, python = [*lower_bounds(PROJECT), SQLALCHEMY], folder / "bin/python"
    venv.create(folder, clear=True, symlinks=True)
    pip = [sys.executable, "-m", "pip", "--python", python, "install", "--quiet", "--no-compile"]
    subprocess.run([*pip, "--editable", ROOT, *pins], check=True)
    [packages] = folder.glob("lib/*/site-packages")
    (packages / "test_tools.pth").write_text(sysconfig.get_path("purelib") + "\n")
    for pin in pins:
        check_imported(python, pin)


if __name__ == "__main__":
    create(Path(sys.argv[1]))
