"""Compares CPU time and latency with other job queues, for workers that mostly wait for jobs.

    python -m bench everyday                            # 70 minutes; part of `make compare`
    python -m bench everyday steady fan-out --rounds 1  # only these sections
    python -m bench everyday --publish                  # write the saved results into the page
    python -m bench everyday --quick                    # a smoke test, which saves no section

It installs the peers into build/peers, and needs Linux and an idle machine. Each section's latest
results are saved in build/bench after every round. A run of all sections on both engines also
rewrites its part of bench/README.md.
"""

import json
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import NamedTuple

from bench.comparison import arrivals, installation, metrics, mixed, page, rivals
from bench.comparison.arrivals import Load
from bench.comparison.contestant import Contestant, Size
from bench.comparison.deployment import Site
from bench.comparison.metrics import Metric, Results
from bench.comparison.mixed import Scenario
from bench.harness import options, report
from bench.harness.databases import SETTINGS, Database, Postgres, Sqlite
from bench.harness.rounds import in_order, ratio
from bench.peers import PEERS, Peer
from tests.harness.server import Server

OURS = "alkstore tasks"
NAMES = {"PostgreSQL": (OURS, "pgqueuer", "graphile-worker"), "SQLite": (OURS, "huey")}
QUIET = Load(rate=2, workers=1, warm_up_s=3, seconds=12)
STEADY = Load(rate=50, workers=4, warm_up_s=3, seconds=10)
FINISHED_JOBS = 30_000  # ten minutes of the steady load

Values = dict[Peer, dict[Metric, float]]


class Section(NamedTuple):
    title: str
    load: Load | Scenario | None  # None for the backlog of 5 ms tasks
    engines: tuple[str, ...] = tuple(NAMES)
    side_by_side: bool = False  # for workers that leave the machine almost idle
    old_snapshot: bool = False

    def includes(self, peer: Peer) -> bool:
        if isinstance(self.load, Scenario) and self.load.handlers < peer.min_handlers:
            return False
        return peer.engine in self.engines and peer.name in NAMES[peer.engine]


SECTIONS = {
    "quiet": Section("2 jobs/s, one worker", QUIET, side_by_side=True),
    "steady": Section("50 jobs/s, four workers", STEADY),
    "busy-app": Section(
        "2 jobs/s beside 500 commits/s, four workers",
        QUIET._replace(workers=4, commits=500),
        ("SQLite",),
    ),
    "threads": Section("5 ms tasks in threads", None),
    "mixed": Section("Mixed lengths, 30 jobs/s", Scenario(4, 1, partial(mixed.steady, rate=30))),
    "mixed-threads": Section(
        "Mixed lengths in threads, 100 jobs/s", Scenario(3, 4, partial(mixed.steady, rate=100))
    ),
    "bursts": Section("Mixed lengths in bursts", Scenario(4, 1, partial(mixed.bursts, jobs=30))),
    "fan-out": Section("Five long jobs at once", Scenario(6, 1, partial(mixed.fan_out, jobs=5))),
    "fan-out-threads": Section(
        "Ten long jobs at once, in threads", Scenario(3, 4, partial(mixed.fan_out, jobs=10))
    ),
    "snapshot": Section(
        "50 jobs/s beside an old snapshot",
        STEADY._replace(warm_up_s=4),
        ("PostgreSQL",),
        old_snapshot=True,
    ),
}


class Table(NamedTuple):
    """The results of one section on one engine."""

    title: str
    engine_title: str
    conditions: str
    versions: dict[str, str]
    results: Results

    def to_json(self) -> str:
        cells = [
            (metric, str(peer), list(rounds.items()))
            for metric, samples in self.results.items()
            for peer, rounds in samples.items()
        ]
        return json.dumps(self._asdict() | {"results": cells})

    @classmethod
    def from_json(cls, text: str) -> Table:
        fields, peers = json.loads(text), {str(peer): peer for peer in PEERS}
        results: Results = {}
        for metric, peer, rounds in fields.pop("results"):
            results.setdefault(Metric(*metric), {})[peers[peer]] = dict(rounds)
        return cls(**fields, results=results)


