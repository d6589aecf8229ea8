"""The audit of the router scenario.

An enqueue without a result may or may not have added a job, so only confirmed jobs are checked.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from itertools import pairwise

from tests.torture.audit import Report
from tests.torture.journal import Call

SHARDS = 3
NEW_TENANTS = frozenset(f"new-{number}" for number in range(900))
MOVED = "moved"


def shard_of(job_id: int) -> int:
    return job_id // 10**14


def named(calls: list[Call], name: str) -> list[Call]:
    return [call for call in calls if call.name == name]


def audit(calls: list[Call]) -> Report:
    enqueues, runs, reads = (named(calls, name) for name in ("enqueue", "run", "read"))
    jobs = [call for call in enqueues if call.happened]
    report = Report()
    report.stats.update(
        jobs=len(jobs), failed_enqueues=len(enqueues) - len(jobs), runs=len(runs), reads=len(reads)
    )
    report.findings += check_runs(jobs, runs)
    report.findings += check_placement(jobs, report.stats)
    report.findings += [
        f"unreadable result: {call.arguments} returned {call.result}"
        for call in reads
        if call.result != ["succeeded", call.arguments["token"]]
    ]
    return report


def check_runs(jobs: list[Call], runs: list[Call]) -> Iterator[str]:
    """Compare first runs only, because an attempt whose lease has expired can run at any time."""
    started: dict[int, float] = defaultdict(lambda: math.inf)
    finished: dict[int, float] = defaultdict(lambda: math.inf)
    for run in runs:
        token = run.arguments["token"]
        started[token] = min(started[token], run.start)
        finished[token] = min(finished[token], run.done)
    keys = defaultdict(list)
    for job in jobs:
        keys[job.arguments["tenant"], job.arguments["key"]].append(job.arguments["token"])
        if finished[job.arguments["token"]] == math.inf:
            yield f"lost job: {job.result} never finished: {job.arguments}"
    for key, tokens in keys.items():
        for earlier, later in pairwise(tokens):
            if started[later] < finished[earlier]:
                yield f"reordered key: in {key}, token {later} started before {earlier} finished"


def check_placement(jobs: list[Call], stats: Counter[str]) -> Iterator[str]:
    shards: dict[str | None, int] = {}
    for job in jobs:
        tenant, shard = job.arguments["tenant"], shard_of(job.result)
        if shards.get(tenant, shard) != shard and tenant != MOVED:
            yield f"split tenant: {tenant} went from shard {shards[tenant]} to {shard}"
        shards[tenant] = shard
    counts = Counter(shards.get(tenant) for tenant in NEW_TENANTS)
    for shard in range(SHARDS):
        stats[f"new_tenants_on_shard_{shard}"] = counts[shard]
        if not 250 <= counts[shard] <= 350:
            yield f"uneven placement: shard {shard} has {counts[shard]} of the new tenants"
