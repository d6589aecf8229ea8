"""Compares the npm package with graphile-worker and pg-boss: backlog, lone jobs and idle worker.

    python -m bench nodejs            # three minutes
    python -m bench nodejs --quick    # a smoke test, which changes no page

It installs the peers into build/peers, and needs Linux, npm and an idle machine. A ratio divides
the package's figure by the peer's in the same round. CPU time is that of the worker and the server.
It writes its table into docs/performance.md.
"""

import random
import sys
import time
from collections.abc import Callable
from functools import partial

from bench.comparison import installation
from bench.comparison.backlog import CURRENT, Backlog
from bench.comparison.program import Program
from bench.harness import options, report
from bench.harness.databases import SETTINGS, Postgres
from bench.harness.rounds import Figures, interleave, ratio
from bench.peers import ALKSTORE_NODE, GRAPHILE, PG_BOSS, Peer
from tests.harness import nodejs
from tests.harness.server import Server

HANDLERS = 10
BACKLOG = 60_000
LONE_RATE = 20  # jobs per second

Case = tuple[Peer, str]  # a peer and its workload
OURS: Case = (ALKSTORE_NODE, f"defaults-{HANDLERS}")
DEFAULT: Case = (GRAPHILE, f"defaults-{HANDLERS}")
RATE_PEERS = {
    "graphile-worker, default": DEFAULT,
    "graphile-worker, tuned": (GRAPHILE, "plain"),
    "pg-boss, tuned": (PG_BOSS, "plain"),
}


def times(rate: int, start: float, seconds: float) -> list[float]:
    """Pick a random time in each interval, so that no polling is in step with them."""
    return [start + (number + random.random()) / rate for number in range(round(rate * seconds))]


class Runner:
    def __init__(self, database: Postgres, scale: float) -> None:
        self._database, self._scale = database, scale
        peers = (ALKSTORE_NODE, GRAPHILE, PG_BOSS)
        self._backlogs = {peer: Backlog(peer, database, BACKLOG) for peer in peers}

    def rate(self, case: Case) -> float:
        """Return the jobs per second in a backlog."""
        peer, workload = case
        return self._backlogs[peer].rate(workload, 2 * self._scale)

    def cpu(self, case: Case) -> tuple[float, float]:
        """Return the CPU microseconds of a lone job with its enqueue, and of an idle second."""
        peer, workload = case
        with self._backlogs[peer].worker(workload, has_jobs=False) as worker:

            def cpu_us(action: Callable[[], object]) -> float:
                before_s = worker.cpu_s() + self._database.cpu_s()
                action()
                return 1e6 * (worker.cpu_s() + self._database.cpu_s() - before_s)

            with Program(peer, self._database.url(CURRENT), workload) as producer:
                producer.request("connect")
                # Single jobs warm up the JIT compiler.
                producer.request("enqueue_at", times(100, time.monotonic(), 2 * self._scale), [])
                arrivals = times(LONE_RATE, time.monotonic(), 4 * self._scale)
                lone_us = cpu_us(partial(producer.request, "enqueue_at", [], arrivals))
            time.sleep(2 * self._scale)  # The producer's sessions end.
            idle_s = 10 * self._scale  # It includes one check-in.
            return lone_us / len(arrivals), cpu_us(partial(time.sleep, idle_s)) / idle_s


def main() -> None:
    parser = options.parser(__doc__, rounds=3)
    parser.add_argument("--quick", action="store_true", help="one short round, as a smoke test")
    args = parser.parse_args()
    rounds = 1 if args.quick else args.rounds
    if problem := nodejs.problem():
        sys.exit(problem)
    if not installation.PYTHON.exists():
        installation.create_environment(sys.executable)  # The table's caption names its Python.
    versions = [f"{peer.name} {installation.install(peer)}" for peer in (GRAPHILE, PG_BOSS)]
    installation.copy_node_package()
    with Server(durable=True, settings=SETTINGS) as server:
        database = Postgres(server)
        runner = Runner(database, 0.3 if args.quick else 1)
        rates = interleave([OURS, *RATE_PEERS.values()], runner.rate, rounds)
        costs = interleave([OURS, DEFAULT], runner.cpu, rounds)
    pairs = {f"Jobs/s: {title}": (rates[OURS], rates[case]) for title, case in RATE_PEERS.items()}
    for index, title in enumerate(("for a lone job", "in an idle second")):
        ours, theirs = ([each[index] for each in costs[case]] for case in (OURS, DEFAULT))
        pairs[f"CPU µs {title}: graphile-worker, default"] = (ours, theirs)
    rows = [(title, Figures(a), Figures(b), ratio(a, b)) for title, (a, b) in pairs.items()]
    table = report.table(("", "alkstore", "Peer", "Ratio"), rows)
    software = ", ".join([database.title, report.RELEASE, *versions])
    conditions = f"{installation.conditions()}, {software}"
    text = f"{table}\n\nMedians and ranges of {rounds} rounds; {conditions}."
    report.publish("nodejs", text, to_page=not args.quick, page=report.SUMMARY)
    print(text)
