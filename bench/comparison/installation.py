"""Installs the peers into build/peers. Delete that folder to get newer versions."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

from alkstore._ops.installation.artifacts import migration_script
from bench.harness import report
from bench.harness.interpreters import describe
from bench.harness.report import ROOT
from bench.peers import Peer
from tests.harness import nodejs, pythons

FOLDER = ROOT / "build" / "peers"
PYTHON = FOLDER / "bin" / "python"
MODULES = FOLDER / "node_modules"
VERSION = "3.15"


class InstallationError(Exception):
    pass


def create_environment(python: str | None = None) -> None:
    """Create the environment of all Python contestants, unless it has this interpreter already."""
    if (program := shutil.which(python or _preferred_python())) is None:
        raise SystemExit(f"--python: {python} was not found")
    stamp, interpreter = FOLDER / "interpreter", os.path.realpath(program)
    if not (stamp.exists() and stamp.read_text() == interpreter):
        subprocess.run([interpreter, "-m", "venv", "--clear", FOLDER], check=True)
        stamp.write_text(interpreter)


def _preferred_python() -> str:
    """Prefer a build with PGO and LTO, as most users have. Others cost a worker up to 28% more."""
    if not describe(sys.executable).is_optimized and shutil.which("micromamba"):
        return str(pythons.download(VERSION))
    return sys.executable


def conditions() -> str:
    """Return the date, the hardware and the runtimes of the contestants."""
    node = f", Node.js {nodejs.version()}" if MODULES.exists() and not nodejs.problem() else ""
    return report.setting(PYTHON) + node


def install(peer: Peer) -> str:
    """Install the peer if it is missing, and return its version."""
    if peer.program.endswith(".js") and (problem := nodejs.problem()):
        raise InstallationError(problem)
    try:
        return version(peer)
    except OSError, InstallationError:
        if peer.program.endswith(".js"):
            run("npm", "install", "--silent", "--prefix", FOLDER, peer.package)
        else:
            pip("--only-binary", peer.package, *(peer.requirements or [peer.package]))
        return version(peer)


def copy_node_package() -> None:
    """Put the checkout's npm package beside the peers, whose `pg` it uses."""
    folder = shutil.copytree(ROOT / "node", FOLDER / "alkstore", dirs_exist_ok=True)
    for name, wanted in json.loads((folder / "package.json").read_text())["dependencies"].items():
        run("npm", "install", "--silent", "--prefix", FOLDER, f"{name}@{wanted}")
    (folder / "migration.sql").write_text(migration_script("postgres"))


def version(peer: Peer) -> str:
    if peer.program.endswith(".js"):
        about = json.loads((MODULES / peer.package / "package.json").read_text())
        return str(about["version"])
    expression = peer.version or f"importlib.metadata.version('{peer.package}')"
    return run(PYTHON, "-c", f"import importlib.metadata; print({expression})")


def pip(*arguments: str) -> None:
    run(PYTHON, "-m", "pip", "install", "--quiet", *arguments)


def run(*command: str | Path) -> str:
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    if done.returncode:
        lines = done.stderr.strip().splitlines() or [f"status {done.returncode}"]
        raise InstallationError(lines[-1].removeprefix("ERROR: "))
    return done.stdout.strip()


def command(peer: Peer) -> list[str | Path]:
    """Return the command that starts the peer's program in the root of the checkout."""
    if peer.program.endswith(".js"):
        return ["node", ROOT / "bench" / "peers" / peer.program]
    return [PYTHON, "-m", f"bench.peers.{peer.program.removesuffix('.py')}"]


def environment() -> dict[str, str]:
    return os.environ | {"NODE_PATH": str(MODULES), "PYTHONPATH": str(ROOT / "python")}
