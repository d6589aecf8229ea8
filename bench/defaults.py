"""Compares default options with default options: one worker in a backlog on PostgreSQL.

    python -m bench defaults            # three minutes
    python -m bench defaults --quick    # a smoke test, which changes no page

It installs the peers into build/peers, and needs Linux and an idle machine. It writes its table
into docs/performance.md, which also states each side's settings.
"""

from functools import partial

from bench.comparison import installation
from bench.comparison.backlog import Backlog
from bench.harness import options, report
from bench.harness.databases import SETTINGS, Postgres
from bench.harness.rounds import Figures, interleave
from bench.peers import ALKSTORE, ALKSTORE_NODE, GRAPHILE, HUEY, PG_BOSS, PGQUEUER, PROCRASTINATE
from tests.harness.server import Server

RIVALS = [GRAPHILE, PG_BOSS, PGQUEUER, PROCRASTINATE, HUEY]
BACKLOG = 60_000
SHORT_ROUNDS = 3  # the wait decides these rates, so they hardly vary


def main() -> None:
    parser = options.parser(__doc__, rounds=5, python=True)
    parser.add_argument("--quick", action="store_true", help="one short round, as a smoke test")
    args = parser.parse_args()
    rounds, seconds = (1, 0.2) if args.quick else (args.rounds, 1)
    short_rounds = min(rounds, SHORT_ROUNDS)
    installation.create_environment(args.python)
    versions = {peer: installation.install(peer) for peer in (ALKSTORE, *RIVALS)}
    versions = {ALKSTORE: versions[ALKSTORE], ALKSTORE_NODE: versions[ALKSTORE], **versions}
    installation.copy_node_package()
    with Server(durable=True, settings=SETTINGS) as server:
        database = Postgres(server)
        backlogs = [Backlog(peer, database, BACKLOG, "defaults") for peer in versions]
        rate = partial(Backlog.rate, seconds=seconds)
        empty = interleave(backlogs, partial(rate, workload="defaults"), rounds)
        short = interleave(backlogs, partial(rate, workload="defaults-short"), short_rounds)
    rows = [
        (f"{peer.name} {version}", Figures(empty[backlog]), Figures(short[backlog]))
        for (peer, version), backlog in zip(versions.items(), backlogs, strict=True)
    ]
    table = report.table(("Jobs per second", "empty jobs", "jobs that wait for 5 ms"), rows)
    text = (
        f"{table}\n\nMedians and ranges of {rounds} and {short_rounds} rounds; "
        f"{installation.conditions()}, {database.title}."
    )
    report.publish("defaults", text, to_page=not args.quick, page=report.SUMMARY)
    print(text)
