"""How long does a producer wait when its primary dies, and the standby is promoted at once?

    python bench/failover.py [--rounds 5]       # PG=18 for another version

Two servers of its own, with fsync, both in the URL. The primary dies between two calls, and then
refuses connections, or is silent. The producer tries every 10 ms. Told are the seconds from the
death to its next job, and to the end of `pg_ctl promote`, which looks ten times a second.
"""

from __future__ import annotations

import argparse
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from statistics import median

import alkstore
from tests.harness.standby import Pair, original, paired
from tests.python.helpers.proxy import Proxy
from tests.python.helpers.waiting import until

# Whether the standby is synchronous, whether the primary falls silent, and more for the URL.
CASES = {
    "refuses; asynchronous standby": (False, False, ""),
    "refuses; synchronous standby": (True, False, ""),
    "is silent; `connect_timeout=2`": (True, True, "&connect_timeout=2"),
    "is silent": (True, True, ""),
}


def fail_over(pair: Pair, silent: bool, options: str) -> tuple[float, float]:
    """The seconds until the standby is promoted, and until a job is enqueued."""

    def promote() -> float:
        pair.promote()
        return time.monotonic()

    def enqueue() -> int | None:
        with suppress(alkstore.Unavailable):
            return store.queue("q").enqueue(1)
        return None

    with Proxy("127.0.0.1", pair.primary.port) as proxy, ThreadPoolExecutor(1) as pool:
        url = pair.url.replace(f":{pair.primary.port},", f":{proxy.port},") if silent else pair.url
        with alkstore.open(url + options) as store:
            until(enqueue)
            if silent:
                proxy.swallows = True
            else:
                pair.crash()
            died_at = time.monotonic()
            promoted_at = pool.submit(promote)
            until(enqueue)
            waited_s = time.monotonic() - died_at
            return promoted_at.result() - died_at, waited_s


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--rounds", type=int, default=5)
    rounds = parser.parse_args().rounds
    with original(durable=True) as server:
        print(f"On PostgreSQL {server.major}, promoted at once; medians of {rounds} rounds:\n")
        print("| the old primary | promoted after | the next job after |\n|---|---|---|")
        for case, (synchronous, silent, options) in CASES.items():
            found = []
            for _ in range(rounds):
                with paired(server, synchronous=synchronous) as pair:
                    found.append(fail_over(pair, silent, options))
            promoted_s, waited_s = map(median, zip(*found, strict=True))
            print(f"| {case} | {promoted_s:.1f} s | {waited_s:.1f} s |", flush=True)
