"""Measures the README's table of tuned queues: a backlog and single enqueues, on both engines.

    python -m bench tuned            # four minutes
    python -m bench tuned --quick    # a smoke test, which changes no page

This is a small part of `python -m bench compare`, with the same programs and method. It needs
Linux and an idle machine, and writes its table into docs/performance.md.
"""

from bench.compare import FULL, HEADLINE_ROUNDS, QUICK
from bench.comparison import installation
from bench.comparison.contestant import Contestant
from bench.comparison.metrics import SINGLE, THROUGHPUT, Metric
from bench.harness import options, report
from bench.harness.databases import temporary_databases
from bench.harness.rounds import Figures, interleave, ratio
from bench.peers import PEERS

OURS, GRAPHILE = "alkstore tasks", "graphile-worker"
NAMES = (OURS, GRAPHILE, "pgqueuer", "huey")
ROWS = {THROUGHPUT: "run by one worker", SINGLE: "enqueued singly"}
EXERCISES = [Contestant.throughput, Contestant.enqueue]

Rates = dict[tuple[str, Metric], dict[str, list[float]]]  # by engine and metric, then by name


def first_figure(case: tuple[Contestant, Metric]) -> float:
    """Stop the exercise after this figure, which saves the time of its other ones."""
    contestant, metric = case
    measurements = contestant.throughput() if metric is THROUGHPUT else contestant.enqueue()
    return next(value for each, value in measurements if each is metric)


def tables(rates: Rates) -> str:
    rows = [
        [f"{engine}: {ROWS[metric]}", *(Figures(row[n]) if n in row else "-" for n in NAMES)]
        for (engine, metric), row in rates.items()
    ]
    backlog = rates["PostgreSQL", THROUGHPUT]
    return (
        f"{report.table(('Jobs per second', *NAMES), rows)}\n\n"
        f"Within a round, tasks ran at {ratio(backlog[OURS], backlog[GRAPHILE])} "
        f"times {GRAPHILE}'s rate."
    )


def main() -> None:
    parser = options.parser(__doc__, rounds=HEADLINE_ROUNDS, python=True)
    parser.add_argument("--quick", action="store_true", help="one short round, as a smoke test")
    args = parser.parse_args()
    rounds, size = (1, QUICK) if args.quick else (args.rounds, FULL)
    installation.create_environment(args.python)
    peers = [peer for peer in PEERS if peer.name in NAMES]
    versions = {peer.package: installation.install(peer) for peer in peers}
    rates: Rates = {}
    with temporary_databases(python=installation.PYTHON) as databases:
        for database in databases:
            contestants = [
                Contestant(peer, database, size, EXERCISES)
                for peer in peers
                if peer.engine == database.engine
            ]
            cases = [(contestant, metric) for metric in ROWS for contestant in contestants]
            for (contestant, metric), values in interleave(cases, first_figure, rounds).items():
                rates.setdefault((database.engine, metric), {})[contestant.peer.name] = values
    software = [*(each.title for each in databases), *map(" ".join, versions.items())]
    text = (
        f"{tables(rates)}\n\nMedians and ranges of {rounds} rounds; "
        f"{installation.conditions()}, {', '.join(software)}."
    )
    report.publish("tuned", text, to_page=not args.quick, page=report.SUMMARY)
    print(text)
