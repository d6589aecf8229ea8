"""Tasks per second and CPU time per task of `alkstore worker`, with and without its options.

    python -m bench command --engine postgres    # about five minutes for each engine
    python -m bench command --against 0.17.0 --only features features-50    # ratios to a release

Each worker is a real process that drains a backlog of tasks and logs to a file.
Start-up is not measured. A run of all rows on both engines rewrites its table in
docs/performance.md.
"""

import subprocess
import sys
from contextlib import suppress
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryFile
from typing import NamedTuple

from bench.comparison import installation
from bench.harness import options, report
from bench.harness.databases import Database, process_cpu_s, stat, temporary_databases
from bench.harness.rounds import Figures, interleave, ratio
from bench.peers import ALKSTORE, ALKSTORE_DJANGO
from tests.harness import releases

COMMAND = "alkstore worker bench.programs.command_app:app"
DJANGO = "bench.programs.command_django alkstore_worker"


class Case(NamedTuple):
    title: str
    command: str  # what follows `python -m`
    tasks: int
    tenants: int = 0
    task: str = "job"
    shared_limit: int = 10  # for all tenants together; each may run two jobs at once
    release: str | None = None  # its package and schema replace those of the checkout


class Result(NamedTuple):
    rate: float
    worker_us: float
    server_us: float


CASES = {
    "default": Case("`alkstore worker`, default options", COMMAND, 15_000),
    "quiet": Case("`--log-level warning`", f"{COMMAND} --log-level warning", 15_000),
    "threads": Case("`--concurrency 10`", f"{COMMAND} --concurrency 10", 7000),
    "processes": Case("`--processes 1`", f"{COMMAND} --processes 1", 1500),
    "failing": Case("10% of the tasks raise an exception", COMMAND, 7000, task="fail"),
    "5ms": Case("Tasks that wait for 5 ms", COMMAND, 400, task="wait"),
    "tenants": Case("100 tenants, limits and history", COMMAND, 600, tenants=100),
    "features": Case("The same with a result", COMMAND, 1000, tenants=100, task="result"),
    "features-50": Case(
        "The same with 50 handlers", f"{COMMAND} --concurrency 50", 3000, 100, "result", 50
    ),
    "django": Case("`manage.py alkstore_worker`", DJANGO, 1500, task="__main__.job"),
}


def environment_of(release: str | None) -> dict[str, str]:
    package = {"PYTHONPATH": str(releases.unpacked(release))} if release else {}
    return installation.environment() | package


def install(database: Database, release: str | None) -> None:
    """Create a template database, named after the release."""
    database.create(name := release or "installed")
    code = f"import alkstore; alkstore.install({database.url(name)!r})"
    subprocess.run([installation.PYTHON, "-c", code], env=environment_of(release), check=True)


def fill(database: Database, case: Case, jobs: int, environment: dict[str, str]) -> None:
    database.create("command", template=case.release or "installed")
    program = ["bench.programs.command_fill", case.task, str(jobs), str(case.tenants)]
    command = [installation.PYTHON, "-m", *program]
    subprocess.run(command, cwd=report.ROOT, env=environment, check=True)
    database.vacuum("command")


def worker_cpu_s(pid: int) -> float:
    """Return the CPU time of a worker and its child processes."""
    total = process_cpu_s(Path(f"/proc/{pid}"))
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if stat(process)[0] == pid:
                total += process_cpu_s(process)
    return total


def measure(database: Database, scale: float, case: Case) -> Result:
    tasks = max(10, int(case.tasks * scale))
    margin = tasks // 10  # warms the worker up, and keeps it busy during the last reading
    environment = environment_of(case.release) | {
        "BENCH_URL": database.url("command"),
        "BENCH_MARKS": f"{margin} {margin + tasks}",
        "BENCH_SHARED_LIMIT": str(case.shared_limit) if case.tenants else "",
    }
    fill(database, case, tasks + 2 * margin, environment)
    command = [installation.PYTHON, "-m", *case.command.split()]
    with (
        TemporaryFile("w+") as log,
        subprocess.Popen(
            command, cwd=report.ROOT, env=environment, stdout=subprocess.PIPE, stderr=log
        ) as worker,
    ):
        assert worker.stdout is not None
        readings = (
            (float(line.split()[1]), worker_cpu_s(worker.pid), database.cpu_s())
            for line in worker.stdout
            if line.startswith(b"mark ")
        )
        try:
            first, last = next(readings), next(readings)
        except StopIteration:
            log.seek(0)
            sys.exit(f"{case.command} exited early:\n{log.read()[-2000:]}")
        finally:
            worker.terminate()
    wall_s, worker_s, server_s = (end - start for start, end in zip(first, last, strict=True))
    return Result(tasks / wall_s, worker_s / tasks * 1e6, server_s / tasks * 1e6)


def cells(results: list[Result]) -> list[str]:
    cpu_us = median(each.worker_us + each.server_us for each in results)
    return [str(Figures([each.rate for each in results])), report.short(cpu_us)]


def against(release: str, database: Database, names: list[str], scale: float, rounds: int) -> str:
    """Return a table that compares these rows with the same rows in a release."""
    install(database, release)
    rows = []
    for name in names:
        pair = [CASES[name], CASES[name]._replace(release=release)]
        results = interleave(pair, partial(measure, database, scale), rounds).values()
        new, old = (
            zip(*[(*each, each.worker_us + each.server_us) for each in version], strict=True)
            for version in results
        )
        cells = [
            f"{median(a):.0f} / {median(b):.0f}: {ratio(a, b)}" if all(b) else "-"
            for a, b in zip(new, old, strict=True)
        ]
        rows.append([name, *cells])
    columns = ["tasks/s", "worker CPU, µs", "server CPU, µs", "both, µs"]
    return report.table([f"{database.title}, to {release}", *columns], rows)


def publish(header: list[str], rows: dict[Case, list[str]], rounds: int, *, to_page: bool) -> None:
    caption = f"Medians and ranges of {rounds} rounds; {report.conditions(installation.PYTHON)}."
    print(text := f"{report.table(header, rows.values())}\n\n{caption}")
    report.publish(
        "command", text, to_page=to_page and len(rows) == len(CASES), page=report.SUMMARY
    )


def main() -> None:
    parser = options.parser(__doc__, rounds=7, engine=True, python=True)
    parser.add_argument("--only", nargs="+", choices=CASES, help="only these rows")
    parser.add_argument(
        "--scale", type=options.positive(float), default=1, help="multiplies the backlog (1)"
    )
    parser.add_argument("--against", choices=releases.all_releases(), help="compare with a release")
    args = parser.parse_args()
    names = args.only or list(CASES)
    header, rows = [""], {CASES[name]: [CASES[name].title] for name in names}
    installation.create_environment(args.python)
    for peer in (ALKSTORE, ALKSTORE_DJANGO):
        installation.install(peer)
    with temporary_databases(args.engine, installation.PYTHON) as databases:
        for database in databases:
            install(database, None)
            if args.against:
                print(against(args.against, database, names, args.scale, args.rounds), end="\n\n")
                continue
            results = interleave(list(rows), partial(measure, database, args.scale), args.rounds)
            header += [f"{database.title}, tasks/s", "CPU time, µs"]
            for case, row in rows.items():
                row += cells(results[case])
    if not args.against:
        publish(header, rows, args.rounds, to_page=not args.engine and args.scale == 1)
