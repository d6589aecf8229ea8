"""Latency from a commit to a handler in another process, and the CPU time of idle consumers.

    python -m bench wake-latency                                    # 30 minutes
    python -m bench wake-latency --samples 200 --idle-seconds 10    # 6 minutes

One process enqueues jobs or publishes events, and another receives them with Queue.consume, a
Worker or Stream.consume. It uses SQLite with synchronous FULL and NORMAL, and PostgreSQL with
fsync. Latency is the time from the return of the enqueue call to the start of the handler. The
producer follows a fixed schedule: a job every `--gap-ms` (quiet), or `--rate` jobs a second (busy).

Idle CPU time is measured just after the last job, later, and while another process makes 200
unrelated commits a second. The load average and the enqueue time show how busy the machine was.
"""

import argparse
import os
import signal
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from multiprocessing import get_context
from multiprocessing.connection import Connection
from pathlib import Path
from statistics import median, quantiles
from typing import NamedTuple

import alkstore
from alkstore import Event, JobHandle, StopToken, Worker
from bench.harness import options
from bench.harness.rounds import interleave
from tests.harness.server import Server

REPORT = "report"  # the payload that asks a consumer for its recorded times
REPORT_WITHIN_S = 60
COMMITS_PER_S = 200


class Case(NamedTuple):
    database: str
    target: str
    synchronous: str  # ignored on PostgreSQL
    consumer: str

    @property
    def title(self) -> str:
        return f"{self.database}, {self.consumer}"


class Latencies(NamedTuple):
    enqueue: list[float]  # the duration of the call, including its commit
    handler: list[float]  # from its return to the handler


def consume(case: Case, name: str, reports: Connection) -> None:
    """The consumer process."""
    stop = StopToken.on_signals(signal.SIGTERM)
    started_at: dict[int, float] = {}  # by payload

    def handle(job: JobHandle | Event) -> None:
        now = time.monotonic()
        if job.payload == REPORT:
            reports.send(started_at)
            started_at.clear()
        else:
            started_at[job.payload] = now

    with alkstore.open(case.target, synchronous=case.synchronous) as store:
        if case.consumer == "Worker":
            Worker(store, {name: handle}, stop=stop).run()
        elif case.consumer == "Stream.consume":
            for event in store.stream(name).consume("consumer", batch=10, stop=stop):
                handle(event)
        else:
            for job in store.queue(name).consume("consumer", batch=10, stop=stop):
                handle(job)
                job.ack()


class Consumer:
    """The producer's handle on a consumer process, which has its own queue or stream."""

    def __init__(self, case: Case, name: str, send: Callable[[object], object]) -> None:
        context = get_context("spawn")
        self._send = send
        self._reports, theirs = context.Pipe(duplex=False)
        self._process = context.Process(target=consume, args=(case, name, theirs))
        self._process.start()
        theirs.close()
        self.latencies(20, 1 / 50)  # prepares statements and warms caches

    def latencies(self, samples: int, every_s: float) -> Latencies:
        """Send jobs at the given interval, and return their latencies in milliseconds."""
        called_at, committed_at = [], []
        first_at = time.monotonic()
        for number in range(samples):
            time.sleep(max(0, first_at + number * every_s - time.monotonic()))
            called_at.append(time.monotonic())
            self._send(number)
            committed_at.append(time.monotonic())
        self._send(REPORT)
        if not self._reports.poll(REPORT_WITHIN_S):
            raise RuntimeError(f"no report within {REPORT_WITHIN_S} s")
        started_at = self._reports.recv()
        return Latencies(
            [1000 * (c - a) for a, c in zip(called_at, committed_at, strict=True)],
            [1000 * (started_at[number] - c) for number, c in enumerate(committed_at)],
        )

    def cpu_s(self) -> float:
        """Read the CPU time of all threads from the kernel, so that the process stays idle."""
        assert self._process.pid is not None
        return time.clock_gettime(~self._process.pid << 3 | 2)  # clock_getcpuclockid(3) on Linux

    def close(self) -> None:
        self._process.terminate()
        self._process.join()


@contextmanager
def consumer(case: Case) -> Iterator[Consumer]:
    name = f"{case.title} {os.getpid()}"
    with alkstore.open(case.target, synchronous=case.synchronous) as store:
        streams = case.consumer == "Stream.consume"
        send = store.stream(name).publish if streams else store.queue(name).enqueue
        with closing(Consumer(case, name, send)) as started:
            yield started


