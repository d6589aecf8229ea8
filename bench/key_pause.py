"""The pause between two jobs of one serial key on PostgreSQL, in network round trips.

python -m bench key-pause        # about 20 seconds
"""

import time
from argparse import ArgumentParser
from itertools import pairwise
from statistics import median

import alkstore
from bench.harness import latency, report
from bench.harness.databases import temporary_databases

ROUND_TRIP_S = 0.1  # long enough that the commit and the CPU time matter little
JOB_MS = (0, 20, 150, 400)
JOBS = 12


def pause_s(url: str, job_s: float) -> float:
    spans: list[tuple[float, float]] = []
    stop = alkstore.StopToken()

    def handle(job: alkstore.JobHandle) -> None:
        started_at = time.monotonic()
        time.sleep(job_s)
        spans.append((started_at, time.monotonic()))
        if len(spans) == JOBS:
            stop.set()

    with alkstore.open(url) as store:
        store.queue("q").enqueue_batch(range(JOBS), serial_key="k")
        alkstore.Worker(store, {"q": handle}, concurrency=10, stop=stop).run()
    return median(start - end for (_, end), (start, _) in pairwise(spans))


def main() -> None:
    ArgumentParser(description=__doc__).parse_args()
    with temporary_databases("postgres") as (database,):
        database.create("keys")
        alkstore.install(database.url("keys"))
        with latency.distant(database.url("keys"), ROUND_TRIP_S) as url:
            rows = [[f"{ms} ms", f"{pause_s(url, ms / 1000) / ROUND_TRIP_S:.2f}"] for ms in JOB_MS]
    print(report.table(["Job", f"median pause, in round trips of {ROUND_TRIP_S:g} s"], rows))
