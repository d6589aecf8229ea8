"""Throughput, latency and table size under a steady load, beside pgmq and graphile-worker.

    make sustained                                # ten minutes for each of the three
    python -m bench sustained --minutes 5 pgmq    # only pgmq

Each contestant gets a new PostgreSQL server with the default memory, autovacuum and checkpoint
settings. Its result is saved in build/bench as soon as it finishes. The table in
bench/README.md is then rewritten from all saved results with the same options, so the
contestants can run in separate invocations.
"""

import json
import math
import time
from collections import Counter
from contextlib import ExitStack
from dataclasses import dataclass
from typing import NamedTuple

from bench.comparison import installation
from bench.comparison.program import Program, request_all
from bench.harness import options, report
from bench.harness.databases import Postgres
from bench.peers import PEERS, Peer
from tests.harness.server import Server

CONTESTANTS = {
    peer.name: peer
    for peer in PEERS
    if peer.engine == "PostgreSQL" and peer.name in ("alkstore", "pgmq", "graphile-worker")
}
PRODUCERS, BATCH = 2, 50
PADDING = 260  # makes a payload of about 300 bytes
STARTUP_S = 2  # for the workers to connect
WINDOW_S = 30
BUCKETS_PER_E = 50  # latencies are counted in buckets that are 2% wide
SIZE = """
    SELECT sum(pg_total_relation_size(oid))::bigint FROM pg_class
    WHERE relkind = 'r' AND relnamespace = %s::regnamespace"""

Histogram = Counter[int]


class Load(NamedTuple):
    rate: int
    seconds: int
    workers: int

    def file(self, name: str) -> str:
        return f"sustained-{name}-{self.rate}-{self.seconds}-{self.workers}.json"


@dataclass
class Result:
    title: str
    conditions: str
    seconds: int  # fewer than planned after an error
    windows: list[Histogram]
    sizes: list[int]  # in bytes, one for each second
    enqueued: int | None = None
    error: str | None = None

    @classmethod
    def from_json(cls, text: str) -> Result:
        result = cls(**json.loads(text))
        result.windows = [histogram(window) for window in result.windows]
        return result

    def row(self) -> list[str]:
        overall = sum(self.windows, Histogram())
        handled, seconds = overall.total(), max(self.seconds, 1)
        enqueued, behind = "-", "-"
        if self.enqueued is not None:
            enqueued, behind = report.short(self.enqueued / seconds), f"{self.enqueued - handled:,}"
        latencies = [percentile_ms(overall, share) for share in (0.5, 0.99)]
        for share in (0.5, 0.99):
            latencies.append(max((percentile_ms(w, share) for w in self.windows), default=math.inf))
        sizes = self.sizes or [0]
        return [
            self.title,
            enqueued,
            report.short(handled / seconds),
            behind,
            *("no job ran" if math.isinf(ms) else report.short(ms) for ms in latencies),
            *(report.short(size / 2**20) for size in (max(sizes), sizes[-1])),
        ]


def histogram(counts: dict[str, int]) -> Histogram:
    return Counter({int(bucket): count for bucket, count in counts.items()})


def percentile_ms(counts: Histogram, share: float) -> float:
    """Return infinity if there were no jobs."""
    remaining = share * counts.total()
    for bucket in sorted(counts):
        remaining -= counts[bucket]
        if remaining <= 0:
            return 1000 * math.exp(bucket / BUCKETS_PER_E)
    return math.inf


def measure(peer: Peer, load: Load) -> Result:
    """An error ends the run, and the result covers the time until then."""
    result = Result(peer.name, installation.conditions(), 0, [], [])
    try:
        result.title += f" {installation.install(peer)}"
        result.conditions = installation.conditions()  # names Node.js once a peer uses it
        with Server(durable=True) as server:
            database = Postgres(server)
            result.conditions += f", {database.title}"
            database.create("sustained")
            run(peer, database, load, result)
    except Exception as error:
        result.error = " ".join(str(error).split())[:200]
    return result


