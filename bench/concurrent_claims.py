"""Throughput of several SQL clients that claim and ack at once, as a ratio to pgmq's.

    python -m bench concurrent-claims    # 2, 8 and 32 clients; PG=18 selects a version
    python -m bench concurrent-claims --clients 8 --release 0.4.1
    python -m bench concurrent-claims --clients 32 --claim 1 --rounds 5

Each round drains most of a new backlog with pgbench, and the contestants take turns. Commits do
not wait for the disk. With `--held`, an open transaction keeps all dead rows from being removed.
"""

from contextlib import ExitStack
from functools import partial
from itertools import product
from statistics import median
from typing import NamedTuple

import psycopg

from bench.harness import options, pgbench, report
from bench.harness.databases import SETTINGS
from bench.harness.rounds import interleave, ratio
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
        size = f"--client={clients}", f"--transactions={CLAIMS[n] // clients}"
        script = contestant.scripts[n]
        return n * pgbench.transactions_per_s(server, script, *size, database=database)


def main() -> None:
    parser = options.parser(__doc__, rounds=9)
    parser.add_argument("--clients", type=options.positive(int), nargs="+", default=[2, 8, 32])
    parser.add_argument(
        "--claim", type=int, choices=CLAIMS, nargs="+", default=list(CLAIMS), help="jobs per claim"
    )
    parser.add_argument("--held", action="store_true", help="under a held snapshot")
    parser.add_argument(
        "--release", choices=releases.all_releases(), help="also measure this release"
    )
    args = parser.parse_args()
    settings = SETTINGS | {"autovacuum": "off", "synchronous_commit": "off"}
    with Server(settings=settings) as server:
        install(server)
        databases = ["pgmq", "alkstore"]
        if args.release:
            databases.append("release")
            server.psql("CREATE DATABASE release")
            server.psql(releases.installer(args.release, "postgres"), database="release")
        rows = []
        for clients, n in product(args.clients, args.claim):
            measure = partial(jobs_per_s, server, n=n, clients=clients, held=args.held)
            pgmq, *others = interleave(databases, measure, args.rounds).values()
            case = f"{clients} clients, claim {n}"
            rows.append([case, report.short(median(pgmq)), *(ratio(own, pgmq) for own in others)])
    print(f"PostgreSQL {server.major}, medians of {args.rounds} rounds\n")
    print(report.table(["", "pgmq, jobs/s", *databases[1:]], rows))
