"""Compares what applications do: Django requests and tasks, results, limits, HTTP and models.

    python -m bench applications --against 0.32.0    # at most six minutes, with ratios to a release
    python -m bench applications request result      # only these rows
    python -m bench applications --quick             # a smoke test

Each queue runs its own worker command with default options, and logs in to PostgreSQL with a
password. It installs the peers into build/peers, and needs Linux, Redis and an idle machine. A run
of all rows rewrites its table in docs/performance.md.
"""

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import cycle
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import NamedTuple

from bench.comparison import installation
from bench.comparison.redis import temporary_redis
from bench.harness import options, report
from bench.harness.databases import SETTINGS, Postgres
from bench.harness.rounds import Figures, in_order, ratio
from bench.peers import ALKSTORE, ALKSTORE_DJANGO, PGQUEUER, PROCRASTINATE, Peer
from tests.harness import releases
from tests.harness.server import Server

PROGRAMS = "bench.programs.applications"
# What follows `python -m`, by queue and by whether the row uses Django.
WORKERS = {
    ("alkstore", False): f"alkstore worker {PROGRAMS}.with_alkstore:app",
    ("celery", False): f"celery -A {PROGRAMS}.with_celery worker",
    ("dramatiq", False): f"dramatiq {PROGRAMS}.with_dramatiq",
    ("pgqueuer", False): f"{PROGRAMS}.with_pgqueuer",
    ("alkstore", True): "django alkstore_worker",
    ("celery", True): f"celery -A {PROGRAMS}.shop.tasks worker",
    ("dramatiq", True): "django rundramatiq",
    ("django-tasks-db", True): "django db_worker --no-startup-delay",
}
PEERS = {
    peer.name: peer
    for peer in (
        Peer("celery", redis=True, requirements=("celery[redis]",)),
        Peer("django-tasks-db", requirements=("django-tasks-db", "psycopg[binary]")),
        PGQUEUER,
        PROCRASTINATE,
        Peer("dramatiq", redis=True, requirements=("dramatiq[redis]", "django-dramatiq")),
    )
}
HTTP_WAITS_S = (0.05, 0.2, 0.125)


class Contestant(NamedTuple):
    queue: str = "alkstore"
    release: str | None = None  # its package and schema replace those of the checkout
    concurrency: int | None = None
    conn_max_age: int = 0  # Django's setting


OURS = Contestant()


class Row(NamedTuple):
    title: str
    peers: tuple[str, ...]
    backlog: int = 0  # without one, the producer is measured
    tuned: Contestant | None = None  # alkstore with the option that the manual advises
    seconds: float = 1
    is_django: bool = False
    is_time: bool = False  # and not a rate


ROWS = {
    "request": Row(
        "A Django request with one query and one enqueue, ms",
        ("celery", "django-tasks-db", "procrastinate"),
        is_django=True,
        is_time=True,
    ),
    "orm": Row(
        "Django tasks with two ORM queries, per second",
        ("celery", "django-tasks-db", "dramatiq"),
        2000,
        Contestant(conn_max_age=600),
        is_django=True,
    ),
    "result": Row("From an enqueue to its result, ms", ("celery",), is_time=True),
    "once": Row(
        "Empty tasks with `max_attempts=1`, per second",
        ("pgqueuer",),
        15_000,
        Contestant(concurrency=8),
    ),
    "limit": Row("Empty tasks under a concurrency limit of 10, per second", ("pgqueuer",), 15_000),
    "http": Row(
        "Sync HTTP calls of 50 to 200 ms, per second",
        ("celery", "dramatiq"),
        1000,
        Contestant(concurrency=32),
        seconds=1.5,
    ),
    "small-model": Row("Enqueues of a 1 kB model, per second", ("celery", "pgqueuer"), seconds=0.5),
    "large-model": Row(
        "Enqueues of a 48 kB model, per second", ("celery", "pgqueuer"), seconds=0.5
    ),
}

Results = dict[tuple[str, Contestant], list[float]]  # the rounds of each row and contestant


class SlowHandler(BaseHTTPRequestHandler):
    waits_s = cycle(HTTP_WAITS_S)

    def do_GET(self) -> None:
        time.sleep(next(self.waits_s))
        self.send_response_only(204)
        self.end_headers()


class SlowServer(ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, *_: object) -> None:
        pass  # each worker is killed in the middle of its calls


