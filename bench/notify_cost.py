"""What do wakes cost those who enqueue? Jobs a second with them, as part of those without.

    python bench/notify_cost.py [--rounds 5] [--seconds 5]       # PG=18 for another version

On a PostgreSQL of its own, with fsync, 32 clients of pgbench enqueue one by one into a queue: while
nobody listens; while three processes consume that are busy; and while three sleep and find nothing,
since no job is due before tomorrow. Each case is run with alkstore.notify on and off in turn, and
gives one ratio a round. The rates depend on the machine and on what else runs there.
"""

from __future__ import annotations

import argparse
import os
import re
import signal
import subprocess
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from multiprocessing import get_context
from statistics import median

import alkstore
from alkstore import StopToken
from tests.harness.server import Server

CLIENTS = 32
CASES = {"nobody listens": 0, "three are busy": 3, "three sleep": 3}
ENQUEUE = "SELECT alkstore.enqueue('q', '1', delay_s => 86400);"
ASKED = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND mode = 'ShareLock'"


def consume(url: str) -> None:
    stop = StopToken.on_signals(signal.SIGTERM)
    with alkstore.open(url) as store:
        for _ in store.queue("q").consume("consumer", stop=stop):
            stop.wait()


@contextmanager
def consuming(server: Server, case: str) -> Iterator[None]:
    if case == "three are busy":
        server.psql("SELECT alkstore.enqueue_batch('q', '[1, 2, 3]')")
    context = get_context("spawn")
    processes = [context.Process(target=consume, args=[server.url]) for _ in range(CASES[case])]
    for process in processes:
        process.start()
    while server.psql(ASKED) != str(len(processes)):
        time.sleep(0.1)
    try:
        yield
    finally:
        for process in processes:
            process.terminate()
            process.join()


def rate(server: Server, notify: str, seconds: int) -> float:
    """Jobs a second."""
    script = server.folder / "script.sql"
    script.write_text(ENQUEUE)
    pgbench = ["pgbench", "--no-vacuum", "--protocol=prepared", f"--file={script}"]
    pgbench += [f"--client={CLIENTS}", "--jobs=2", f"--time={seconds}"]
    env = os.environ | server.environment | {"PGOPTIONS": f"-c alkstore.notify={notify}"}
    output = subprocess.run(pgbench, env=env, check=True, capture_output=True, text=True).stdout
    if not (found := re.search(r"^tps = ([\d.]+)", output, re.MULTILINE)):
        raise RuntimeError(f"pgbench: {output}")
    return float(found[1])


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5)
    options = parser.parse_args()

    rates: dict[tuple[str, str], list[float]] = defaultdict(list)
    with Server(durable=True) as server:
        alkstore.install(server.url)
        for number in range(options.rounds):
            for case in CASES:
                server.psql("TRUNCATE alkstore._job")
                with consuming(server, case):
                    for notify in ("on", "off") if number % 2 else ("off", "on"):
                        rates[case, notify].append(rate(server, notify, options.seconds))
        print(f"PostgreSQL {server.major}; medians of {options.rounds} rounds")
    print(f"{'':16}{'jobs/s off':>12}{'jobs/s on':>12}{'on/off':>8}{'from':>6}{'to':>6}")
    for case in CASES:
        on, off = rates[case, "on"], rates[case, "off"]
        ratios = [a / b for a, b in zip(on, off, strict=True)]
        print(f"{case:16}{median(off):12.0f}{median(on):12.0f}", end="")
        print(f"{median(ratios):8.2f}{min(ratios):6.2f}{max(ratios):6.2f}")
