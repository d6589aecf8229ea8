"""An enqueue and a worker that are 5 ms from PostgreSQL, as shares of what the delay allows.

    python -m bench network    # about a minute
    python -m bench network --against 0.12.0 --only queues    # ratios to a release

A complete run rewrites the table in bench/README.md.
"""

import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from statistics import median

import psycopg

import alkstore
from bench.command import environment_of, install
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from bench.harness.latency import distant
from bench.harness.rounds import interleave, ratio
from tests.harness import releases

CASES = {
    "plain": "plain jobs",
    "once": "`max_attempts=1`",
    "keys": "500 serial keys",
    "queues": "500 queues, each limited to 3 at once",
}


def median_s(call: Callable[[], object]) -> float:
    times = []
    for _ in range(50):
        started = time.perf_counter()
        call()
        times.append(time.perf_counter() - started)
    return median(times)


def round_trips(url: str, rounds: int) -> str:
    """Compare an enqueue with a plain INSERT, which also waits for its commit."""
    with psycopg.connect(url, autocommit=True) as connection, alkstore.open(url) as store:
        connection.execute("CREATE TABLE plain (number int)")
        insert = partial(connection.execute, "INSERT INTO plain VALUES (1)")
        enqueue = partial(store.queue("single").enqueue, 1)
        times = interleave([enqueue, insert], median_s, rounds)
    return ratio(times[enqueue], times[insert])


def busy_share(database: Database, url: str, case: str, release: str | None = None) -> float:
    database.create("network", template=release or "installed")
    program = [sys.executable, "-m", "bench.programs.network_worker"]
    command = [*program, case, database.url("network"), url]
    return float(subprocess.check_output(command, cwd=report.ROOT, env=environment_of(release)))


def against(release: str, database: Database, url: str, cases: list[str], rounds: int) -> str:
    install(database, release)
    rows = []
    for case in cases:
        measure = partial(busy_share, database, url, case)
        new, old = interleave([None, release], measure, rounds).values()
        rows.append([CASES[case], ratio(new), ratio(old), ratio(new, old)])
    return report.table(["Share of handlers busy", "now", release, "ratio"], rows)


def main() -> None:
    parser = options.parser(__doc__, rounds=3)
    parser.add_argument("--only", nargs="+", choices=CASES, help="only these kinds of jobs")
    parser.add_argument("--against", choices=releases.all_releases(), help="compare with a release")
    args = parser.parse_args()
    cases = args.only or list(CASES)
    with temporary_databases("postgres") as (database,), distant(database.url("network")) as url:
        install(database, None)
        if args.against:
            print(against(args.against, database, url, cases, args.rounds))
            return
        shares = interleave(cases, partial(busy_share, database, url), args.rounds)
        rows = [["Time of an enqueue without `tx`, to one `INSERT`", round_trips(url, args.rounds)]]
        for case, values in shares.items():
            rows.append([f"Share of handlers busy: {CASES[case]}", ratio(values)])
        table = report.table(["", database.title], rows)
    print(text := f"{report.conditions()}. Medians of {args.rounds} rounds.\n\n{table}")
    report.publish("network", text, to_page=not args.only)
