"""Enqueue throughput on PostgreSQL with wake-up notifications, as a ratio to that without.

    python -m bench notify-cost    # PG=18 selects a version

32 pgbench clients enqueue single jobs on a server with fsync: without listeners, with three busy
consumer processes, and with three idle ones, for which no job is due until tomorrow. The last case
spreads those jobs over 50 tenants, for three idle workers. Each round runs every case with
alkstore.notify on and off.
"""

import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import product
from multiprocessing import get_context
from statistics import median

import alkstore
from alkstore import StopToken, Worker
from bench.harness import options, pgbench, report
from bench.harness.rounds import interleave, ratio
from tests.harness.server import Server

CLIENTS = 32
TENANTS = "three idle workers, 50 tenants"
CASES = {"no listeners": 0, "three busy consumers": 3, "three idle consumers": 3, TENANTS: 3}
ENQUEUE = "SELECT alkstore.enqueue('q', '1', delay_s => 86400);"
FOR_TENANT = ENQUEUE.replace("'q'", "'q/tenant=' || floor(50 * random())")
LISTENERS = """
    SELECT count(DISTINCT pid) FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock'"""


def consume(url: str) -> None:
    stop = StopToken.on_signals(signal.SIGTERM)
    with alkstore.open(url) as store:
        for _ in store.queue("q").consume("consumer", stop=stop):
            stop.wait()


def work(url: str) -> None:
    stop = StopToken.on_signals(signal.SIGTERM)
    with alkstore.open(url) as store:
        Worker(store, {"q": lambda job: None}, tenants=True, stop=stop).run()


@contextmanager
def consuming(server: Server, case: str) -> Iterator[None]:
    if case == "three busy consumers":
        server.psql("SELECT alkstore.enqueue_batch('q', '[1, 2, 3]')")
    context = get_context("spawn")
    target = work if case == TENANTS else consume
    processes = [context.Process(target=target, args=[server.url]) for _ in range(CASES[case])]
    for process in processes:
        process.start()
    while server.psql(LISTENERS) != str(len(processes)):
        time.sleep(0.1)
    try:
        yield
    finally:
        for process in processes:
            process.terminate()
            process.join()


def main() -> None:
    parser = options.parser(__doc__, rounds=5)
    parser.add_argument("--seconds", type=options.positive(int), default=5)
    parser.add_argument("--tenants", action="store_true", help="run only the case with tenants")
    args = parser.parse_args()
    cases = [TENANTS] if args.tenants else list(CASES)

    def jobs_per_s(case: tuple[str, str]) -> float:
        listeners, notify = case
        size = f"--client={CLIENTS}", f"--time={args.seconds}"
        server.psql("TRUNCATE alkstore._job")
        with consuming(server, listeners):
            settings = f"-c alkstore.notify={notify}"
            script = FOR_TENANT if listeners == TENANTS else ENQUEUE
            return pgbench.transactions_per_s(server, script, *size, settings=settings)

    with Server(durable=True) as server:
        alkstore.install(server.url)
        rates = interleave(product(cases, ("off", "on")), jobs_per_s, args.rounds)
    rows = []
    for case in cases:
        off, on = rates[case, "off"], rates[case, "on"]
        rows.append([case, report.short(median(off)), report.short(median(on)), ratio(on, off)])
    print(f"PostgreSQL {server.major}, medians of {args.rounds} rounds\n")
    print(report.table(["", "off, jobs/s", "on, jobs/s", "ratio"], rows))
