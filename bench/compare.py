"""Compares alkstore with other job queues on this machine.

    python -m bench compare                     # 40 minutes
    python -m bench compare --minutes 3 pgmq    # only alkstore and pgmq
    python -m bench compare --quick             # a smoke test
    python -m bench compare graphile-worker --engine postgres --only throughput --only retries
    python -m bench compare django-tasks-db --only django_tasks
    python -m bench compare --only dicts --minutes 0    # four minutes

It installs the peers into build/peers and starts a PostgreSQL server (PG=18 selects a version).
For Celery, it also starts a Redis server, which must be installed (on Debian: redis-tools).
The contestants take turns at each exercise: ten rounds for throughput, seven for the other main
figures, and three for the rest. If a rival is close, it and alkstore then continue for as long as
there is time. The results are saved after every round. A run with all peers completes those seven
and ten rounds even if time runs out, and also writes its results into bench/README.md. So does
`--only dicts`, which has tables of its own.
It needs Linux, 10 GB of disk space and an idle machine.
"""

import os
import time
from collections import defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from itertools import count

from bench import enqueue_batch
from bench.comparison import installation, page, rivals
from bench.comparison.chart import chart
from bench.comparison.contestant import EXERCISES, Contestant, Exercise, Size
from bench.comparison.metrics import CLAIMED, DICTS, HEADLINES, MEMORY, RETRIES, Metric, Results
from bench.comparison.redis import temporary_redis
from bench.harness import options, report
from bench.harness.databases import Database, temporary_databases
from bench.harness.rounds import in_order
from bench.peers import PEERS, Peer

FULL = Size(seconds=1, jobs=50_000, large_backlog=1_000_000, wake_ups=7)
QUICK = Size(seconds=0.2, jobs=10_000, large_backlog=10_000, wake_ups=1)
ROUNDS_OF_ALL = 3
HEADLINE_ROUNDS = 7  # three samples of a second cannot support a published ratio
THROUGHPUT_ROUNDS = 10  # the README quotes it, and single ratios vary from 0.6 to 1.5
STEADY = {MEMORY, CLAIMED}  # these hardly vary, so they need no further rounds
MAIN_FIGURES = {*HEADLINES, *DICTS, RETRIES} - STEADY


