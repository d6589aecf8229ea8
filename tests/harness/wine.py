"""Runs a command beside a Windows Python under Wine, which has this checkout's package installed.

    python -m tests.harness.wine pytest tests/python/windows -k dashboard

The first run creates a Wine prefix in build/wine, with Python from conda-forge. Every run installs
a new wheel, and afterwards ends the processes of that prefix. Checkouts share nothing.
"""

import fcntl
import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

ROOT = Path(__file__).parents[2]
PREFIX = ROOT / "build" / "wine"
DRIVE_C = PREFIX / "drive_c"
WHEELS = DRIVE_C / "wheels"
READY_VARIABLE = "ALKSTORE_TEST_WINE"

PYTHON_VERSION = "3.15"
EXTRAS = "[django,postgres,reload,tasks,web]"
# pip evaluates environment markers for the host, even when it downloads for another platform.
CONDITIONAL_PACKAGES = ["colorama"]

_DISABLED = [
    "explorer.exe",  # the desktop
    "mscoree",  # would download Mono
    "mshtml",  # would download Gecko
    "winedbg.exe",  # would start after a crash
    "winemenubuilder.exe",  # would change the developer's desktop menus
]
# Without these, the standard library uses its portable code.
_HIDE_WINE_GAPS = """\
import _winapi, sys

del _winapi.CopyFile2  # for shutil.copy2(); Wine 8.0 lacks the function
sys.modules["_wmi"] = None  # for platform.uname(); Wine 8.0 lacks VariantToString
"""
_PIP = [sys.executable, "-m", "pip", "--quiet"]
_INSTALL = ["wine", "python", "-m", "pip", "--isolated", "install", "--no-compile", "--no-index"]


def environment() -> dict[str, str]:
    """Return the environment for Wine's programs, without the host's settings or display."""
    # Debian's Wine looks for its server in TMPDIR, which pytest changes.
    hidden = ("ALKSTORE_", "DISPLAY", "PG", "PYTHON", "TMPDIR", "WAYLAND_DISPLAY", "WINE")
    return {name: value for name, value in os.environ.items() if not name.startswith(hidden)} | {
        "LC_ALL": "C.UTF-8",
        "WINEARCH": "win64",
        "WINEDEBUG": "-all",
        "WINEDLLOVERRIDES": ",".join(_DISABLED) + "=",
        "WINEPATH": r"C:\venv\Scripts;C:\py;C:\py\Library\bin",
        "WINEPREFIX": str(PREFIX),
    }


def _run(*command: str | Path) -> None:
    # Pipes, because Windows Python may not start with a Linux file as a standard stream.
    result = subprocess.run(command, env=environment(), input=b"", capture_output=True, timeout=900)
    if result.returncode:
        output = (result.stdout + result.stderr).decode(errors="replace")
        raise SystemExit(f"{output}{' '.join(map(str, command))}: exit status {result.returncode}")


def _stop_server() -> None:
    for option in ("--kill", "--wait"):  # these affect only WINEPREFIX
        subprocess.run(["wineserver", option], env=environment(), stderr=subprocess.DEVNULL)


@contextmanager
def _server() -> Iterator[None]:
    """Keep Wine's services running. If a test started them, they would hold its pipes open."""
    PREFIX.mkdir(exist_ok=True)
    try:
        with (PREFIX / "services.log").open("w") as log:
            for command in (["wineserver", "--persistent"], ["wine", "cmd", "/c", "exit"]):
                subprocess.run(command, env=environment(), stdout=log, stderr=log, check=True)
        yield
    finally:
        _stop_server()


def _add_missing_dll() -> None:
    """Provide ProcessPrng, which Rust extensions such as pydantic's import and Wine 8.0 lacks."""
    dll, definition = DRIVE_C / "windows/system32/bcryptprimitives.dll", PREFIX / "forward.def"
    if not dll.exists():
        export = "ProcessPrng = advapi32.SystemFunction036"
        definition.write_text(f"LIBRARY {dll.name}\nEXPORTS\n{export}\n")
        _run("ld", "-m", "i386pep", "--shared", "-e", "0", "-o", dll, definition)


def _create_prefix() -> None:
    shutil.rmtree(PREFIX, ignore_errors=True)
    with _server():
        _run("wine", "winecfg", "-v", "win10")
        # Every stat() queries the mount manager. Disabling it saves a third of Python's start-up.
        service = r"HKLM\System\CurrentControlSet\Services\MountMgr"
        _run("wine", "reg", "add", service, "/v", "Start", "/t", "REG_DWORD", "/d", "4", "/f")
    _add_missing_dll()
    # Wine links to / and to the home directory, and a tool that follows links would walk both.
    for link in [PREFIX / "dosdevices/z:", *(DRIVE_C / "users").rglob("*")]:
        if link.is_symlink():
            link.unlink()


def _install_python() -> None:
    create = ["micromamba", "create", "--yes", "--platform=win-64", "--prefix", DRIVE_C / "py"]
    _run(*create, "--override-channels", "--channel=conda-forge", f"python={PYTHON_VERSION}")
    # In Lib, because a virtual environment does not read the base installation's site-packages.
    (DRIVE_C / "py/Lib/sitecustomize.py").write_text(_HIDE_WINE_GAPS)
    _run("wine", r"C:\py\python.exe", "-m", "venv", r"C:\venv")


def _install_package(*, with_dependencies: bool) -> None:
    shutil.rmtree(WHEELS, ignore_errors=True)
    _run(*_PIP, "wheel", "--no-deps", "--wheel-dir", WHEELS, ROOT)
    [wheel] = WHEELS.iterdir()
    if with_dependencies:
        tags = ["--platform=win_amd64", f"--python-version={PYTHON_VERSION}", "--only-binary=:all:"]
        packages = [f"{wheel}{EXTRAS}", *CONDITIONAL_PACKAGES]
        _run(*_PIP, "download", *tags, "--dest", WHEELS, *packages)
    options = [] if with_dependencies else ["--force-reinstall", "--no-deps"]
    _run(*_INSTALL, *options, "--find-links", r"C:\wheels", f"alkstore{EXTRAS}")


def main(command: list[str]) -> int:
    if not command:
        raise SystemExit(__doc__)
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        print("Skipped the Windows tests, which need Linux on x86-64.")
        return 0
    if missing := [name for name in ("wine", "ld", "micromamba") if not shutil.which(name)]:
        raise SystemExit(f"The Windows tests need {' and '.join(missing)} on PATH.")
    stamp = PREFIX / "made-of"
    recipe = PYTHON_VERSION + Path(__file__).read_text() + (ROOT / "pyproject.toml").read_text()
    PREFIX.parent.mkdir(exist_ok=True)
    with open(f"{PREFIX}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # runs in the same checkout take turns
        _stop_server()  # a killed run leaves it running
        is_new = not (stamp.exists() and stamp.read_text() == recipe)
        if is_new:
            print(f"Installing Windows Python {PYTHON_VERSION} in {PREFIX}", flush=True)
            _create_prefix()
        with _server():
            if is_new:
                _install_python()
            _install_package(with_dependencies=is_new)
            stamp.write_text(recipe)
            return subprocess.run(command, env=os.environ | {READY_VARIABLE: "1"}).returncode


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
