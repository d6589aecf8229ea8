"""Installs the Debian packages that the tests depend on.

    python3 -m tests.harness.system_packages [--optional] venv pgtap sqlite3 pgbouncer

The arguments are the dependency names in `missing_packages`. As root, the tool runs apt-get.
Otherwise it prints the command to run and fails. With --optional it succeeds silently instead, and
the tests that use the dependency are skipped.

The Makefile runs this module before a virtual environment exists, so it and its imports may use
only the standard library.
"""

from __future__ import annotations

import importlib.util
import os
import shutil
import subprocess
import sys
from pathlib import Path

from tests.harness import pgbouncer
from tests.harness.server import installed_file, system_servers


def pgtap_sql() -> Path | None:
    """Return the newest installed pgtap.sql, which works on every supported server version."""
    found = Path("/usr/share/postgresql").glob("*/extension/pgtap.sql")
    debian = max(found, key=lambda path: int(path.parts[-3]), default=None)
    return debian or installed_file("--sharedir", "extension/pgtap.sql")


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


def missing_packages(dependency: str) -> list[str]:
    """Return the Debian packages that must be installed to provide a dependency."""
    match dependency:
        case "venv":
            return [] if importlib.util.find_spec("ensurepip") else ["python3-venv"]
        case "sqlite3":
            return [] if shutil.which("sqlite3") else ["sqlite3"]
        case "cc":
            return [] if shutil.which("cc") else ["gcc", "libc6-dev"]
        case "pgtap" if not shutil.which("apt-get"):
            # Homebrew has no pgTAP, so tests.harness.pgtap skips its suite if that is missing.
            return [] if system_servers() else ["postgresql"]
        case "pgtap":
            # Each pgTAP package depends on its server version, so choose the installed version.
            major = max(system_servers(), default=None)
            packages = [] if pgtap_sql() else [f"postgresql-{major}-pgtap" if major else "pgtap"]
            if not shutil.which("pg_prove"):
                packages.append("libtap-parser-sourcehandler-pgtap-perl")
            return packages
        case "valgrind":
            return [] if shutil.which("valgrind") else ["valgrind"]
        case "redis":
            return [] if shutil.which("redis-cli") else ["redis-tools"]
        case "pgbouncer":
            return [] if pgbouncer.program() else ["pgbouncer"]
        case "chromium":
            return [] if shutil.which("chromium") else ["chromium"]
        case "wine" if (sys.platform, os.uname().machine) != ("linux", "x86_64"):
            return []  # tests.harness.wine skips its tests
        case "wine":
            packages = [] if shutil.which("wine") else ["wine", "wine64"]
            # Debian packages the preloader separately. Without it, a process fails to start
            # whenever its randomly placed heap covers an address that Windows programs need.
            if (packages or is_installed("wine64")) and not is_installed("wine64-preloader"):
                packages.append("wine64-preloader")
            return packages if shutil.which("ld") else [*packages, "binutils"]
        case "clients":
            # Look for the programs, because npm and the JDK are often installed without apt.
            programs = {"npm": "npm", "javac": "default-jdk-headless"}
            packages = [package for name, package in programs.items() if not shutil.which(name)]
            return packages + [package for package in CLIENT_PACKAGES if not is_installed(package)]
        case "plpgsql_check" | "plproxy" | "pg_cron":
            # Only Debian's servers can load these extensions; the servers from PyPI cannot.
            major = int(os.environ.get("PG") or max(system_servers(), default=0))
            debian = Path(f"/usr/lib/postgresql/{major}/bin/postgres").exists()
            control = Path(f"/usr/share/postgresql/{major}/extension/{dependency}.control")
            packages = [f"postgresql-{major}-{dependency.removeprefix('pg_').replace('_', '-')}"]
            return packages if debian and not control.exists() else []
    raise SystemExit(f"unknown dependency: {dependency}")


def install(packages: list[str]) -> bool:
    if os.geteuid() != 0 or not shutil.which("apt-get"):
        return False
    env = os.environ | {"DEBIAN_FRONTEND": "noninteractive"}
    command = ["apt-get", "install", "-qq", "-y", "--no-install-recommends", *packages]
    if subprocess.run(command, env=env).returncode == 0:
        return True
    # The package lists may be missing or outdated.
    subprocess.run(["apt-get", "update", "-qq"], env=env)
    return subprocess.run(command, env=env).returncode == 0


def advice(packages: list[str]) -> str:
    names = " ".join(packages)
    if shutil.which("apt-get"):
        return f"Run: sudo apt-get install {names}"
    if shutil.which("brew") and packages == ["postgresql"]:
        return "Run: brew install postgresql@17"
    return f"Install your system's equivalent of these Debian packages: {names}"


def main(arguments: list[str]) -> int:
    optional = "--optional" in arguments
    packages = [
        package
        for dependency in arguments
        if dependency != "--optional"
        for package in missing_packages(dependency)
    ]
    if packages and not install(packages) and not optional:
        print(f"The tests need more packages. {advice(packages)}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
