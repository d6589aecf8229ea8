"""What does a call cost on each road past one machine? As ratios to a plain server, in one run.

    python bench/scaling.py [--rounds 7] [--citus URL]

One client, which waits for each call, on servers of its own with fsync: through a front of
PL/Proxy over two, and straight on one of the two. With --citus also on that coordinator, where
alkstore is installed and citus.sql has run. Each road has its turn in each round. It prints the
tables of docs/operations/scaling.md.
"""

from __future__ import annotations

import argparse
import json
import sys
import time
from collections import Counter, defaultdict
from statistics import median

import psycopg

import alkstore
from bench.comparison.figures import short
from bench.harness.databases import Postgres
from tests.harness import front, system_packages
from tests.harness.server import Server

PAYLOAD = {"to": "somebody@example.org"}
CALLS = {1: 500, 100: 100}  # of each kind in a round, by the number of jobs in a call
PLAIN, FRONT = "plain server", "front"


def lives(connection: psycopg.Connection, queue: str, n: int) -> dict[str, float]:
    """Enqueue, claim and ack jobs, n in a call; the seconds that each call takes."""
    batch = "_batch" if n > 1 else ""
    payload = json.dumps([PAYLOAD] * n if batch else PAYLOAD)
    took: dict[str, float] = defaultdict(float)

    def call(name: str, sql: str, *values: object) -> list[tuple[int, ...]]:
        began_at = time.perf_counter()
        rows = connection.execute(sql, (queue, *values)).fetchall()
        took[f"{name} {n}"] += (time.perf_counter() - began_at) / CALLS[n]
        return rows

    for _ in range(CALLS[n]):
        call("enqueue", f"SELECT alkstore.enqueue{batch}(%s, %s::text)", payload)
        jobs = call("claim", "SELECT job_id, attempt FROM alkstore.claim(%s, 'w', %s)", n)
        claims = map(list, zip(*jobs, strict=True)) if batch else jobs[0]
        assert call("ack", f"SELECT alkstore.ack{batch}(%s, %s, %s)", *claims) == [(n,)]
    return took


def used(servers: list[Server]) -> Counter[str]:
    """Processor time and WAL so far. The first server is the front, the others its shards."""
    ahead, *behind = (1e6 * Postgres(server).cpu_s() for server in servers)
    wal = sum(int(server.psql("SELECT pg_current_wal_lsn() - '0/0'")) for server in servers[1:])
    return Counter({"shard, µs": sum(behind), "router, µs": ahead, "WAL, bytes": wal})


def measure(roads: dict[str, str], servers: list[Server], rounds: int) -> None:
    seconds: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    spent: dict[tuple[str, int], Counter[str]] = defaultdict(Counter)
    for number in range(rounds):
        for road, url in roads.items():
            with psycopg.connect(url, autocommit=True) as connection:
                for n in CALLS:
                    before = used(servers)
                    for call, took in lives(connection, f"bench {number}", n).items():
                        seconds[call][road].append(took)
                    spent[road, n] += used(servers) - before
    print(f"| Call and number of jobs | {' | '.join(roads)} |\n|---|{'--:|' * len(roads)}")
    for call, by_road in seconds.items():
        plain = by_road.pop(PLAIN)
        cells = [f"{short(1e3 * median(plain))} ms"]
        for times in by_road.values():
            ratios = [a / b for a, b in zip(times, plain, strict=True)]
            cells.append(f"{median(ratios):.1f} times ({min(ratios):.1f} to {max(ratios):.1f})")
        print(f"| {call} | {' | '.join(cells)} |")
    kinds = list(used(servers))
    print(f"\n| Jobs per call | {' | '.join(kinds)} |\n|---|--:|--:|--:|")
    for n, calls in CALLS.items():
        cells = [short(spent[FRONT, n][kind] / (rounds * calls * n)) for kind in kinds]
        print(f"| {n} | {' | '.join(cells)} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--citus", metavar="URL")
    options = parser.parse_args()
    if system_packages.main(["plproxy"]):
        sys.exit(1)
    with Server(durable=True) as ahead, Server(durable=True) as one, Server(durable=True) as other:
        for shard in (one, other):
            alkstore.install(shard.url)
        front.make(ahead.url, [one.url, other.url])
        roads = {PLAIN: one.url, FRONT: ahead.url}
        if options.citus:
            roads["Citus"] = options.citus
        print(f"PostgreSQL {one.major}, medians of {options.rounds} rounds\n")
        measure(roads, [ahead, one, other], options.rounds)
