"""How long a producer waits when its primary fails and the standby is promoted immediately.

    python -m bench failover    # PG=18 selects a version

Both servers run with fsync, and both are in the URL. The primary fails between two calls, and then
either refuses connections or does not respond. The producer retries every 10 ms. Times are from the
failure to the next enqueued job, and to the end of `pg_ctl promote`, which polls every 100 ms.
"""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from statistics import median

import alkstore
from bench.harness import options, report
from bench.harness.rounds import interleave
from tests.harness.proxy import Proxy
from tests.harness.standby import Pair, original, paired
from tests.python.helpers.waiting import until

# Whether the standby is synchronous, whether the primary stops responding, and URL parameters.
CASES = {
    "refuses; asynchronous standby": (False, False, ""),
    "refuses; synchronous standby": (True, False, ""),
    "is silent; `connect_timeout=2`": (True, True, "&connect_timeout=2"),
    "is silent": (True, True, ""),
}


def fail_over(pair: Pair, silent: bool, parameters: str) -> tuple[float, float]:
    """Return the seconds until the standby is promoted, and until a job is enqueued."""

    def promote() -> float:
        pair.promote()
        return time.monotonic()

    def enqueue() -> int | None:
        with suppress(alkstore.Unavailable):
            return store.queue("q").enqueue(1)
        return None

    with Proxy("127.0.0.1", pair.primary.port) as proxy, ThreadPoolExecutor(1) as pool:
        url = pair.url.replace(f":{pair.primary.port},", f":{proxy.port},") if silent else pair.url
        with alkstore.open(url + parameters) as store:
            until(enqueue)
            if silent:
                time.sleep(1)  # the pool does not check a connection that was just used
                proxy.swallows = True
            else:
                pair.crash()
            failed_at = time.monotonic()
            promoted_at = pool.submit(promote)
            until(enqueue)
            waited_s = time.monotonic() - failed_at
            return promoted_at.result() - failed_at, waited_s


def main() -> None:
    rounds = options.parser(__doc__, rounds=5).parse_args().rounds

    def measure(case: str) -> tuple[float, float]:
        synchronous, silent, parameters = CASES[case]
        with paired(server, synchronous=synchronous) as pair:
            return fail_over(pair, silent, parameters)

    with original(durable=True) as server:
        results = interleave(CASES, measure, rounds)
    rows = [
        [case, *(f"{median(seconds):.1f} s" for seconds in zip(*times, strict=True))]
        for case, times in results.items()
    ]
    print(f"PostgreSQL {server.major}, medians of {rounds} rounds\n")
    print(report.table(["The old primary", "promoted after", "next job after"], rows))