class Comparison:
    """The contestants, and what has been measured so far."""

    def __init__(
        self,
        databases: list[Database],
        packages: set[str],
        size: Size,
        exercises: list[Exercise],
        cleanup: ExitStack,
    ) -> None:
        self._exercises = exercises
        self._databases = {database.engine: database for database in databases}
        self._results: dict[str, Results] = {engine: {} for engine in self._databases}
        self._metrics: dict[Exercise, set[Metric]] = defaultdict(set)
        self._notes: list[str] = []
        self._versions: dict[str, str] = {}
        self._sql_section = ""
        peers = [p for p in PEERS if p.package in packages and p.engine in self._databases]
        if "django-tasks-db" not in packages or Contestant.django_tasks not in exercises:
            peers = [peer for peer in peers if not peer.django]
        elif exercises == [Contestant.django_tasks]:
            peers = [peer for peer in peers if peer.django]
        stores = {}
        for peer in peers:
            with self._noting_errors(f"{peer.package} could not be installed"):
                self._versions[peer.package] = installation.install(peer)
                if peer.redis:
                    stores[peer] = redis = cleanup.enter_context(temporary_redis())
                    self._versions[peer.package] += f" on Redis {redis.version()}"
                else:
                    stores[peer] = self._databases[peer.engine]
        self._notes.clear()  # they were logged, and the tables do not list those peers
        if "pgmq" in packages and "PostgreSQL" in self._databases and exercises == EXERCISES:
            with self._noting_errors("The comparison in SQL failed"):
                self._sql_section = enqueue_batch.measure(3 if size is QUICK else None)

        def prepare(peer: Peer) -> Contestant | None:
            with self._noting_errors(f"{peer} could not be prepared"):
                contestant = Contestant(peer, stores[peer], size, exercises)
                report.progress(f"{peer} is ready")
                return contestant
            return None

        with ThreadPoolExecutor(2 * (os.cpu_count() or 1)) as pool:
            prepared = pool.map(prepare, stores)
            self._contestants = [contestant for contestant in prepared if contestant]

    @contextmanager
    def _noting_errors(self, what: str) -> Iterator[None]:
        """Publish a failure as a note, so that the other measurements continue."""
        try:
            yield
        except Exception as error:
            note = f"{what}: {' '.join(str(error).split())[:200]}"
            report.progress(note)
            if note not in self._notes:
                self._notes.append(note)

    def run_round(self, number: int, only_required: bool = False) -> None:
        for database in self._databases.values():
            database.checkpoint()  # so that none starts during the round
        for exercise in self._exercises:
            if only_required and number >= self._required_rounds(exercise):
                continue
            report.progress(f"round {number + 1}: {exercise.__name__}")
            for contestant in in_order(self._entrants(exercise, number), number):
                peer = contestant.peer
                with self._noting_errors(f"{peer} failed in {exercise.__name__}"):
                    for metric, value in exercise(contestant):
                        self._metrics[exercise].add(metric)
                        samples = self._results[peer.engine].setdefault(metric, {})
                        samples.setdefault(peer, {})[number] = value

    def is_decided(self, number: int) -> bool:
        """True if the round with this number would measure nothing."""
        return not any(self._entrants(exercise, number) for exercise in self._exercises)

    def _required_rounds(self, exercise: Exercise) -> int:
        if exercise is Contestant.throughput:
            return THROUGHPUT_ROUNDS
        return HEADLINE_ROUNDS if self._metrics[exercise] & MAIN_FIGURES else ROUNDS_OF_ALL

    def _entrants(self, exercise: Exercise, number: int) -> list[Contestant]:
        measured = [
            (metric, results.get(metric, {}))
            for results in self._results.values()
            for metric in self._metrics[exercise] - STEADY
        ]
        if number < self._required_rounds(exercise):
            # The best rivals so far continue even if they are slow, because the ratios use them.
            peers = {peer for each in measured for peer in rivals.best_rivals(*each)}
            peers |= {each.peer for each in self._contestants if each.takes_part(exercise, number)}
        else:
            peers = {peer for each in measured for peer in rivals.undecided(*each)}
        return [each for each in self._contestants if each.peer in peers]

    def publish(self, *, to_page: bool) -> str:
        engines = {self._databases[name].title: each for name, each in self._results.items()}
        texts = []
        if self._exercises != [Contestant.dicts]:
            texts.append(self._publish_groups(engines, to_page))
        if Contestant.dicts in self._exercises:
            texts.append(self._publish_dicts(engines, to_page))
        return "\n\n".join(texts)

    def _failures(self) -> list[str]:
        items = "\n".join(f"- {note}" for note in self._notes)
        return ["These measurements failed:", items] if items else []

    def _publish_dicts(self, engines: dict[str, Results], to_page: bool) -> str:
        text = "\n\n".join([page.dicts_markdown(engines, self._versions), *self._failures()])
        report.publish("compare --only dicts", text, to_page=to_page, page=report.DETAILS)
        return text

    def _publish_groups(self, engines: dict[str, Results], to_page: bool) -> str:
        parts = [page.markdown(engines, self._versions), *self._failures()]
        if self._sql_section:
            parts += ["## Bulk enqueue in SQL", self._sql_section]
        text = "\n\n".join(parts)
        report.publish("compare", text, to_page=to_page)
        report.save("performance.svg", picture := chart(engines))
        if to_page:
            report.DETAILS.with_name("performance.svg").write_text(picture)
        return text


def main() -> None:
    known = sorted({peer.package for peer in PEERS})
    parser = options.parser(__doc__, engine=True, python=True)
    parser.add_argument("packages", nargs="*", help="compare alkstore with only these")
    parser.add_argument(
        "--minutes", type=float, default=25, help="start no round that would end later (25)"
    )
    parser.add_argument(
        "--min-rounds", type=options.positive(int), default=3, help="even if time runs out (3)"
    )
    parser.add_argument("--quick", action="store_true", help="one short round, as a smoke test")
    parser.add_argument(
        "--only",
        action="append",
        choices=[exercise.__name__ for exercise in EXERCISES],
        help="run only this exercise; can be repeated",
    )
    args = parser.parse_intermixed_args()
    if unknown := sorted(set(args.packages) - set(known)):
        parser.error(f"unknown package {unknown[0]!r}; choose from {', '.join(known)}")
    has_all_peers = not (args.packages or args.engine)
    complete = has_all_peers and not args.quick and args.only in (None, ["dicts"])
    exercises = [each for each in EXERCISES if not args.only or each.__name__ in args.only]

    deadline = time.monotonic() + 60 * args.minutes
    report.progress("installing and preparing the peers")
    installation.create_environment(args.python)
    with temporary_databases(args.engine, installation.PYTHON) as databases, ExitStack() as cleanup:
        packages = {"alkstore", *(args.packages or known)}
        comparison = Comparison(
            databases, packages, QUICK if args.quick else FULL, exercises, cleanup
        )
        for rounds in count(1):
            started_at = time.monotonic()
            comparison.run_round(rounds - 1)
            text = comparison.publish(to_page=complete)
            round_s = time.monotonic() - started_at
            report.progress(f"round {rounds} took {round_s:.0f} s; its results are saved")
            is_late = rounds >= args.min_rounds and time.monotonic() + round_s > deadline
            if args.quick or is_late or comparison.is_decided(rounds):
                break
        if complete:
            for number in range(rounds, THROUGHPUT_ROUNDS):
                comparison.run_round(number, only_required=True)
                text = comparison.publish(to_page=True)
    print(text)