def unrelated_commits(target: str, until: Connection) -> None:
    """Commit to another table 200 times a second, until a message arrives."""
    with alkstore.open(target) as store:
        with store.transaction() as tx:
            tx.connection.execute("CREATE TABLE IF NOT EXISTS unrelated (n integer)")
            tx.connection.execute("DELETE FROM unrelated")
            tx.connection.execute("INSERT INTO unrelated VALUES (0)")
        next_at = time.monotonic()
        while not until.poll(max(0, next_at - time.monotonic())):
            next_at += 1 / COMMITS_PER_S
            with store.transaction() as tx:
                tx.connection.execute("UPDATE unrelated SET n = n + 1")


@contextmanager
def beside_unrelated_commits(target: str) -> Iterator[None]:
    context = get_context("spawn")
    theirs, ours = context.Pipe(duplex=False)
    process = context.Process(target=unrelated_commits, args=(target, theirs))
    process.start()
    try:
        yield
    finally:
        ours.send(None)
        process.join()


class Percentiles(NamedTuple):
    p50: float
    p99: float
    max: float

    @classmethod
    def of(cls, values: list[float]) -> Percentiles:
        cuts = quantiles(values, n=100, method="inclusive")
        return cls(cuts[49], cuts[98], max(values))

    def __str__(self) -> str:
        return f"p50 {self.p50:6.2f}  p99 {self.p99:7.2f}  max {self.max:7.2f}"


def measure_latencies(cases: list[Case], args: argparse.Namespace) -> None:
    paces = {"quiet": args.gap_ms / 1000, "busy": 1 / args.rate}

    def measure(case: Case) -> dict[str, Percentiles]:
        results = {}
        with consumer(case) as consuming:
            for pace, every_s in paces.items():
                enqueue, handler = consuming.latencies(args.samples, every_s)
                results[pace] = Percentiles.of(handler)
                load = f"enqueue {median(enqueue):.2f}  load {os.getloadavg()[0]:.1f}"
                print(f"{case.title:30}{pace:7}{results[pace]}  {load}", flush=True)
        return results

    print(f"from commit to handler in ms, {args.samples} samples per round")
    results = interleave(cases, measure, args.rounds)
    print(f"\nmedians of {args.rounds} rounds, and the lowest p50")
    for case, rounds in results.items():
        for pace in paces:
            values = [each[pace] for each in rounds]
            medians = Percentiles(*map(median, zip(*values, strict=True)))
            print(f"{case.title:30}{pace:7}{medians}  lowest {min(values).p50:.2f}")


def measure_idle(cases: list[Case], seconds: float) -> None:
    """Measure the idle consumers of one database at the same time."""
    with ExitStack() as stack:
        consumers = [stack.enter_context(consumer(case)) for case in cases]

        def cpu_s_per_minute() -> list[float]:
            before = [each.cpu_s() for each in consumers]
            time.sleep(seconds)
            return [60 * (c.cpu_s() - b) / seconds for c, b in zip(consumers, before, strict=True)]

        columns = [cpu_s_per_minute(), cpu_s_per_minute()]
        with beside_unrelated_commits(cases[0].target):
            columns.append(cpu_s_per_minute())
    load = os.getloadavg()[0]
    for case, figures in zip(cases, zip(*columns, strict=True), strict=True):
        print(f"{case.title:30}{''.join(f'{f:9.2f}' for f in figures)}  load {load:.1f}")


def main() -> None:
    parser = options.parser(__doc__, rounds=1)
    parser.add_argument("--samples", type=int, default=1000, help="of each case in a round")
    parser.add_argument("--gap-ms", type=float, default=100, help="between jobs when quiet")
    parser.add_argument("--rate", type=float, default=500, help="jobs a second when busy")
    parser.add_argument("--idle-seconds", type=float, default=60)
    parser.add_argument("--url", help="a PostgreSQL database to install alkstore in")
    args = parser.parse_args()

    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        databases = [
            (f"SQLite {mode}", str(Path(folder, f"{mode}.db")), mode) for mode in ("full", "normal")
        ]
        if args.url is None:
            args.url = stack.enter_context(Server(durable=True)).url
        alkstore.install(args.url)
        databases.append(("PostgreSQL", args.url, "full"))
        consumers = ("Queue.consume", "Worker", "Stream.consume")
        cases = [[Case(*database, consumer) for consumer in consumers] for database in databases]
        measure_latencies([case for group in cases for case in group], args)
        print("\nCPU seconds per minute when idle: after work, later, beside unrelated commits")
        for group in cases:
            measure_idle(group, args.idle_seconds)
