"""A peer's producer and its workers with default options, warmed up for a measurement."""

import time
from contextlib import ExitStack
from typing import NamedTuple

from bench.comparison.contestant import wait_for
from bench.comparison.metrics import SERVER_CPU, WORKER_CPU, Metric
from bench.comparison.program import TIMEOUT_S, PeerError, Program, request_all
from bench.harness.databases import Database, Postgres
from bench.peers import Peer

WARM_UP_JOBS, WARM_UP_JOB_S = 20, 0.02  # for each worker


class Site(NamedTuple):
    """A peer's installed queue. No other peer uses its server."""

    peer: Peer
    database: Database
    name: str
    waiting_jobs: int = 0


class Deployment:
    def __init__(
        self, site: Site, stack: ExitStack, workers: int, handlers: int | None = None
    ) -> None:
        self._site, self._handlers = site, workers * (handlers or 1)
        self._jobs = site.waiting_jobs
        workload = f"defaults-{handlers}" if handlers else "defaults"
        self.producer, *self.workers = (
            stack.enter_context(Program(site.peer, site.database.url(site.name), workload))
            for _ in range(1 + workers)
        )

    def start(self) -> None:
        """Start the workers, and enqueue backlogs until each has run `WARM_UP_JOBS` jobs.

        These jobs sleep, because one worker could take all empty ones while the others stand by.
        """
        self.producer.request("connect")
        request_all(self.workers, "work")
        backlog = [{"at": 0, "seconds": WARM_UP_JOB_S}] * WARM_UP_JOBS * self._handlers
        deadline = time.monotonic() + TIMEOUT_S
        while min(handled := request_all(self.workers, "handled")) < WARM_UP_JOBS:
            if time.monotonic() > deadline:
                raise PeerError(
                    f"{self._site.peer} did not warm up: its workers ran {handled} jobs"
                )
            self.producer.request("enqueue_payloads", [(0, backlog)])
            self.wait_for_more(len(backlog))

    def wait_for_more(self, jobs: int) -> None:
        """Wait until so many jobs have started, in addition to those of earlier calls."""
        self._jobs += jobs
        _, handled = wait_for(self.workers, self._jobs, TIMEOUT_S)
        if handled < self._jobs:
            raise PeerError(f"{self._site.peer} ran only {handled} of {self._jobs} jobs")

    def cpu_s(self) -> dict[Metric, float]:
        used = {WORKER_CPU: sum(worker.cpu_s() for worker in self.workers)}
        if isinstance(self._site.database, Postgres):
            used[SERVER_CPU] = self._site.database.cpu_s()
        return used
