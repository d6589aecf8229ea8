"""Jobs per second with several clients that claim and ack at once, as a multiple of pgmq's.

    python bench/concurrent_claims.py                  # 2, 8 and 32 clients; PG=18 for that version
    python bench/concurrent_claims.py --clients 8 --release 0.4.1

Each round drains most of a fresh backlog with pgbench, and the contestants take turns. Commits do
not wait for the disk. In "held snapshot" rounds, an open transaction keeps all dead rows alive.
"""

from __future__ import annotations

import argparse
import re
import subprocess
from contextlib import ExitStack
from statistics import median
from typing import NamedTuple

import psycopg

from bench.harness.databases import SETTINGS
from bench.instructions import install
from tests.harness import releases
from tests.harness.server import Server


class Contestant(NamedTuple):
    table: str
    enqueue_1000: str
    scripts: dict[int, str]  # for pgbench, by the number of jobs in a claim


PAYLOADS = "SELECT jsonb_build_object('to', n) FROM generate_series(1, 1000) n"
ALKSTORE = Contestant(
    "alkstore._job",
    f"alkstore.enqueue_batch('q', to_json(ARRAY({PAYLOADS})))",
    {
        1: """
            SELECT job_id, attempt FROM alkstore.claim('q', 'w') \\gset
            SELECT alkstore.ack('q', :job_id, :attempt);""",
        100: """
            SELECT array_agg(job_id)::text AS ids, array_agg(attempt)::text AS attempts
            FROM alkstore.claim('q', 'w', 100) \\gset
            SELECT alkstore.ack_batch('q', :ids, :attempts);""",
    },
)
PGMQ = Contestant(
    "pgmq.q_q",
    f"pgmq.send_batch('q', ARRAY({PAYLOADS}))",
    {
        1: """
            SELECT msg_id FROM pgmq.read('q', 300, 1) \\gset
            SELECT pgmq.delete('q', :msg_id::bigint);""",
        100: """
            SELECT array_agg(msg_id)::text AS ids FROM pgmq.read('q', 300, 100) \\gset
            SELECT count(*) FROM pgmq.delete('q', :ids::bigint[]);""",
    },
)
CLAIMS = {1: 8000, 100: 1600}  # in one round, by the number of jobs in each


def jobs_per_s(server: Server, database: str, n: int, clients: int, held: bool) -> float:
    contestant = PGMQ if database == "pgmq" else ALKSTORE
    url = server.database_url(database)
    with ExitStack() as stack:
        connection = stack.enter_context(psycopg.connect(url, autocommit=True))
        connection.execute(f"TRUNCATE {contestant.table}")
        for _ in range(CLAIMS[n] * n * 5 // 4000):
            connection.execute(f"SELECT count(*) FROM {contestant.enqueue_1000}")
        connection.execute(f"VACUUM ANALYZE {contestant.table}")
        if held:
            connection.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        options = ["-n", "-Mprepared", f"-c{clients}", "-j2", f"-t{CLAIMS[n] // clients}", "-f-"]
        report = subprocess.check_output(
            [server.bin_dir / "pgbench", *options, url], input=contestant.scripts[n], text=True
        )
    return n * float(re.findall(r"^tps = ([\d.]+)", report, re.MULTILINE)[0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--clients", type=int, nargs="+", default=[2, 8, 32])
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--held", action="store_true", help="under a held snapshot")
    parser.add_argument("--release", choices=releases.releases(), help="measure that one too")
    options = parser.parse_args()
    settings = SETTINGS | {"autovacuum": "off", "synchronous_commit": "off"}
    with Server(settings=settings) as server:
        install(server)
        databases = ["pgmq", "alkstore"]
        if options.release:
            databases.append("release")
            server.psql("CREATE DATABASE release")
            server.psql(releases.installer(options.release, "postgres"), database="release")
        print(f"PostgreSQL {server.major}, median of {options.rounds} rounds (lowest to highest)")
        for clients in options.clients:
            for n in CLAIMS:
                rates: dict[str, list[float]] = {database: [] for database in databases}
                for number in range(options.rounds):
                    for database in databases[:: 1 if number % 2 else -1]:
                        rates[database].append(
                            jobs_per_s(server, database, n, clients, options.held)
                        )
                line = f"{clients:2} clients, claim {n:3}: pgmq {median(rates['pgmq']):7,.0f}/s"
                for database in databases[1:]:
                    ratios = [a / b for a, b in zip(rates[database], rates["pgmq"], strict=True)]
                    spread = f"{min(ratios):.2f} to {max(ratios):.2f}"
                    line += f"  {database} {median(ratios):.2f} ({spread})"
                print(line, flush=True)
