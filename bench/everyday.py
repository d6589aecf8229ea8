"""Compares CPU time and latency with other job queues, for workers that mostly wait for jobs.

    python -m bench everyday            # six minutes; also the last part of `make compare`
    python -m bench everyday --quick    # a smoke test

It installs the peers into build/peers, and needs Linux and an idle machine. After every round, a
run on both engines rewrites its own sections of docs/performance.md and bench/README.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from bench.comparison import arrivals, installation, metrics, page, rivals
from bench.comparison.arrivals import Load, Site
from bench.comparison.contestant import Contestant, Size
from bench.comparison.metrics import Metric, Results
from bench.harness import options, report
from bench.harness.databases import SETTINGS, Database, Postgres, Sqlite
from bench.harness.rounds import in_order, ratio
from bench.peers import PEERS, Peer
from tests.harness.server import Server

OURS = "alkstore tasks"
NAMES = {"PostgreSQL": (OURS, "pgqueuer", "graphile-worker"), "SQLite": (OURS, "huey")}
QUIET = Load(rate=2, workers=1, warm_up_s=3, seconds=12)
STEADY = Load(rate=50, workers=4, warm_up_s=1, seconds=3)
BESIDE_SNAPSHOT = STEADY._replace(warm_up_s=4, seconds=5)
FINISHED_JOBS = 30_000  # ten minutes of the steady load

Values = dict[Peer, dict[Metric, float]]
Tables = dict[tuple[str, str], Results]  # by the titles of the exercise and of the engine


class Exercises:
    """Each exercise measures one round, with the peers in the given order."""

    def __init__(self, databases: dict[Peer, Database], stack: ExitStack, *, quick: bool) -> None:
        self._databases, self._stack, self._quick = databases, stack, quick
        size = Size(seconds=0.2 if quick else 1, jobs=4_000, large_backlog=0, wake_ups=0)
        self._contestants = {
            peer: Contestant(peer, database, size, []) for peer, database in databases.items()
        }

    def __iter__(self) -> Iterator[tuple[str, Callable[[list[Peer]], Values]]]:
        yield "2 jobs/s, one worker", self._quiet
        yield "50 jobs/s, four workers", self._steady
        yield "5 ms tasks in threads", self._threads
        jobs = 1_000 if self._quick else FINISHED_JOBS
        names = {
            peer: self._stack.enter_context(contestant.old_snapshot(jobs))
            for peer, contestant in self._contestants.items()
            if peer.engine == "PostgreSQL"
        }
        yield "50 jobs/s beside an old snapshot", partial(self._beside_snapshot, names)

    def _measure(self, names: dict[Peer, str], load: Load) -> Values:
        sites = [Site(peer, self._databases[peer], name) for peer, name in names.items()]
        if self._quick:
            load = load._replace(warm_up_s=0, seconds=1)
        return arrivals.measure(sites, load)

    def _quiet(self, peers: list[Peer]) -> Values:
        """These workers leave the machine almost idle, so they can run side by side."""
        return self._measure({peer: self._contestants[peer].new_queue() for peer in peers}, QUIET)

    def _steady(self, peers: list[Peer]) -> Values:
        return {
            peer: self._measure({peer: self._contestants[peer].new_queue()}, STEADY)[peer]
            for peer in peers
        }

    def _threads(self, peers: list[Peer]) -> Values:
        return {peer: dict(self._contestants[peer].short_tasks("threads")) for peer in peers}

    def _beside_snapshot(self, names: dict[Peer, str], peers: list[Peer]) -> Values:
        return {
            peer: self._measure({peer: names[peer]}, BESIDE_SNAPSHOT)[peer]
            for peer in peers
            if peer in names
        }


def own_database(peer: Peer, stack: ExitStack) -> Database:
    """Give each peer a server, so that all of the server's CPU time is that peer's."""
    if peer.engine == "SQLite":
        return Sqlite(Path(stack.enter_context(TemporaryDirectory())))
    settings = SETTINGS | {"autovacuum_naptime": "1d"}  # it would fall into only some samples
    return Postgres(stack.enter_context(Server(durable=True, settings=settings)))


def summary_rows(results: Results) -> Iterator[list[object]]:
    """Compare alkstore with the best rival in each metric, in bold if alkstore trails."""
    for metric, samples in results.items():
        if metric == metrics.P95_LATENCY:
            continue
        [ours] = [rounds for peer, rounds in samples.items() if peer.name == OURS]
        leads = {
            peer: rivals.advantages(metric, ours, rounds)
            for peer, rounds in samples.items()
            if peer.name != OURS
        }
        rival, lead = min(leads.items(), key=lambda item: median(item[1]))
        yield [
            f"{metric.title}, {metric.unit}",
            report.short(median(ours.values())),
            f"{rival.name}: {report.short(median(samples[rival].values()))}",
            f"**{ratio(lead)}**" if median(lead) < 1 else ratio(lead),
            len(lead),
        ]


def summary(tables: Tables, versions: dict[str, str]) -> str:
    rows: dict[str, list[list[object]]] = {}
    for (exercise, engine), results in tables.items():
        for number, row in enumerate(summary_rows(results)):
            rows.setdefault(engine, []).append(["" if number else exercise, *row])
    header = ["median", OURS, "best rival", "above 1 is better", "rounds"]
    packages = ", ".join(f"{package} {version}" for package, version in versions.items())
    parts = [report.table([engine, *header], each) for engine, each in rows.items()]
    return "\n\n".join([*parts, f"{packages}; {report.conditions()}."])


def details(tables: Tables, versions: dict[str, str]) -> str:
    parts = [f"{report.conditions()}. A cell shows the median of its rounds and their range."]
    for (exercise, engine), results in tables.items():
        samples = next(iter(results.values()))
        rounds = max(map(len, samples.values()))
        count = "one round" if rounds == 1 else f"{rounds} rounds"
        parts.append(f"{exercise}, on {engine} ({count}):")
        parts.append(page.figures_table(results, list(results), list(samples), versions))
    return "\n\n".join(parts)


def main() -> None:
    parser = options.parser(__doc__, rounds=3, engine=True)
    parser.add_argument("--quick", action="store_true", help="one short round, as a smoke test")
    args = parser.parse_args()
    peers = [
        peer
        for peer in PEERS
        if peer.name in NAMES[peer.engine] and peer.engine.lower().startswith(args.engine or "")
    ]
    publish = partial(report.publish, "everyday", to_page=not (args.quick or args.engine))
    report.progress("installing and preparing the peers")
    versions = {peer.package: installation.install(peer) for peer in peers}
    tables: Tables = {}
    with ExitStack() as stack:
        databases = {peer: own_database(peer, stack) for peer in peers}
        for title, exercise in Exercises(databases, stack, quick=args.quick):
            for number in range(1 if args.quick else args.rounds):
                report.progress(f"round {number + 1}: {title}")
                for peer, values in exercise(in_order(peers, number)).items():
                    results = tables.setdefault((title, databases[peer].title), {})
                    for metric, value in values.items():
                        results.setdefault(metric, {}).setdefault(peer, {})[number] = value
                publish(summary(tables, versions), page=report.SUMMARY)
                publish(details(tables, versions))
    print(summary(tables, versions), details(tables, versions), sep="\n\n")