def run(peer: Peer, database: Postgres, load: Load, result: Result) -> None:
    assert peer.table is not None
    schema, url = peer.table.partition(".")[0], database.url("sustained")
    with ExitStack() as stack:
        with Program(peer, url) as installer:
            installer.request("install")
        producers = [stack.enter_context(Program(peer, url)) for _ in range(PRODUCERS)]
        workers = [stack.enter_context(Program(peer, url)) for _ in range(load.workers)]
        connection = stack.enter_context(database.connect("sustained"))
        request_all(producers, "connect")
        request_all(workers, "work")
        start, interval_s = time.monotonic() + STARTUP_S, BATCH / load.rate
        for number, producer in enumerate(producers):
            schedule = start + number * interval_s, start + load.seconds, PRODUCERS * interval_s
            producer.send("enqueue_steadily", *schedule, BATCH, PADDING)
        for second in range(1, load.seconds + 1):
            time.sleep(max(0, start + second - time.monotonic()))
            if (second - 1) % WINDOW_S == 0:
                result.windows.append(Histogram())
            window = result.windows[-1]
            for counts in request_all(workers, "take_histogram", BUCKETS_PER_E):
                window.update(histogram(counts))
            result.sizes.append(connection.execute(SIZE, [schema]).fetchone()[0])
            result.seconds = second
            if second % WINDOW_S == 0:
                report.progress(
                    f"{peer.name}, {second} s: {window.total() / WINDOW_S:,.0f} jobs/s, "
                    f"p50 {percentile_ms(window, 0.5):,.0f} ms, "
                    f"p99 {percentile_ms(window, 0.99):,.0f} ms, {result.sizes[-1] >> 20} MB"
                )
        result.enqueued = sum(producer.receive() for producer in producers)


def markdown(results: list[Result], load: Load) -> str:
    header = ["", "enqueued, jobs/s", "handled, jobs/s", "jobs left at the end"]
    header += ["p50, ms", "p99, ms", f"worst {WINDOW_S} s p50, ms", f"worst {WINDOW_S} s p99, ms"]
    header += ["peak size, MB", "final size, MB"]
    workers = "one worker process" if load.workers == 1 else f"{load.workers} worker processes"
    parts = [
        f"{results[0].conditions}.\n"
        f"{load.rate:,} jobs/s for {load.seconds / 60:.3g} minutes each, with {workers}.",
        report.table(header, [result.row() for result in results]),
    ]
    parts += [f"{r.title} failed after {r.seconds} s: {r.error}" for r in results if r.error]
    return "\n\n".join(parts)


def main() -> None:
    parser = options.parser(__doc__, python=True)
    parser.add_argument("contestants", nargs="*", help=f"any of: {', '.join(CONTESTANTS)} (all)")
    parser.add_argument("--rate", type=options.positive(int), default=5000, help="jobs/s (5000)")
    parser.add_argument("--minutes", type=options.positive(float), default=10, help="each (10)")
    parser.add_argument("--workers", type=options.positive(int), default=1, help="processes (1)")
    parser.add_argument("--quick", action="store_true", help="three seconds each, as a smoke test")
    args = parser.parse_intermixed_args()
    if unknown := sorted(set(args.contestants) - set(CONTESTANTS)):
        parser.error(f"unknown contestant {unknown[0]!r}; choose from {', '.join(CONTESTANTS)}")
    load = Load(args.rate, 3 if args.quick else math.ceil(60 * args.minutes), args.workers)

    installation.create_environment(args.python)
    files = [report.RESULTS / load.file(name) for name in CONTESTANTS]
    for name in args.contestants or CONTESTANTS:
        report.save(load.file(name), json.dumps(vars(measure(CONTESTANTS[name], load))))
        results = [Result.from_json(file.read_text()) for file in files if file.exists()]
        text = markdown(results, load)
        report.publish("sustained", text, to_page=not args.quick)
    print(text)
