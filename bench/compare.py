"""alkstore beside the queues that people know, on this machine, in one command.

    make compare                                            # 20 minutes
    build/venv/bin/python bench/compare.py --quick          # a few, only to see that it works
    build/venv/bin/python bench/compare.py --minutes 3 pgmq  # only that one beside alkstore

It gets the others (`peers/`) into build/peers, and starts a PostgreSQL; PG=18 for another version.
Each exercise (`contestant.py`) is done by all in turn, in as many rounds as there is time for. The
result of all goes into docs/performance.md. It needs Linux, 10 GB of disk, and a machine that has
nothing else to do.
"""

from __future__ import annotations

import argparse
import sqlite3
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import psycopg

from bench.comparison import page
from bench.comparison.contestant import Contestant, Size
from bench.comparison.figures import KINDS, Figures, Kind, Results
from bench.harness.databases import SETTINGS, Postgres, Sqlite
from bench.peers import PEERS, Peer, installing
from tests.harness.server import Server

FULL = Size(seconds=1, jobs=50_000, backlog=1_000_000, wakes=10)
QUICK = Size(seconds=0.2, jobs=1_000, backlog=10_000, wakes=3)
EXERCISES = [
    Contestant.enqueue,
    Contestant.work,
    Contestant.work_under_snapshot,
    Contestant.work_off_backlog,
    Contestant.wake,
]

Rounds = dict[tuple[Peer, Kind], list[float]]


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("packages", nargs="*", help="only these beside alkstore, printed alone")
    parser.add_argument("--minutes", type=float, default=18, help="begin no round that ends later")
    parser.add_argument("--quick", action="store_true", help="one small round, printed alone")
    options = parser.parse_args()
    known = {peer.package for peer in PEERS}
    if unknown := set(options.packages) - known:
        parser.error(f"no {', '.join(sorted(unknown))}; there are {', '.join(sorted(known))}")

    until = time.monotonic() + 60 * options.minutes
    notes: dict[str, None] = {}  # each once, in their order
    versions = install({"alkstore", *(options.packages or known)}, notes)
    peers = [peer for peer in PEERS if peer.package in versions]
    with Server(durable=True, settings=SETTINGS) as server, TemporaryDirectory() as folder:
        databases = {"PostgreSQL": Postgres(server), "SQLite": Sqlite(Path(folder))}
        size = QUICK if options.quick else FULL
        contestants: list[Contestant] = []

        def prepare(peer: Peer) -> None:
            with noting(peer, notes):
                contestants.append(Contestant(peer, databases[peer.database], size))
                say(f"{peer} is ready")

        with ThreadPoolExecutor() as pool:
            list(pool.map(prepare, peers))
        figures: Rounds = defaultdict(list)
        rounds, took = 0, 0.0
        while rounds == 0 or (not options.quick and time.monotonic() + took < until):
            began = time.monotonic()
            server.psql("CHECKPOINT")  # and none later in this round
            one_round(contestants[:: 1 if rounds % 2 == 0 else -1], figures, notes)
            rounds, took = rounds + 1, time.monotonic() - began
            say(f"round {rounds} took {took:.0f} s")
        titles = {name: database.title for name, database in databases.items()}

    results: dict[str, Results] = {}
    for peer in peers:
        for kind in KINDS:
            if measured := figures.get((peer, kind)):
                of_kind = results.setdefault(titles[peer.database], {}).setdefault(kind, {})
                of_kind[peer.package] = Figures(measured)
    text = page.markdown(results, rounds, versions, list(notes))
    print(text)
    if options.quick:
        print("One round with few jobs: it shows that all of them run, not who is faster.")
    elif not options.packages:
        page.write(text, results)


def install(packages: set[str], notes: dict[str, None]) -> dict[str, str]:
    """The versions of those that could be installed."""
    versions = {}
    say("installing")
    installing.make_environment()
    for peer in PEERS:
        if peer.package not in versions and peer.package in packages:
            try:
                versions[peer.package] = installing.install(peer)
            except installing.CannotInstall as error:
                notes[f"{peer.package} cannot be installed here: {error}"] = None
    return versions


def one_round(contestants: list[Contestant], figures: Rounds, notes: dict[str, None]) -> None:
    for exercise in EXERCISES:
        for contestant in contestants:
            with noting(contestant.peer, notes):
                for kind, value in exercise(contestant):
                    figures[contestant.peer, kind].append(value)


@contextmanager
def noting(peer: Peer, notes: dict[str, None]) -> Iterator[None]:
    """A peer that fails does not keep the others from going on."""
    try:
        yield
    except (RuntimeError, psycopg.Error, sqlite3.Error) as error:
        notes[f"{peer} failed: {error}"] = None


def say(text: str) -> None:
    print(f"{time.strftime('%H:%M:%S')}  {text}", file=sys.stderr, flush=True)
