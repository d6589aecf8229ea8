"""Installs a wheel in a new virtual environment, and runs jobs with it on SQLite.

    python -m tests.harness.smoke build/dist/packages

The argument is a directory that contains one wheel. `make dist` runs this check, and so does the
GitHub workflow on macOS and Windows. It may therefore use only the portable standard library.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from pathlib import Path

FIRST_JOB = """
import alkstore

with alkstore.open("app.db") as store:
    queue = store.queue("plain")
    queue.enqueue({"to": 7})
    job = queue.claim_one("worker")
    print(job.payload, job.ack())
"""

APP = """
from pathlib import Path
from alkstore.tasks import App

app = App("app.db")

@app.task
def double(number: int) -> None:
    Path(f"{number * 2}.done").touch()

@app.task
async def triple(number: int) -> None:
    Path(f"{number * 3}.done").touch()
"""


def expect(subject: str, actual: object, expected: object) -> None:
    if actual != expected:
        raise SystemExit(f"{subject}: expected {expected!r}, but got {actual!r}")
    print(f"{subject}: ok", flush=True)


def check(wheel: Path, folder: Path) -> None:
    # These could select the checkout's package, or the developer's own database.
    hidden = ("ALKSTORE_", "PYTHON")
    env = {name: value for name, value in os.environ.items() if not name.startswith(hidden)}
    programs = folder / "venv" / ("Scripts" if sys.platform == "win32" else "bin")
    python, alkstore = programs / "python", programs / "alkstore"
    install = [python, "-m", "pip", "install", "--quiet", "--no-compile"]

    def run(*command: str | Path) -> str:
        return subprocess.check_output(command, cwd=folder, env=env, text=True, timeout=600).strip()

    run(sys.executable, "-m", "venv", "venv")
    run(*install, "--no-index", wheel)
    expect("The version", run(alkstore, "--version"), f"alkstore {wheel.name.split('-')[1]}")
    expect("A job without dependencies", run(python, "-c", FIRST_JOB), "{'to': 7} True")

    run(*install, f"{wheel}[tasks]")
    (folder / "shop.py").write_text(APP, encoding="utf-8")
    for option in ("--concurrency", "--processes"):
        run(python, "-c", "import shop; shop.double.enqueue(7); shop.triple.enqueue(7)")
        run(
            alkstore,
            "worker",
            "shop:app",
            "--burst",
            "--recovery-dir",
            folder / "locks",
            option,
            "2",
        )
        results = sorted(folder.glob("*.done"))
        expect(f"Tasks with {option}", [file.stem for file in results], ["14", "21"])
        for file in results:
            file.unlink()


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
