"""What the tests need from the system: installed by apt-get as root, else named with the command.

Type: python3 -m tests.harness.system_packages venv pgtap sqlite3 pgbouncer

With --optional nothing is said of what cannot be installed: the tests leave out what needs it.
"""

from __future__ import annotations

import importlib.util
import os
import shutil
import subprocess
import sys
from pathlib import Path

from tests.harness import pgbouncer
from tests.harness.server import system_servers


def pgtap_sql() -> Path | None:
    """The newest pgtap.sql on this system. It loads into a server of any supported major."""
    found = Path("/usr/share/postgresql").glob("*/extension/pgtap.sql")
    return max(found, key=lambda path: int(path.parts[-3]), default=None)


# What `make test-clients` needs: other languages, their drivers and their migration tools.
CLIENT_PACKAGES = [
    "g++",  # npm compiles better-sqlite3 where it finds no binary
    "golang-go",
    "golang-github-jackc-pgx-v4-dev",
    "libpostgresql-jdbc-java",
    "libxerial-sqlite-jdbc-java",
    "ruby-activerecord",
    "ruby-pg",
    "ruby-sqlite3",
]


def is_installed(package: str) -> bool:
    if not shutil.which("dpkg-query"):
        return False
    query = ["dpkg-query", "--show", "--showformat=${db:Status-Status}", package]
    return subprocess.run(query, capture_output=True, text=True).stdout == "installed"


def missing(need: str) -> list[str]:
    """The Debian packages still missing for a need."""
    match need:
        case "venv":
            return [] if importlib.util.find_spec("ensurepip") else ["python3-venv"]
        case "sqlite3":
            return [] if shutil.which("sqlite3") else ["sqlite3"]
        case "cc":
            return [] if shutil.which("cc") else ["gcc", "libc6-dev"]
        case "pgtap":
            # The package of one server version depends on that server: name the one that is there.
            major = max(system_servers(), default=None)
            packages = [] if pgtap_sql() else [f"postgresql-{major}-pgtap" if major else "pgtap"]
            if not shutil.which("pg_prove"):
                packages.append("libtap-parser-sourcehandler-pgtap-perl")
            return packages
        case "valgrind":
            return [] if shutil.which("valgrind") else ["valgrind"]
        case "pgbouncer":
            return [] if pgbouncer.program() else ["pgbouncer"]
        case "chromium":
            return [] if shutil.which("chromium") else ["chromium"]
        case "clients":
            # These two are often installed from elsewhere.
            programs = {"npm": "npm", "javac": "default-jdk-headless"}
            packages = [package for name, package in programs.items() if not shutil.which(name)]
            return packages + [package for package in CLIENT_PACKAGES if not is_installed(package)]
        case "plpgsql_check" | "plproxy":
            # For Debian's own servers alone: those of PyPI cannot load their libraries.
            major = int(os.environ.get("PG") or max(system_servers(), default=0))
            debian = Path(f"/usr/lib/postgresql/{major}/bin/postgres").exists()
            control = Path(f"/usr/share/postgresql/{major}/extension/{need}.control")
            packages = [f"postgresql-{major}-{need.replace('_', '-')}"]
            return packages if debian and not control.exists() else []
    raise SystemExit(f"unknown need: {need}")


def install(packages: list[str]) -> bool:
    if os.geteuid() != 0 or not shutil.which("apt-get"):
        return False
    env = os.environ | {"DEBIAN_FRONTEND": "noninteractive"}
    command = ["apt-get", "install", "-qq", "-y", "--no-install-recommends", *packages]
    if subprocess.run(command, env=env).returncode == 0:
        return True
    # No package lists yet, or old ones.
    subprocess.run(["apt-get", "update", "-qq"], env=env)
    return subprocess.run(command, env=env).returncode == 0


def main(needs: list[str]) -> int:
    optional = "--optional" in needs
    packages = [package for need in needs if need != "--optional" for package in missing(need)]
    if packages and not install(packages) and not optional:
        names = " ".join(packages)
        print(f"The tests need these packages. Type: sudo apt-get install {names}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
