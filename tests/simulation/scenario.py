"""The deployment that a seed chooses."""

from dataclasses import dataclass, field
from random import Random
from typing import NamedTuple

TENANT_FEATURES = {"tenants", "many tenants", "tenant limit", "shared limit", "notices"}
LIMIT_FEATURES = {"limit", "rate", "tenant limit", "shared limit"}
FEATURES = sorted({
    *TENANT_FEATURES, *LIMIT_FEATURES, "serial keys", "delays", "retries", "few attempts",
    "at_most_once", "priorities",
})  # fmt: skip
# The chance of each mode.
MODES = {
    "events": 0.5,  # see `Operator`
    "backlog": 0.2,  # hundreds of very short jobs and a few long ones, in place of arrivals
    "burst": 0.1,
    "no notifications": 0.15,
    "slow claims": 0.15,  # as beside an old snapshot, so only on PostgreSQL
    "quiet start": 0.1,  # the consumers are idle for a long time before the first job
}


class WorkerPlan(NamedTuple):
    queues: list[str]
    concurrency: int = 1
    drain_s: float = 25.0
    prefetch: int = 100


class LoopsPlan(NamedTuple):
    """consume() loops that share a store."""

    queues: list[str]  # only one
    concurrency: int = 1
    batch: int = 1


@dataclass
class Scenario:
    engine: str
    queues: dict[str, list[str]]  # with their features
    consumers: list[WorkerPlan | LoopsPlan]
    modes: list[str] = field(default_factory=list)
    round_trip_s: float = 0.0003
    seed: int = 0

    def has_tenants(self, queue):
        return not TENANT_FEATURES.isdisjoint(self.queues[queue])

    def has_limit(self, queue):
        return not LIMIT_FEATURES.isdisjoint(self.queues[queue])

    def has_loops(self, queue):
        return any(isinstance(each, LoopsPlan) and queue in each.queues for each in self.consumers)


def from_seed(engine, seed):
    random = Random(f"{engine} {seed}")
    choose = random.choice
    modes = {mode for mode, chance in MODES.items() if random.random() < chance}
    features = FEATURES
    if engine == "sqlite":
        modes -= {"slow claims"}
    if "burst" in modes:  # such workers do not wait for later jobs
        modes = modes - {"events", "quiet start"} | {"backlog"}
        features = [each for each in FEATURES if each not in ("delays", "retries")]
    queues = {
        f"q{number}": sorted(random.sample(features, choose([0, 0, 1, 1, 2, 3])))
        for number in range(choose([1, 1, 1, 2, 2, 3, 6]))
    }
    round_trip_s = choose([0.0003, 0.0003, 0.002, 0.02]) if engine == "postgres" else 0.0002
    scenario = Scenario(engine, queues, [], sorted(modes), round_trip_s, seed)
    for number in range(choose([1, 1, 2, 2, 3, 4])):
        served = [queue for queue in queues if number == 0 or random.random() < 0.8] or ["q0"]
        scenario.consumers.append(WorkerPlan(served, choose([1, 1, 4, 10]), choose([0.1, 25])))
    needs_worker = scenario.has_tenants("q0") or "at_most_once" in queues["q0"] or "burst" in modes
    if not needs_worker and random.random() < 0.3:
        if len(queues) == 1:
            scenario.consumers.pop()
        scenario.consumers.append(LoopsPlan(["q0"], choose([1, 3]), choose([1, 5])))
    return scenario
