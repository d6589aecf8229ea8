"""Measures Worker(processes=N): how CPU-bound jobs scale, and empty jobs beside Huey's workers.

    build/venv/bin/python bench/processes.py           # about two minutes
    build/venv/bin/python bench/processes.py --quick   # only checks that the script works

It installs Huey into build/peers and starts a PostgreSQL server. Both queues run on the same
interpreter, in alternating rounds, and the median is printed. It needs two idle cores.
"""

from __future__ import annotations

import argparse
import subprocess
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from bench.harness.databases import SETTINGS, Postgres, Sqlite
from bench.peers import PEERS, installing
from tests.harness.server import Server

CPU_S = 0.05


def jobs_per_second(
    database: Postgres | Sqlite, package: str, processes: int, jobs: int, cpu_s: float
) -> float:
    database.create("processes")
    arguments = map(str, (package, database.url("processes"), processes, jobs, cpu_s))
    command = [installing.PYTHON, "-m", "bench.programs.process_workers", *arguments]
    with subprocess.Popen(command, cwd=installing.ROOT, stdout=subprocess.PIPE) as worker:
        assert worker.stdout is not None
        try:
            started, ended = float(worker.stdout.readline()), float(worker.stdout.readline())
        finally:
            worker.terminate()
    return jobs / abs(ended - started)


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--quick", action="store_true", help="run one small round")
    rounds, cpu_jobs, empty_jobs = (1, 10, 1000) if parser.parse_args().quick else (3, 80, 10_000)
    installing.make_environment()
    for peer in PEERS:
        if peer.package in ("alkstore", "huey"):
            installing.install(peer)

    cases = [
        ("alkstore", 1, cpu_jobs, CPU_S),
        ("alkstore", 2, cpu_jobs, CPU_S),
        ("alkstore", 2, empty_jobs, 0.0),
        ("huey", 2, empty_jobs, 0.0),
    ]
    with Server(durable=True, settings=SETTINGS) as server, TemporaryDirectory() as folder:
        databases = {"PostgreSQL": Postgres(server), "SQLite": Sqlite(Path(folder))}
        for name, database in databases.items():
            rates = [[jobs_per_second(database, *case) for case in cases] for _ in range(rounds)]
            one, two, empty, huey = map(median, zip(*rates, strict=True))
            print(
                f"{name}, 50 ms jobs: {one:.1f}/s on one process, {two:.1f}/s on two; "
                f"ratio {two / one:.2f} (target 1.8)\n"
                f"{name}, empty jobs on two processes: {empty:,.0f}/s, Huey {huey:,.0f}/s; "
                f"ratio {empty / huey:.2f} (target 1)"
            )
