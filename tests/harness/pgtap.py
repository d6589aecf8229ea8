"""Runs the pgTAP suite in tests/sql/postgres with pg_prove.

    python -m tests.harness.pgtap [--skip-large] [--quick] [FILE...]

The tests run in a temporary database, in which psql has installed alkstore and pgTAP.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import groupby
from pathlib import Path

from tests.harness.ram_disk import temporary_files_in_ram
from tests.harness.server import server_url
from tests.harness.system_packages import pgtap_sql

ROOT = Path(__file__).resolve().parents[2]
SUITE = ROOT / "tests/sql/postgres"
LARGE = SUITE / "core/payload.sql"
# tests.harness.coverage sets this variable to an installer whose functions have probes.
INSTALL_VARIABLE = "ALKSTORE_TEST_INSTALLER"
INSTALL = Path(os.environ.get(INSTALL_VARIABLE, ROOT / "sql/postgres/install.sql"))
DATABASE = "alkstore_pgtap"
DEADLINE_S = 180  # for one statement; run_jobs refuses a timeout below its default for_s


def suite() -> list[Path]:
    """Return the test files. clock.sql and files starting with _ are includes, not tests."""
    files = sorted(SUITE.rglob("*.sql"))
    return [f for f in files if f != SUITE / "clock.sql" and not f.name.startswith("_")]


def psql(*arguments: str | Path, database: str = DATABASE, script: str | None = None) -> None:
    command = ["psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-d", database, *arguments]
    env = os.environ | {"PGOPTIONS": "-c client_min_messages=warning"}
    subprocess.run(command, input=script, text=True, check=True, stdout=subprocess.DEVNULL, env=env)


def load_pgtap() -> str:
    """Return a psql script that loads pgTAP into the schema `tap`.

    Keeping pgTAP out of `public` lets tests check that alkstore creates nothing there. The schema
    comes last in search_path, so tests resolve names as a normal caller would.
    """
    return f"""
        CREATE SCHEMA tap;
        GRANT USAGE ON SCHEMA tap TO PUBLIC;
        ALTER DATABASE {DATABASE} SET search_path = "$user", public, tap;
        ALTER DATABASE {DATABASE} SET statement_timeout = '{DEADLINE_S}s';
        SET search_path = tap;
        \\i {pgtap_sql()}
    """


@contextmanager
def database(server: str) -> Iterator[str]:
    """Create a temporary database with alkstore and pgTAP, and yield its URL."""
    drop = ["-c", f"DROP DATABASE IF EXISTS {DATABASE} WITH (FORCE)"]
    psql(*drop, "-c", f"CREATE DATABASE {DATABASE}", database=server)
    url = server.rpartition("/")[0] + "/" + DATABASE
    psql("-f", INSTALL, database=url)
    psql(database=url, script=load_pgtap())
    yield url
    psql(*drop, database=server)


def prove(url: str, files: Sequence[Path]) -> int:
    """Run test files and return the exit status. The files that pass are not listed."""
    command = ["pg_prove", "--dbname", url, *files]
    with subprocess.Popen(command, stdout=subprocess.PIPE, errors="replace") as process:
        for line in process.stdout or ():
            if not re.search(r"\.sql \.+ ok$", line):
                print(line, end="", flush=True)
    return process.returncode


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--skip-large", action="store_true", help="skip core/payload.sql")
    parser.add_argument("--quick", action="store_true", help="run the first file of each directory")
    parser.add_argument("files", nargs="*", type=Path)
    options = parser.parse_args(arguments)
    files = options.files or suite()
    if options.skip_large:
        files = [file for file in files if file != LARGE]
    if options.quick:
        files = [next(group) for _, group in groupby(files, key=lambda file: file.parent)]
    if not files:
        sys.exit(f"no test under {SUITE}")
    if not (pgtap_sql() and shutil.which("pg_prove")):
        if shutil.which("apt-get"):
            sys.exit("pgTAP is missing. Run: python3 -m tests.harness.system_packages pgtap")
        print("SKIPPED: the pgTAP suite needs pgTAP and pg_prove; see tests/README.md")
        return 1 if options.files else 0
    with server_url() as server, database(server) as url:
        return prove(url, files)


if __name__ == "__main__":
    with temporary_files_in_ram():
        sys.exit(main(sys.argv[1:]))
