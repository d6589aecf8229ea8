"""How Worker(processes=N) scales with CPU-bound jobs, and empty jobs compared with Huey.

    python -m bench processes    # about two minutes

It installs Huey into build/peers. Both queues run on the same interpreter. It needs two idle cores.
"""

import subprocess
from functools import partial

from bench.comparison import installation
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from bench.harness.rounds import interleave, ratio
from bench.peers import ALKSTORE, HUEY

CPU_S = 0.05


def jobs_per_second(database: Database, case: tuple[str, int, int, float]) -> float:
    package, processes, jobs, cpu_s = case
    database.create("processes")
    arguments = map(str, (package, database.url("processes"), processes, jobs, cpu_s))
    command = [installation.PYTHON, "-m", "bench.programs.process_workers", *arguments]
    with subprocess.Popen(
        command, cwd=report.ROOT, env=installation.environment(), stdout=subprocess.PIPE
    ) as worker:
        assert worker.stdout is not None
        try:
            started, ended = float(worker.stdout.readline()), float(worker.stdout.readline())
        finally:
            worker.terminate()
    return jobs / abs(ended - started)


def main() -> None:
    parser = options.parser(__doc__, rounds=3, engine=True, python=True)
    parser.add_argument("--quick", action="store_true", help="one short round, as a smoke test")
    args = parser.parse_args()
    rounds, cpu_jobs, empty_jobs = (1, 10, 1000) if args.quick else (args.rounds, 80, 10_000)
    installation.create_environment(args.python)
    for peer in (ALKSTORE, HUEY):
        installation.install(peer)
    cases = [
        ("alkstore", 1, cpu_jobs, CPU_S),
        ("alkstore", 2, cpu_jobs, CPU_S),
        ("alkstore", 2, empty_jobs, 0.0),
        ("huey", 2, empty_jobs, 0.0),
    ]
    rows = []
    with temporary_databases(args.engine, installation.PYTHON) as databases:
        for database in databases:
            rates = interleave(cases, partial(jobs_per_second, database), rounds)
            one, two, empty, huey = rates.values()
            rows.append([database.title, ratio(two, one), ratio(empty, huey)])
    print(report.table(["", "CPU-bound jobs, two processes to one", "empty jobs, to Huey"], rows))
    print(f"\n{report.conditions(installation.PYTHON)}.")