class Site:
    """The servers, with a prepared database for each row and contestant. `scale` shortens a run."""

    def __init__(self, stack: ExitStack, scale: float = 1) -> None:
        self._scale = scale
        self._folder = Path(stack.enter_context(TemporaryDirectory()))
        self._marks, self._log = self._folder / "marks", self._folder / "log"
        self._templates: dict[tuple[str, str, str | None], str] = {}
        self._redis = stack.enter_context(temporary_redis())
        self._http = stack.enter_context(SlowServer(("127.0.0.1", 0), SlowHandler))
        threading.Thread(target=self._http.serve_forever, daemon=True).start()
        stack.callback(self._http.shutdown)
        server = stack.enter_context(Server(durable=True, settings=SETTINGS))
        rules = server.data / "pg_hba.conf"
        rules.write_text(f"host all bench 127.0.0.1/32 scram-sha-256\n{rules.read_text()}")
        server.psql("CREATE ROLE bench SUPERUSER LOGIN PASSWORD 'bench'; SELECT pg_reload_conf()")
        self.postgres = Postgres(server)

    def prepare(self, name: str, who: Contestant) -> str:
        """Return the name of the database that each measurement copies."""
        if (key := (name, who.queue, who.release)) not in self._templates:
            self._templates[key] = template = f"template_{len(self._templates)}"
            self._create(who, template)
            self._produce(name, who, template, "prepare", self._backlog(name))
            self.postgres.vacuum(template)
        return self._templates[key]

    def measure(self, name: str, who: Contestant) -> float:
        self._create(who, "run", self.prepare(name, who))
        row = ROWS[name]
        seconds = row.seconds * self._scale
        with ExitStack() as stack:
            if row.backlog or name == "result":
                stack.enter_context(self._worker(name, who))
            if not row.backlog:
                return float(self._produce(name, who, "run", "measure", seconds))
            backlog = self._backlog(name)
            self._run_until(1, 0)  # the start-up
            first, started_at = self._run_until(0.3 * backlog, seconds / 2)  # the warm-up
            last, ended_at = self._run_until(0.9 * backlog, seconds)
        if last == first:
            sys.exit(f"{who.queue} finished the backlog of {name} before it was measured")
        return (last - first) / (ended_at - started_at)

    def _backlog(self, name: str) -> int:
        return int(ROWS[name].backlog * self._scale)

    def _create(self, who: Contestant, database: str, template: str | None = None) -> None:
        self.postgres.create(database, template or "template1")
        if _uses_redis(who):
            self._redis.create(database, template)

    def _run_until(self, jobs: float, seconds: float) -> tuple[int, float]:
        """Return the finished jobs and the time, when the first job ends past either limit."""
        before, until = self._marks.stat().st_size, time.monotonic() + seconds
        while True:
            time.sleep(0.002)
            done, now = self._marks.stat().st_size, time.monotonic()
            if done >= jobs or (now >= until and done > before):
                return done, now
            if now > until + 60:
                sys.exit(f"The worker runs no jobs:\n{self._log.read_text()[-2000:]}")
            before = done

    def _environment(self, name: str, who: Contestant, database: str) -> dict[str, str]:
        environment = installation.environment() | {
            "BENCH_KIND": name,
            "BENCH_QUEUE": who.queue,
            "BENCH_URL": self.postgres.url(database).replace("//postgres@", "//bench:bench@"),
            "BENCH_REDIS": self._redis.url(database) if _uses_redis(who) else "",
            "BENCH_HTTP": f"http://127.0.0.1:{self._http.server_port}/",
            "BENCH_MARKS": str(self._marks),
            "BENCH_CONN_MAX_AGE": str(who.conn_max_age),
            "XDG_STATE_HOME": str(self._folder),
        }
        environment.pop("PYTHONDONTWRITEBYTECODE", None)  # or every start compiles the package
        if who.release:
            environment["PYTHONPATH"] = str(releases.unpacked(who.release))
        if ROWS[name].is_django:
            environment["DJANGO_SETTINGS_MODULE"] = f"{PROGRAMS}.shop.settings"
        return environment

    def _produce(self, name: str, who: Contestant, database: str, *arguments: object) -> str:
        module = "with_django" if ROWS[name].is_django else f"with_{who.queue}"
        command = [str(installation.PYTHON), "-m", PROGRAMS, module, *map(str, arguments)]
        environment = self._environment(name, who, database)
        return subprocess.check_output(command, cwd=report.ROOT, env=environment, text=True)

    @contextmanager
    def _worker(self, name: str, who: Contestant) -> Iterator[None]:
        arguments = WORKERS[who.queue, ROWS[name].is_django].split()
        arguments += ["--concurrency", str(who.concurrency)] if who.concurrency else []
        self._marks.write_bytes(b"")
        with (
            self._log.open("w") as log,
            subprocess.Popen(
                [installation.PYTHON, "-m", *arguments],
                cwd=report.ROOT,
                env=self._environment(name, who, "run"),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            ) as worker,
        ):
            try:
                yield
            finally:
                os.killpg(worker.pid, signal.SIGKILL)


