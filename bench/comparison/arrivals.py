"""Measures workers that are ahead of their queue, while jobs arrive one at a time."""

import random
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from statistics import median, quantiles
from threading import Event
from typing import NamedTuple

from bench.comparison.deployment import Deployment, Site
from bench.comparison.metrics import LATENCY, P95_LATENCY, Metric
from bench.comparison.program import request_all
from bench.peers import Peer


class Load(NamedTuple):
    rate: int  # jobs per second
    workers: int
    warm_up_s: float
    seconds: float
    commits: int = 0  # per second, by an application that shares the SQLite file


def times(rate: int, start: float, seconds: float) -> list[float]:
    """Pick a random time in each interval, so that no polling is in step with them."""
    return [start + (number + random.random()) / rate for number in range(round(rate * seconds))]


@contextmanager
def application(site: Site, commit_times: list[float]) -> Iterator[None]:
    """Commit a row to an unrelated table of the SQLite file at each time, in a thread."""
    aborted = Event()

    def write() -> None:
        with site.database.connect(site.name) as connection:
            connection.execute("PRAGMA synchronous = NORMAL")
            for at in commit_times:
                if aborted.wait(at - time.monotonic()):
                    return
                connection.execute("INSERT INTO visits VALUES (?)", [at])

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield
            writer.result()
        finally:
            aborted.set()


def latencies(deployment: Deployment, start: float) -> dict[Metric, float]:
    """Leave out the jobs of the warm-up, which carry the time 0 and so seem older than `start`."""
    by_worker = request_all(deployment.workers, "latencies")
    limit_s = time.monotonic() - start
    ms = [1000 * each for found in by_worker for each in found if each < limit_s]
    return {LATENCY: median(ms), P95_LATENCY: quantiles(ms, n=20, method="inclusive")[-1]}


def measure(sites: Sequence[Site], load: Load) -> dict[Peer, dict[Metric, float]]:
    """Put the load on all these sites at the same time."""
    for site in sites if load.commits else ():
        # A later change would make each of the workers' connections parse the schema again.
        with site.database.connect(site.name) as connection:
            connection.execute("CREATE TABLE visits (at REAL)")
    with ExitStack() as stack:
        deployments = {site.peer: Deployment(site, stack, load.workers) for site in sites}
        for each in deployments.values():
            each.start()
        now = time.monotonic()
        start = now + load.warm_up_s
        for site in sites:
            warm_up = times(load.rate, now, load.warm_up_s)
            measured = times(load.rate, start, load.seconds)
            deployments[site.peer].producer.send("enqueue_at", warm_up, measured)
            if load.commits:
                commit_times = times(load.commits, now, load.warm_up_s + load.seconds)
                stack.enter_context(application(site, commit_times))

        def cpu_s_at(moment: float) -> dict[Peer, dict[Metric, float]]:
            time.sleep(max(0, moment - time.monotonic()))
            return {peer: each.cpu_s() for peer, each in deployments.items()}

        before, after = cpu_s_at(start), cpu_s_at(start + load.seconds)
        results = {}
        for peer, each in deployments.items():
            shares = {
                metric: 100 * (used_s - before[peer][metric]) / load.seconds
                for metric, used_s in after[peer].items()
            }
            each.wait_for_more(each.producer.receive())
            results[peer] = shares | latencies(each, start)
        return results
