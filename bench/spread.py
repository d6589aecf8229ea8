"""Placement of spread tenants, and a shard's work for each job with 1, 2 and 4 shards.

    python -m bench spread

It enqueues, claims and acks jobs of 1,000 tenants through a router, one in each call, and lists the
tenants once for each pass. The figures are counts from pg_stat_statements on the shards.
"""

import sys

import psycopg

import alkstore
from bench.harness import options, report
from tests.harness import front, system_packages
from tests.harness.server import Server

TENANTS = 1000
SETTINGS = {"shared_preload_libraries": "pg_stat_statements", "autovacuum": "off"}
NAMES = f"generate_series(1, {TENANTS}) t, concat('emails/tenant=', t) q"
RUN_JOBS = """
    SELECT count(*) FROM alkstore.active_tenants('emails') q, alkstore.claim(q, 'w') c
    WHERE alkstore.ack(q, c.job_id, c.attempt)"""
PLACEMENT = f"SELECT count(*) FROM {NAMES} GROUP BY alkstore_front.queue_shard(q) ORDER BY 1"
WORK = """
    SELECT sum(calls), sum(shared_blks_hit + shared_blks_read), sum(wal_bytes)
    FROM pg_stat_statements JOIN pg_database d ON d.oid = dbid WHERE datname LIKE 'shard%'"""


def create_database(server: Server, name: str) -> str:
    server.psql(f"CREATE DATABASE {name}")
    return f"{server.url.rpartition('/')[0]}/{name}"


def measure(server: Server, n: int, rounds: int) -> list[object]:
    """Return the table's row for `n` shards."""
    router = create_database(server, f"router_{n}")
    shards = [create_database(server, f"shard_{n}_{i}") for i in range(n)]
    for shard in shards:
        alkstore.install(shard)
    front.make(router, shards)
    with psycopg.connect(router, autocommit=True) as connection:
        connection.execute("SELECT alkstore_front.spread_tenants('emails')")
        for number in range(rounds + 1):
            connection.execute(f"SELECT alkstore.enqueue(q, '1') FROM {NAMES}")
            assert connection.execute(RUN_JOBS).fetchall() == [(TENANTS,)]
            if number == 0:  # the first pass fills the sessions' caches
                server.psql("SELECT pg_stat_statements_reset()")
    [work] = front.rows(server.url, WORK)
    placement = ", ".join(str(tenants) for (tenants,) in front.rows(router, PLACEMENT))
    return [n, placement, *(report.short(float(total) / (rounds * TENANTS)) for total in work)]


def main() -> None:
    args = options.parser(__doc__, rounds=2).parse_args()
    if system_packages.main(["plproxy"]):
        sys.exit(1)
    with Server(settings=SETTINGS) as server:
        server.psql("CREATE EXTENSION pg_stat_statements")
        rows = [measure(server, n, args.rounds) for n in (1, 2, 4)]
    columns = [
        "Shards",
        "Tenants per shard",
        "Calls per job",
        "Buffers per job",
        "WAL bytes per job",
    ]
    print(report.table(columns, rows))
