"""Compares the waits of jobs of mixed length with those under an ideal scheduler."""

import heapq
import itertools
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from random import Random
from statistics import fmean
from typing import NamedTuple

from bench.comparison.deployment import Deployment, Site
from bench.comparison.metrics import IDEAL_WAIT, LATE, MEAN_WAIT, Metric
from bench.comparison.program import request_all

WARM_UP_S, SECONDS = 2, 10
LATE_S = 0.25  # after the job's ideal start
SHORT_S, FAN_OUT_S = 0.002, 2.0
MIX = {SHORT_S: 93, 0.2: 5, 1.5: 2}  # percentages by duration


class Call(NamedTuple):
    """An enqueue call. Those of the warm-up have a negative time."""

    at: float
    durations: list[float]


class Job(NamedTuple):
    enqueued_at: float
    seconds: float
    started_at: float


class Scenario(NamedTuple):
    workers: int
    handlers: int  # of each worker
    traffic: Callable[[Random], list[Call]]

    def calls(self, seed: int) -> list[Call]:
        """Begin with short jobs, after which a worker is most likely to prefetch too many."""
        random = Random(seed)
        warm_up = [Call(at, [SHORT_S] * 2) for at in poisson(random, 30, -WARM_UP_S, -0.2)]
        return sorted(warm_up + self.traffic(random))


def poisson(random: Random, rate: int, start: float = 0, end: float = SECONDS) -> Iterator[float]:
    at = start + random.expovariate(rate)
    while at < end:
        yield at
        at += random.expovariate(rate)


def durations(random: Random, jobs: int) -> list[float]:
    return random.choices(list(MIX), list(MIX.values()), k=jobs)


def steady(random: Random, *, rate: int) -> list[Call]:
    return [Call(at, durations(random, 1)) for at in poisson(random, rate)]


def bursts(random: Random, *, jobs: int) -> list[Call]:
    return [Call(at, durations(random, jobs)) for at in range(SECONDS)]


def fan_out(random: Random, *, jobs: int) -> list[Call]:
    """Enqueue so many long jobs at once, twice, among short ones."""
    short = [Call(at, [SHORT_S]) for at in poisson(random, 20)]
    return short + [Call(at, [FAN_OUT_S] * jobs) for at in (0.5, 6.5)]


def ideal_waits(jobs: Sequence[Job], handlers: int) -> Iterator[float]:
    """Start the jobs in order, each as soon as any handler is free."""
    free_at = [0.0] * handlers
    for job in jobs:
        start = max(job.enqueued_at, heapq.heappop(free_at))
        heapq.heappush(free_at, start + job.seconds)
        yield start - job.enqueued_at


def score(jobs: Sequence[Job], handlers: int) -> dict[Metric, float]:
    waits = [job.started_at - job.enqueued_at for job in jobs]
    ideal = list(ideal_waits(jobs, handlers))
    late = [wait > best + LATE_S for wait, best in zip(waits, ideal, strict=True)]
    return {
        MEAN_WAIT: 1000 * fmean(waits),
        IDEAL_WAIT: round(1000 * fmean(ideal), 2),
        LATE: 100 * fmean(late),
    }


def run(deployment: Deployment, calls: Sequence[Call]) -> list[Job]:
    """Make the calls, and return the jobs after the warm-up in their order of arrival."""
    zero, numbers = time.monotonic() - calls[0].at, itertools.count()
    batches = [
        [{"at": 0, "number": next(numbers), "seconds": seconds} for seconds in call.durations]
        for call in calls
    ]
    plan = [(zero + call.at, batch) for call, batch in zip(calls, batches, strict=True)]
    began = deployment.producer.request("enqueue_payloads", plan)
    deployment.wait_for_more(sum(map(len, batches)))
    starts = dict(itertools.chain(*request_all(deployment.workers, "starts")))
    return [
        Job(enqueued_at, payload["seconds"], starts[payload["number"]])
        for call, enqueued_at, batch in zip(calls, began, batches, strict=True)
        if call.at >= 0
        for payload in batch
    ]


def measure(site: Site, scenario: Scenario, calls: Sequence[Call]) -> dict[Metric, float]:
    with ExitStack() as stack:
        deployment = Deployment(site, stack, scenario.workers, scenario.handlers)
        deployment.start()
        return score(run(deployment, calls), scenario.workers * scenario.handlers)
