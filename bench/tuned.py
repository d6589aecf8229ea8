"""Compares queues that are tuned for speed: a backlog and single enqueues, on both engines.

    python -m bench tuned            # four minutes
    python -m bench tuned --quick    # a smoke test, which changes no page

It installs the peers into build/peers, and needs Linux and an idle machine. It writes its table
into docs/performance.md.
"""

from bench.comparison import installation
from bench.comparison.contestant import Contestant, Size
from bench.harness import options, report
from bench.harness.databases import temporary_databases
from bench.harness.rounds import Figures, interleave, ratio
from bench.peers import ALKSTORE, GRAPHILE, HUEY, PGQUEUER

PEERS = [
    ALKSTORE,
    PGQUEUER,
    GRAPHILE,
    HUEY,
    ALKSTORE._replace(engine="SQLite", table=None),
    HUEY._replace(engine="SQLite", table="task"),
]
NAMES = [peer.name for peer in (ALKSTORE, GRAPHILE, PGQUEUER, HUEY)]
THROUGHPUT, SINGLE = "run by one worker", "enqueued singly"
ROWS = {THROUGHPUT: Contestant.throughput, SINGLE: Contestant.enqueue_rate}
FULL, QUICK = Size(seconds=1, jobs=50_000), Size(seconds=0.2, jobs=10_000)
ROUNDS = 7  # three samples of a second cannot support a published ratio

Rates = dict[tuple[str, str], dict[str, list[float]]]  # by engine and row, then by name


def measure(case: tuple[Contestant, str]) -> float:
    contestant, title = case
    return ROWS[title](contestant)


def tables(rates: Rates) -> str:
    rows = [
        [f"{engine}: {title}", *(Figures(row[n]) if n in row else "-" for n in NAMES)]
        for (engine, title), row in rates.items()
    ]
    backlog = rates["PostgreSQL", THROUGHPUT]
    return (
        f"{report.table(('Jobs per second', *NAMES), rows)}\n\n"
        f"Within a round, tasks ran at {ratio(backlog[ALKSTORE.name], backlog[GRAPHILE.name])} "
        f"times {GRAPHILE.name}'s rate."
    )


def main() -> None:
    parser = options.parser(__doc__, rounds=ROUNDS, python=True)
    parser.add_argument("--quick", action="store_true", help="one short round, as a smoke test")
    args = parser.parse_args()
    rounds, size = (1, QUICK) if args.quick else (args.rounds, FULL)
    installation.create_environment(args.python)
    versions = {peer.package: installation.install(peer) for peer in PEERS}
    rates: Rates = {}
    with temporary_databases(python=installation.PYTHON) as databases:
        for database in databases:
            contestants = [
                Contestant(peer, database, size) for peer in PEERS if peer.engine == database.engine
            ]
            cases = [(contestant, title) for title in ROWS for contestant in contestants]
            for (contestant, title), values in interleave(cases, measure, rounds).items():
                rates.setdefault((database.engine, title), {})[contestant.peer.name] = values
    software = [*(each.title for each in databases), *map(" ".join, versions.items())]
    text = (
        f"{tables(rates)}\n\nMedians and ranges of {rounds} rounds; "
        f"{installation.conditions()}, {', '.join(software)}."
    )
    report.publish("tuned", text, to_page=not args.quick, page=report.SUMMARY)
    print(text)
