"""Worker throughput with many queues, retries, serial keys and coroutines, and idle CPU use.

    python -m bench workloads                                        # under three minutes
    python -m bench workloads --engine sqlite --rounds 2 queues retries
    python -m bench workloads --against 0.8.1                        # ratios to that release

Each rate is divided by the rate of plain jobs in the same round. A run of the default workloads
on both engines rewrites the table in bench/README.md.
"""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from statistics import median
from typing import NamedTuple

from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from bench.harness.rounds import interleave, ratio
from tests.harness import releases

CHECKOUT = "checkout"
WORKLOADS = {
    "plain": "Plain jobs",
    "queues": "20 queues",
    "retries": "10% of jobs retried",
    "serial": "1,000 serial keys",
    "prefetched": "1,000 serial keys, with `prefetch_keys`",
    "coroutines": "Coroutine handlers",
}
COMPARED = ("queues", "retries")  # `python -m bench compare` publishes these
JOBS = {"serial": 12_000, "prefetched": 24_000, "idle": 0}
DEFAULT_JOBS = 60_000
IDLE_S = 20  # a multiple of the polling and check-in intervals


class Case(NamedTuple):
    database: Database
    version: str
    workload: str

    @property
    def name(self) -> str:
        return f"{self.version}_{self.workload}"

    def run(self, action: str, name: str, scale: float, seconds: float = 0) -> str:
        package = report.ROOT / "python" if self.version == CHECKOUT else None
        jobs = int(JOBS.get(self.workload, DEFAULT_JOBS) * scale)
        arguments = (action, self.database.url(name), self.workload, str(jobs), str(seconds))
        return subprocess.check_output(
            [sys.executable, "-m", "bench.programs.workload", *arguments],
            cwd=report.ROOT,
            env=os.environ | {"PYTHONPATH": str(package or releases.unpacked(self.version))},
            text=True,
        )

    def prepare(self, scale: float) -> None:
        self.database.create(self.name)
        self.run("fill", self.name, scale)
        self.database.vacuum(self.name)


def measure_rates(cases: list[Case], rounds: int, scale: float) -> dict[Case, list[float]]:
    def measure(case: Case) -> float:
        case.database.create("current", template=case.name)
        rate = float(case.run("work", "current", scale, seconds=scale))
        report.progress(f"{case.database.title}, {case.version}, {case.workload}: {rate:,.0f}/s")
        return rate

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(lambda case: case.prepare(scale), cases))
    return interleave(cases, measure, rounds)


def against(
    release: str, databases: list[Database], workloads: list[str], rounds: int, scale: float
) -> str:
    """Compare each workload with the same workload in a release."""
    names = [name for name in WORKLOADS if name in workloads]
    if "prefetched" in names and [*map(int, release.split("."))] < [0, 16]:
        report.progress(f"Skipping the workload 'prefetched': {release} has no prefetch_keys.")
        names.remove("prefetched")
    cases = [Case(d, v, name) for d in databases for name in names for v in (CHECKOUT, release)]
    rates = measure_rates(cases, rounds, scale)
    rows = [
        [WORKLOADS[name]]
        + [ratio(*(rates[Case(d, v, name)] for v in (CHECKOUT, release))) for d in databases]
        for name in names
    ]
    return report.table([f"Ratio to {release}", *(each.title for each in databases)], rows)


def throughput(databases: list[Database], workloads: list[str], rounds: int, scale: float) -> str:
    names = [name for name in WORKLOADS if name == "plain" or name in workloads]
    cases = [Case(each, CHECKOUT, name) for each in databases for name in names]
    rates = measure_rates(cases, rounds, scale)
    rows = [
        [WORKLOADS[name]]
        + [ratio(*(rates[Case(d, CHECKOUT, w)] for w in (name, "plain"))) for d in databases]
        for name in names
        if name != "plain"
    ]
    return report.table(["Throughput, to plain jobs", *(each.title for each in databases)], rows)


def idle(databases: list[Database], rounds: int, scale: float) -> str:
    """Measure all idle workers at once: each reports its own CPU time."""

    def measure(case: Case) -> float:
        case.prepare(scale)
        return median(
            float(case.run("work", case.name, scale, seconds=IDLE_S * scale)) for _ in range(rounds)
        )

    cases = [Case(each, CHECKOUT, "idle") for each in databases]
    with ThreadPoolExecutor(len(cases)) as pool:
        shares = list(pool.map(measure, cases))
    rows = [[each.title, f"{share:.1%}"] for each, share in zip(databases, shares, strict=True)]
    return report.table(["Idle worker on 2,000 queues", "share of a core"], rows)


def main() -> None:
    known = [*WORKLOADS, "idle"]
    parser = options.parser(__doc__, rounds=4, engine=True)
    choices = f"any of: {', '.join(known)} (all but {' and '.join(COMPARED)}; all with --against)"
    parser.add_argument("workloads", nargs="*", help=choices)
    parser.add_argument("--quick", action="store_true", help="one short round, as a smoke test")
    parser.add_argument("--against", choices=releases.all_releases(), help="compare with a release")
    args = parser.parse_intermixed_args()
    if unknown := sorted(set(args.workloads) - set(known)):
        parser.error(f"unknown workload {unknown[0]!r}; choose from {', '.join(known)}")
    workloads = args.workloads or [name for name in known if args.against or name not in COMPARED]
    rounds, scale = (1, 0.1) if args.quick else (args.rounds, 1)
    complete = not (args.workloads or args.engine or args.quick or args.against)

    parts = [f"{report.conditions()}. Medians of {rounds} rounds, with the range in parentheses."]

    def add(part: str) -> None:
        parts.append(part)
        print(f"{part}\n", flush=True)
        report.publish("workloads", "\n\n".join(parts), to_page=complete)

    with temporary_databases(args.engine) as databases:
        if args.against:
            add(against(args.against, databases, workloads, rounds, scale))
            return
        if set(workloads) != {"idle"}:
            add(throughput(databases, workloads, rounds, scale))
        if "idle" in workloads:
            add(idle(databases, rounds, scale))
