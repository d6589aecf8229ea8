"""Statement coverage of the PostgreSQL functions by the pgTAP suite and the isolation specs.

    python -m tests.harness.coverage

Starts its own server (PG=<major> selects the version), adds a probe before every PL/pgSQL
statement, runs both suites and lists the statements that did not run. Fails below 98 %.

The profiler of plpgsql_check is not used: version 2.3.0 crashes the server when a function EXECUTEs
a string that holds only a comment, as the tests of the doctor's remedies do.
"""

import os
import subprocess
import sys
from typing import NamedTuple

import psycopg

from tests.harness import pgtap, probes, system_packages
from tests.harness.server import Server

MIN_PERCENT = 98.0

# Log one line per probe, and delay autovacuum so that it cannot change what a test sees.
SETTINGS = {
    "log_error_verbosity": "terse",
    "log_min_error_statement": "panic",
    "autovacuum_naptime": "2147483",
}

# A function in LANGUAGE sql counts as one statement. Those that the planner can inline are left
# out, because a probe would prevent the inlining.
FUNCTIONS = """
    SELECT p.proname, l.lanname, p.prosrc, pg_get_functiondef(p.oid)
    FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang
    WHERE p.pronamespace = 'alkstore'::regnamespace
      AND (l.lanname = 'plpgsql' OR l.lanname = 'sql' AND (p.prosecdef OR p.proconfig IS NOT NULL))
    ORDER BY p.proname, p.oid
"""


class Statement(NamedTuple):
    function: str
    line: int
    text: str


def instrument(url: str) -> tuple[str, list[Statement]]:
    """Return SQL that adds probes to the functions, and their statements by probe number."""
    with psycopg.connect(url) as connection:
        functions = connection.execute(FUNCTIONS).fetchall()
    script = ""
    statements: list[Statement] = []
    for name, language, body, definition in functions:
        if language == "plpgsql":
            probe, offsets = probes.PLPGSQL_PROBE, probes.statement_offsets(body)
        else:
            probe, offsets = probes.SQL_PROBE, [len(body) - len(body.lstrip())]
        numbers = {}
        for offset in offsets:
            numbers[offset] = len(statements)
            text = body[offset:].partition("\n")[0].strip()
            statements.append(Statement(name, body.count("\n", 0, offset) + 1, text))
        script += definition.replace(body, probes.insert(body, probe, numbers)) + ";\n"
    return script, statements


def measure(server: Server) -> tuple[int, list[Statement], set[int]]:
    """Run both suites. Return the exit status, all statements, and the probes that ran."""
    server.psql(probes.SETUP, database="template1")
    with pgtap.database(server.url) as url:
        script, statements = instrument(url)
    installer = server.folder / "instrumented.sql"
    installer.write_text(f"\\i '{pgtap.INSTALL}'\n{script}", encoding="utf-8")
    environment = os.environ | {pgtap.INSTALL_VARIABLE: str(installer)}
    # The lint tests read the source of the functions, and would report the probes.
    files = [str(file) for file in pgtap.suite() if file.parent.name != "lint"]
    status = 0
    for suite in (["tests.harness.pgtap", *files], ["tests.harness.isolation"]):
        status |= subprocess.call([sys.executable, "-m", *suite], cwd=pgtap.ROOT, env=environment)
    return status, statements, probes.logged(server.log())


def report(statements: list[Statement], ran: set[int]) -> int:
    """Print the coverage and the statements that did not run. Return the exit status."""
    for number, statement in enumerate(statements):
        if number not in ran:
            print(f"not run: {statement.function}, line {statement.line}: {statement.text}")
    functions = len({statement.function for statement in statements})
    percent = 100 * len(ran) / len(statements)
    print(
        f"{len(ran)} of {len(statements)} statements of {functions} functions ran: {percent:.1f} %"
    )
    if percent < MIN_PERCENT:
        print(
            f"Coverage is below {MIN_PERCENT:.0f} %: add pgTAP tests or isolation specs for these."
        )
        return 1
    return 0


def main() -> int:
    if system_packages.main(["pgtap"]):
        return 1
    if not system_packages.pgtap_sql():
        sys.exit("Measuring coverage needs pgTAP; see tests/README.md")
    with Server(settings=SETTINGS) as server:
        os.environ.update(server.environment)
        status, statements, ran = measure(server)
    return report(statements, ran) or status


if __name__ == "__main__":
    sys.exit(main())
