"""Audit checks for the limits of queues, which cover their tenants, and those of each tenant.

Only claims that certainly committed are counted, and only while they were certainly valid. A queue
that stalls is reported by the other checks, because its jobs remain after the drain. A queue that
has lost only some of its slots is found by a last claim, which must get the whole allowance.
"""

import math
from collections import Counter
from collections.abc import Iterator
from typing import Any

from tests.model.tenants import base_queue, is_tenant
from tests.torture.database import LIMITS
from tests.torture.history import Claim, History, Job


def findings(history: History, final: dict[str, Any], stats: Counter[str]) -> Iterator[str]:
    for queue, (concurrency, rate, per_s) in LIMITS.items():
        claims = [
            (job, claim)
            for job in history.jobs.values()
            for claim in job.claims
            if queue in (job.queue, base_queue(job.queue)) and claim.call.happened
        ]
        stats["claims of tenants" if is_tenant(queue) else "limited claims"] += len(claims)
        expected = concurrency or math.inf
        if concurrency:
            yield from check_concurrency(history, queue, claims, concurrency, stats)
        if rate and per_s:
            share = math.ceil(rate / per_s)
            expected = min(expected, share)
            seconds = Counter(claim.row["claimed_at"] for _, claim in claims)
            stats["seconds at the rate limit"] += sum(n == share for n in seconds.values())
            for allowed, length_s in {(share, 1), (rate, per_s)}:
                yield from check_rate(queue, seconds, allowed, length_s)
        if (allowance := final["allowances"].get(queue, expected)) != expected:
            yield f"a claim got {allowance} jobs of the idle queue {queue}, instead of {expected}"


def check_rate(queue: str, seconds: Counter[int], allowed: int, length_s: int) -> Iterator[str]:
    for first in sorted(seconds):
        if (count := sum(seconds[first + offset] for offset in range(length_s))) > allowed:
            yield f"{count} jobs of queue {queue} were claimed within {length_s} s from {first}"


def check_concurrency(
    history: History,
    queue: str,
    claims: list[tuple[Job, Claim]],
    concurrency: int,
    stats: Counter[str],
) -> Iterator[str]:
    """Count the valid claims at each time at which a claim returned.

    Claims of a limited queue run one at a time, so the last of them must have seen all the others,
    even if its own transaction committed later.
    """
    valid: list[tuple[Job, Claim]] = []
    for newest in sorted(claims, key=lambda pair: pair[1].call.done):
        timestamp = newest[1].call.done
        valid = [pair for pair in [*valid, newest] if is_still_valid(history, *pair, timestamp)]
        stats["claims of the last slot"] += len(valid) == concurrency
        if len(valid) > concurrency:
            ids = [job.id for job, _ in valid]
            yield f"jobs {ids} of queue {queue} were claimed at once, at {timestamp}"


def is_still_valid(history: History, job: Job, claim: Claim, timestamp: float) -> bool:
    """Return True if the claim had certainly not ended by the given system time."""
    operations = [
        op
        for op in job.operations
        if op.possible and (op.attempt == claim.attempt or op.name == "cancel")
    ]
    if any(op.name != "heartbeat" and op.call.start <= timestamp for op in operations):
        return False
    # A call that was accepted later proves that the lease lasted, whatever extended it.
    if any(op.accepted and op.name != "cancel" and op.call.start > timestamp for op in operations):
        return True
    # A sweep ends the claim of an expired job.
    deadline = min(history.earliest_deadline(job, claim), claim.row["expires_at"] or math.inf)
    return history.clock.upper_bound(timestamp) <= deadline
