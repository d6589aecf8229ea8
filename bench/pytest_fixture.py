"""Time of twenty tests with the pytest fixture, as a ratio to installing alkstore for each test.

    python -m bench pytest-fixture    # about a minute

Each test enqueues and runs one job. The time is that of the whole pytest process.
"""

import os
import subprocess
import sys
import time
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.harness import options, report
from bench.harness.databases import Database, Postgres, temporary_databases
from bench.harness.rounds import Figures, interleave, ratio

FIXTURES = ("alkstore_url", "newly_installed")
ONLY_THIS_PLUGIN = ("--disable-plugin-autoload", "-p", "alkstore.pytest_plugin")
TESTS = """
import os
import pytest
import alkstore
from alkstore.testing import drain

@pytest.fixture
def newly_installed(tmp_path):
    if not (server := os.environ.get("ALKSTORE_TEST_URL")):
        alkstore.install(tmp_path / "jobs.db")
        yield tmp_path / "jobs.db"
        return
    import psycopg
    with psycopg.connect(server, autocommit=True) as connection:
        connection.execute("CREATE DATABASE baseline")
        alkstore.install(url := server.replace("/admin", "/baseline"))
        yield url
        connection.execute("DROP DATABASE baseline WITH (FORCE)")

@pytest.mark.parametrize("n", range({tests}))
def test_a_job_runs({fixture}, n):
    ran = []
    with alkstore.open({fixture}) as store:
        store.queue("q").enqueue(n)
        drain(store, {{"q": ran.append}})
    assert [job.payload for job in ran] == [n]
"""


def seconds(database: Database, tests: int, fixture: str) -> float:
    environment = {name: value for name, value in os.environ.items() if name != "ALKSTORE_TEST_URL"}
    if isinstance(database, Postgres):
        database.create("admin")
        environment["ALKSTORE_TEST_URL"] = database.url("admin")
    with TemporaryDirectory() as folder:
        Path(folder, "test_jobs.py").write_text(TESTS.format(tests=tests, fixture=fixture))
        started = time.perf_counter()
        command = [sys.executable, "-m", "pytest", *ONLY_THIS_PLUGIN]
        done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True)
    if done.returncode:
        sys.exit(f"The tests with {fixture} failed:\n{(done.stdout + done.stderr)[-2000:]}")
    return time.perf_counter() - started


def main() -> None:
    parser = options.parser(__doc__, rounds=2, engine=True)
    parser.add_argument("--tests", type=options.positive(int), default=20)
    args = parser.parse_args()
    rows = []
    with temporary_databases(args.engine) as databases:
        for database in databases:
            times = interleave(FIXTURES, partial(seconds, database, args.tests), args.rounds)
            rows.append([database.title, *map(Figures, times.values()), ratio(*times.values())])
    header = [f"Seconds for {args.tests} tests", "`alkstore_url`", "installing each time", "ratio"]
    print(report.table(header, rows))
    print(f"\nMedians and ranges of {args.rounds} rounds; {report.conditions()}.")