class Runner:
    def __init__(self, databases: dict[Peer, Database], *, quick: bool) -> None:
        self._databases, self._quick = databases, quick
        size = Size(
            seconds=0.2 if quick else 10,
            jobs=4_000 if quick else 25_000,
            large_backlog=0,
            wake_ups=0,
        )
        self._contestants = {
            peer: Contestant(peer, database, size, []) for peer, database in databases.items()
        }

    def rounds(self, section: Section, count: int) -> Iterator[Values]:
        peers = list(filter(section.includes, self._databases))
        with ExitStack() as stack:
            held = {peer: self._old_snapshot(peer, stack) for peer in peers if section.old_snapshot}
            for number in range(count if peers else 0):
                report.progress(f"round {number + 1}: {section.title}")
                sites = [
                    held.get(peer) or self._new_queue(peer) for peer in in_order(peers, number)
                ]
                yield self._measure(section, sites, seed=number + 1)

    def _new_queue(self, peer: Peer) -> Site:
        name = self._contestants[peer].new_queue()
        return Site(peer, self._databases[peer], name, waiting_jobs=1)

    def _old_snapshot(self, peer: Peer, stack: ExitStack) -> Site:
        snapshot = self._contestants[peer].old_snapshot(1_000 if self._quick else FINISHED_JOBS)
        return Site(peer, self._databases[peer], stack.enter_context(snapshot))

    def _measure(self, section: Section, sites: list[Site], seed: int) -> Values:
        load = section.load
        if load is None:
            contestants = (self._contestants[site.peer] for site in sites)
            return {each.peer: dict(each.short_tasks("threads")) for each in contestants}
        if isinstance(load, Scenario):
            calls = [call for call in load.calls(seed) if not self._quick or 0 <= call.at < 1]
            return {site.peer: mixed.measure(site, load, calls) for site in sites}
        if self._quick:
            load = load._replace(warm_up_s=0, seconds=1)
        if section.side_by_side:
            return arrivals.measure(sites, load)
        return {site.peer: arrivals.measure([site], load)[site.peer] for site in sites}


def own_database(peer: Peer, stack: ExitStack) -> Database:
    """Give each peer a server, so that all of the server's CPU time is that peer's."""
    if peer.engine == "SQLite":
        return Sqlite(Path(stack.enter_context(TemporaryDirectory())), installation.PYTHON)
    settings = SETTINGS | {"autovacuum_naptime": "1d"}  # it would fall into only some samples
    return Postgres(stack.enter_context(Server(durable=True, settings=settings)))


def summary_rows(results: Results) -> Iterator[list[object]]:
    """Compare alkstore with the best rival in each metric, in bold if it always trails."""
    for metric, samples in results.items():
        if metric in (metrics.P95_LATENCY, metrics.IDEAL_WAIT):
            continue
        [ours] = [rounds for peer, rounds in samples.items() if peer.name == OURS]
        others = {peer: rounds for peer, rounds in samples.items() if peer.name != OURS}
        if metric == metrics.LATE:  # usually 0, so it has no ratio
            rival, verdict = min(others, key=lambda peer: median(others[peer].values())), "-"
        else:
            leads = {peer: rivals.advantages(metric, ours, each) for peer, each in others.items()}
            rival, lead = min(leads.items(), key=lambda item: median(item[1]))
            trails = round(max(lead), 2) < 1  # as printed
            verdict = f"**{ratio(lead)}**" if trails else ratio(lead)
        yield [
            f"{metric.title}, {metric.unit}",
            report.short(median(ours.values())),
            f"{rival.name}: {report.short(median(others[rival].values()))}",
            verdict,
            len(ours),
        ]


def conditions(tables: Sequence[Table]) -> str:
    return "; ".join(dict.fromkeys(table.conditions for table in tables))


