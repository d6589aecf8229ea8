"""Cost of a call through a PL/Proxy router or Citus, as a ratio to a single server.

    python -m bench scaling [--citus URL]

One client waits for each call, on servers with fsync: through a router with two shards, and
directly on one of the shards. `--citus` adds a coordinator on which alkstore and citus.sql are
installed.
"""

import json
import sys
import time
from collections import Counter, defaultdict
from itertools import count
from statistics import median

import psycopg

import alkstore
from bench.harness import options, report
from bench.harness.databases import Postgres
from bench.harness.rounds import interleave, ratio
from tests.harness import front, system_packages
from tests.harness.server import Server

PAYLOAD = {"to": "somebody@example.org"}
CALLS = {1: 500, 100: 100}  # of each kind in a round, by the number of jobs in a call
PLAIN, ROUTER = "plain server", "router"


def time_calls(connection: psycopg.Connection, queue: str, n: int) -> dict[str, float]:
    """Enqueue, claim and ack jobs, n in a call. Return the average seconds of each call."""
    batch = "_batch" if n > 1 else ""
    payload = json.dumps([PAYLOAD] * n if batch else PAYLOAD)
    seconds: dict[str, float] = defaultdict(float)

    def call(name: str, sql: str, *values: object) -> list[tuple[int, ...]]:
        started_at = time.perf_counter()
        rows = connection.execute(sql, (queue, *values)).fetchall()
        seconds[f"{name} {n}"] += (time.perf_counter() - started_at) / CALLS[n]
        return rows

    for _ in range(CALLS[n]):
        call("enqueue", f"SELECT alkstore.enqueue{batch}(%s, %s::text)", payload)
        jobs = call("claim", "SELECT job_id, attempt FROM alkstore.claim(%s, 'w', %s)", n)
        claims = map(list, zip(*jobs, strict=True)) if batch else jobs[0]
        assert call("ack", f"SELECT alkstore.ack{batch}(%s, %s, %s)", *claims) == [(n,)]
    return seconds


def resources_used(router: Server, shards: list[Server]) -> Counter[str]:
    """Return the CPU time and WAL so far."""
    router_us, *shard_us = (1e6 * Postgres(server).cpu_s() for server in (router, *shards))
    wal = sum(int(shard.psql("SELECT pg_current_wal_lsn() - '0/0'")) for shard in shards)
    return Counter({"shard, µs": sum(shard_us), "router, µs": router_us, "WAL, bytes": wal})


def compare(urls: dict[str, str], router: Server, shards: list[Server], rounds: int) -> None:
    used: dict[tuple[str, int], Counter[str]] = defaultdict(Counter)
    numbers = count()

    def measure(setup: str) -> dict[str, float]:
        queue, seconds = f"bench {next(numbers) // len(urls)}", {}
        with psycopg.connect(urls[setup], autocommit=True) as connection:
            for n in CALLS:
                before = resources_used(router, shards)
                seconds |= time_calls(connection, queue, n)
                used[setup, n] += resources_used(router, shards) - before
        return seconds

    results = interleave(urls, measure, rounds)
    rows = []
    for call in results[PLAIN][0]:
        plain, *others = ([each[call] for each in results[setup]] for setup in urls)
        milliseconds = f"{report.short(1e3 * median(plain))} ms"
        rows.append([call, milliseconds, *(ratio(times, plain) for times in others)])
    print(report.table(["Call and number of jobs", *urls], rows))
    resources = list(resources_used(router, shards))
    rows = [
        [n, *(report.short(used[ROUTER, n][name] / (rounds * calls * n)) for name in resources)]
        for n, calls in CALLS.items()
    ]
    print("\n" + report.table(["Jobs per call", *resources], rows))


def main() -> None:
    parser = options.parser(__doc__, rounds=7)
    parser.add_argument("--citus", metavar="URL")
    args = parser.parse_args()
    if system_packages.main(["plproxy"]):
        sys.exit(1)
    with Server(durable=True) as router, Server(durable=True) as one, Server(durable=True) as other:
        for shard in (one, other):
            alkstore.install(shard.url)
        front.make(router.url, [one.url, other.url])
        urls = {PLAIN: one.url, ROUTER: router.url}
        if args.citus:
            urls["Citus"] = args.citus
        print(f"PostgreSQL {one.major}, medians of {args.rounds} rounds\n")
        compare(urls, router, [one, other], args.rounds)
