"""Measures workers that are ahead of their queue, while jobs arrive one at a time."""

from __future__ import annotations

import random
import time
from collections.abc import Sequence
from contextlib import ExitStack
from statistics import median, quantiles
from typing import NamedTuple

from bench.comparison.contestant import WORKER_TIMEOUT_S, wait_for
from bench.comparison.metrics import LATENCY, P95_LATENCY, SERVER_CPU, WORKER_CPU, Metric
from bench.comparison.program import PeerError, Program, request_all
from bench.harness.databases import Database, Postgres
from bench.peers import Peer


class Load(NamedTuple):
    rate: int  # jobs per second
    workers: int
    warm_up_s: float
    seconds: float

    def times(self, start: float, seconds: float) -> list[float]:
        """Put one job at a random time in each interval, so that no polling is in step with it."""
        jobs = round(self.rate * seconds)
        return [start + (number + random.random()) / self.rate for number in range(jobs)]


class Site(NamedTuple):
    """A peer's installed queue. No other peer uses its server."""

    peer: Peer
    database: Database
    name: str


class Deployment:
    """The producer and the workers of one site."""

    def __init__(self, site: Site, load: Load, stack: ExitStack) -> None:
        self._site = site
        self.producer, *self._workers = (
            stack.enter_context(Program(site.peer, site.database.url(site.name), "defaults"))
            for _ in range(1 + load.workers)
        )

    def start(self) -> None:
        self.producer.request("connect")
        self.producer.request("enqueue_at", [0], [])
        request_all(self._workers, "work")
        wait_for(self._workers, 1, WORKER_TIMEOUT_S)

    def cpu_s(self) -> dict[Metric, float]:
        used = {WORKER_CPU: sum(worker.cpu_s() for worker in self._workers)}
        if isinstance(self._site.database, Postgres):
            used[SERVER_CPU] = self._site.database.cpu_s()
        return used

    def latencies(self, start: float) -> dict[Metric, float]:
        """Wait for all measured jobs. The others carry the time 0, so they seem older."""
        jobs = self.producer.receive()
        deadline = time.monotonic() + 3 * WORKER_TIMEOUT_S
        while time.monotonic() < deadline:
            by_worker = request_all(self._workers, "latencies")
            limit_s = time.monotonic() - start
            ms = [1000 * each for found in by_worker for each in found if each < limit_s]
            if len(ms) >= jobs:
                request_all(self._workers, "handled")  # raises if a worker has stopped
                p95 = quantiles(ms, n=20, method="inclusive")[-1]
                return {LATENCY: median(ms), P95_LATENCY: p95}
            time.sleep(0.1)
        raise PeerError(f"{self._site.peer} ran only {len(ms)} of {jobs} jobs")


def measure(sites: Sequence[Site], load: Load) -> dict[Peer, dict[Metric, float]]:
    """Put the load on all these sites at the same time."""
    with ExitStack() as stack:
        deployments = {site.peer: Deployment(site, load, stack) for site in sites}
        for each in deployments.values():
            each.start()
        start = time.monotonic() + load.warm_up_s
        for each in deployments.values():
            warm_up = load.times(start - load.warm_up_s, load.warm_up_s)
            each.producer.send("enqueue_at", warm_up, load.times(start, load.seconds))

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
            results[peer] = shares | each.latencies(start)
        return results