def summary(tables: Sequence[Table]) -> str:
    rows: dict[str, list[list[object]]] = {}
    for table in tables:
        for number, row in enumerate(summary_rows(table.results)):
            rows.setdefault(table.engine_title, []).append(["" if number else table.title, *row])
    header = ["median", OURS, "best rival", "above 1 is better", "rounds"]
    packages = dict.fromkeys(" ".join(each) for table in tables for each in table.versions.items())
    parts = [report.table([engine, *header], each) for engine, each in rows.items()]
    return "\n\n".join([*parts, f"{', '.join(packages)}; {conditions(tables)}."])


def details(tables: Sequence[Table]) -> str:
    parts = [f"{conditions(tables)}. A cell shows the median of its rounds and their range."]
    for title, engine, _, versions, results in tables:
        samples = next(iter(results.values()))
        rounds = max(map(len, samples.values()))
        count = "one round" if rounds == 1 else f"{rounds} rounds"
        parts.append(f"{title}, on {engine} ({count}):")
        parts.append(page.figures_table(results, list(results), list(samples), versions))
    return "\n\n".join(parts)


def publish(tables: Sequence[Table], *, to_page: bool) -> None:
    text = f"{summary(tables)}\n\n{details(tables)}"
    report.publish("everyday", text, to_page=to_page, page=report.DETAILS)


def file_name(section: str, engine: str) -> str:
    return f"everyday-{section}-{engine.lower()}.json"


def saved_tables() -> list[Table]:
    files = {
        f"{name} on {engine}": report.RESULTS / file_name(name, engine)
        for name, section in SECTIONS.items()
        for engine in section.engines
    }
    if missing := [title for title, file in files.items() if not file.exists()]:
        raise SystemExit(f"No saved results for {', '.join(missing)}. Run these sections first.")
    return [Table.from_json(file.read_text()) for file in files.values()]


def measure(
    names: list[str], peers: list[Peer], rounds: int, *, quick: bool
) -> Iterator[list[Table]]:
    """Yield the tables so far after every round."""
    report.progress("installing and preparing the peers")
    versions = {peer.package: installation.install(peer) for peer in peers}
    measured_on = installation.conditions()
    tables: dict[str, Table] = {}  # by their file names
    with ExitStack() as stack:
        databases = {peer: own_database(peer, stack) for peer in peers}
        runner = Runner(databases, quick=quick)
        for name in names:
            section = SECTIONS[name]
            for number, by_peer in enumerate(runner.rounds(section, 1 if quick else rounds)):
                for peer, values in by_peer.items():
                    new = Table(section.title, databases[peer].title, measured_on, {}, {})
                    table = tables.setdefault(file_name(name, peer.engine), new)
                    table.versions[peer.package] = versions[peer.package]
                    for metric, value in values.items():
                        table.results.setdefault(metric, {}).setdefault(peer, {})[number] = value
                if not quick:
                    for file, table in tables.items():
                        report.save(file, table.to_json())
                yield list(tables.values())


def main() -> None:
    parser = options.parser(__doc__, rounds=7, engine=True, python=True)
    parser.add_argument("sections", nargs="*", help=f"{', '.join(SECTIONS)} (all)")
    parser.add_argument("--quick", action="store_true", help="one short round, as a smoke test")
    parser.add_argument("--publish", action="store_true", help="only publish the saved results")
    args = parser.parse_args()
    if unknown := [name for name in args.sections if name not in SECTIONS]:
        parser.error(f"unknown section {unknown[0]!r}; choose from {', '.join(SECTIONS)}")
    complete = not (args.sections or args.engine or args.quick)
    if args.publish:
        if not complete:
            parser.error("--publish measures nothing, and takes no sections, --engine or --quick")
        publish(saved_tables(), to_page=True)
        return
    names = args.sections or list(SECTIONS)
    peers = [
        peer
        for peer in PEERS
        if peer.engine.lower().startswith(args.engine or "")
        and any(SECTIONS[name].includes(peer) for name in names)
    ]
    if not peers:
        parser.error(f"{names[0]} does not run on {args.engine}")
    installation.create_environment(args.python)
    for tables in measure(names, peers, args.rounds, quick=args.quick):
        publish(tables, to_page=complete)
    print(summary(tables), details(tables), sep="\n\n")