def _uses_redis(who: Contestant) -> bool:
    return who.queue in PEERS and PEERS[who.queue].redis


def contestants(row: Row, release: str | None) -> list[Contestant]:
    ours = [OURS, row.tuned, Contestant(release=release) if release else None]
    return [*filter(None, ours), *map(Contestant, row.peers)]


def table(results: Results, release: str | None) -> str:
    def lead(name: str, who: Contestant, other: Contestant) -> str:
        ours, theirs = results[name, who], results[name, other]
        return ratio(theirs, ours) if ROWS[name].is_time else ratio(ours, theirs)

    lines = []
    for name in dict.fromkeys(name for name, _ in results):
        row = ROWS[name]
        medians = {peer: median(results[name, Contestant(peer)]) for peer in row.peers}
        ranking = sorted(medians, key=medians.__getitem__, reverse=not row.is_time)
        peers = "; ".join(f"{peer}: {report.short(medians[peer])}" for peer in ranking)
        best = Contestant(ranking[0])
        earlier = [lead(name, OURS, Contestant(release=release))] if release else []
        ours = Figures(results[name, OURS])
        lines.append([row.title, ours, peers, lead(name, OURS, best), *earlier])
        if tuned := row.tuned:
            option = f"--concurrency {tuned.concurrency}" if tuned.concurrency else "CONN_MAX_AGE"
            cells = [Figures(results[name, tuned]), "", lead(name, tuned, best)]
            lines.append([f"The same with `{option}`", *cells, *["-"] * len(earlier)])
    header = ["", "alkstore", "peers", "ratio to the best"]
    return report.table([*header, f"ratio to {release}"] if release else header, lines)


def main() -> None:
    parser = options.parser(__doc__, rounds=5, python=True)
    parser.add_argument("rows", nargs="*", help=f"{', '.join(ROWS)} (all)")
    parser.add_argument("--against", choices=releases.all_releases(), help="add a release")
    parser.add_argument(
        "--minutes", type=float, default=6, help="start no further round that would end later (6)"
    )
    parser.add_argument("--quick", action="store_true", help="one short round, as a smoke test")
    args = parser.parse_args()
    if unknown := [name for name in args.rows if name not in ROWS]:
        parser.error(f"unknown row {unknown[0]!r}; choose from {', '.join(ROWS)}")
    deadline = time.monotonic() + 60 * args.minutes
    installation.create_environment(args.python)
    installation.install(ALKSTORE_DJANGO)
    versions = [
        f"{peer.package} {installation.install(peer)}" for peer in (ALKSTORE, *PEERS.values())
    ]
    results: Results = {
        (name, who): []
        for name in args.rows or ROWS
        for who in contestants(ROWS[name], args.against)
    }
    with ExitStack() as stack:
        site = Site(stack, scale=0.3 if args.quick else 1)
        report.progress("preparing the databases")
        for case in results:
            site.prepare(*case)
        site.postgres.checkpoint()
        for number in range(1 if args.quick else args.rounds):
            report.progress(f"round {number + 1}")
            started_at = time.monotonic()
            for case in in_order(results, number):
                results[case].append(site.measure(*case))
            if time.monotonic() + 1.1 * (time.monotonic() - started_at) > deadline:
                break
    text = (
        f"{table(results, args.against)}\n\nMedians and ranges of {number + 1} rounds; "
        f"{report.setting(installation.PYTHON)}, {site.postgres.title}, {', '.join(versions)}."
    )
    is_complete = not (args.rows or args.quick)
    report.publish("applications", text, to_page=is_complete, page=report.SUMMARY)
    print(text)
