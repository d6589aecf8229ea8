"""Runs the PostgreSQL isolation specs, which interleave the steps of concurrent sessions.

    python -m tests.harness.isolation [--accept] [--quiet] [SPEC...]

PostgreSQL's isolationtester runs each spec in tests/sql/isolation. The output is compared with
expected/<spec>.out, which --accept overwrites.
"""

import argparse
import difflib
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.harness import tap
from tests.harness.pgtap import DEADLINE_S, INSTALL, ROOT, psql
from tests.harness.ram_disk import temporary_files_in_ram
from tests.harness.server import installed_file, server_url

SUITE = ROOT / "tests/sql/isolation"
DATABASE = "alkstore_isolation"
# Not a superuser, because setup.sql pauses calls with row security, which superusers bypass.
OWNER = "alkstore_isolation_owner"


def isolationtester() -> Path:
    """Find isolationtester. Any version of it works with any server."""
    if program := installed_file("--pkglibdir", "pgxs/src/test/isolation/isolationtester"):
        return program
    sys.exit("isolationtester was not found in any PostgreSQL installation")


def check(program: Path, url: str, spec: Path, *, accept: bool) -> list[str]:
    """Run a spec and return its error output and its differences from the expected output."""
    # Cancel a step that stays blocked after 30 seconds instead of the default six minutes.
    env = os.environ | {"PGISOLATIONTIMEOUT": "30"}
    with spec.open() as script:
        result = subprocess.run(
            [program, url], stdin=script, capture_output=True, text=True, env=env
        )
    expected = spec.parent / "expected" / f"{spec.stem}.out"
    if accept and result.returncode == 0:
        expected.write_text(result.stdout)
    expected_text = expected.read_text() if expected.exists() else ""
    difference = difflib.unified_diff(
        expected_text.splitlines(), result.stdout.splitlines(), str(expected), "output", lineterm=""
    )
    return [*result.stderr.splitlines(), *difference]


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--accept", action="store_true", help="overwrite the expected output")
    parser.add_argument("--quiet", action="store_true", help="print only failures and a summary")
    parser.add_argument("specs", nargs="*", type=Path)
    options = parser.parse_args(arguments)
    specs = options.specs or sorted(SUITE.glob("*.spec"))
    with server_url() as server:
        return check_all(server, specs, accept=options.accept, quiet=options.quiet)


@contextmanager
def database(server: str) -> Iterator[str]:
    """Create a temporary database with alkstore and setup.sql, and yield its URL."""
    url = server.rpartition("/")[0] + "/" + DATABASE
    drop = f"DROP DATABASE IF EXISTS {DATABASE} WITH (FORCE)"
    drop_role = f"DROP ROLE IF EXISTS {OWNER}"
    create = (f"CREATE ROLE {OWNER}", f"CREATE DATABASE {DATABASE} OWNER {OWNER}")
    for statement in (drop, drop_role, *create):
        psql("-c", statement, database=server)
    psql("-c", f"SET ROLE {OWNER}", "-f", INSTALL, database=url)
    psql("-f", SUITE / "setup.sql", database=url)
    # isolationtester's own timeout does not cover a spec's setup and teardown.
    psql("-c", f"ALTER DATABASE {DATABASE} SET statement_timeout = '{DEADLINE_S}s'", database=url)
    yield url
    for statement in (drop, drop_role):
        psql("-c", statement, database=server)


def check_all(server: str, specs: list[Path], *, accept: bool, quiet: bool = False) -> int:
    """Run the specs in a temporary database and return the exit status."""
    program = isolationtester()
    failed = 0
    with database(server) as url:
        for number, spec in enumerate(specs, start=1):
            differences = check(program, url, spec, accept=accept)
            failed += bool(differences)
            tap.print_result(number, spec.stem, differences, quiet=quiet)
    tap.print_summary(len(specs), failed, quiet=quiet)
    return 1 if failed or not specs else 0


if __name__ == "__main__":
    with temporary_files_in_ram():
        sys.exit(main(sys.argv[1:]))
