"""Audit checks for claim order: a claim must return the first ready jobs that it can see.

The order within one claim's result is always checked. Skipped jobs are detected only for a claim
that overlapped no other activity on its queue, and only among jobs that were ready, visible and
untouched from before the second in which the claim started until after it returned.

On PostgreSQL, a claim may resume scanning where the session's previous claim in the same second
stopped. That earlier claim may have skipped locked rows, so it must have been uncontended too.
"""

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass

from tests.model.drivers import CLAIM_COLUMNS
from tests.model.tenants import covers
from tests.torture import audit_keys
from tests.torture.audit_keys import GRACE_S
from tests.torture.database import BINDING_QUEUES, LIMITS
from tests.torture.history import Claim, Clock, History, Job, Operation, Row
from tests.torture.journal import Call

Rank = tuple[float, int, int]


@dataclass
class IdleInterval:
    """An interval in which a job was certainly in its queue and untouched."""

    job: Job
    start: float
    end: float
    ready_from: float
    rank: Rank


def rank(row: Row) -> Rank:
    return -row["priority"], row["run_at"], row["job_id"]


def rows(claim: Call) -> list[Row]:
    return [dict(zip(CLAIM_COLUMNS, row, strict=True)) for row in claim.result or ()]


def findings(history: History, stats: Counter[str]) -> Iterator[str]:
    for call in history.named("claim"):
        ranks = [rank(row) for row in rows(call)]
        if ranks != sorted(ranks):
            yield f"a claim by {call.actor} has its jobs out of order: {ranks}"
    for queue in {job.queue for job in history.jobs.values()} - set(BINDING_QUEUES):
        intervals = sorted(
            (
                interval
                for job in history.jobs.values()
                if job.queue == queue
                for interval in idle_intervals(history, job)
            ),
            key=lambda interval: interval.start,
        )
        waiting: list[IdleInterval] = []
        for call in uncontended_claims(history, queue):
            while intervals and intervals[0].start < call.start:
                waiting.append(intervals.pop(0))
            waiting = [interval for interval in waiting if interval.end > call.start]
            if call.result or queue not in LIMITS:  # A limit can explain an empty result.
                yield from check_skipped(history.clock, call, waiting, stats)


def check_skipped(
    clock: Clock, call: Call, waiting: list[IdleInterval], stats: Counter[str]
) -> Iterator[str]:
    taken = rows(call)
    # Not claimed_at: PostgreSQL reads the clock again after it has picked the jobs.
    now = clock.lower_bound(call.start)
    # An empty result ranks after every ready job.
    last = max((rank(row) for row in taken), default=(math.inf, 0, 0))
    for interval in waiting:
        if (
            interval.end > call.done
            and interval.ready_from < now
            and clock.upper_bound(interval.start) < now
        ):
            stats["pairs in order"] += 1
            if interval.rank < last:
                yield (
                    f"a claim by {call.actor} at {call.start} skipped {interval.job}, "
                    f"ready since {interval.ready_from}, now {now}"
                )


def uncontended_claims(history: History, queue: str) -> Iterator[Call]:
    """Yield the claims that overlapped no other claim, sweep, lock, pause or change of limits."""
    windows: list[tuple[float, float, Call]] = []
    for call in history.named("claim", "sweep_expired", "set_limit"):
        name = call.arguments["queue"]
        if name == queue or (call.name == "sweep_expired" and covers(name, queue)):
            # The call of a killed process may have kept running on the server.
            end = call.start + GRACE_S if call.end == math.inf else call.end
            windows.append((call.start, end, call))
    windows += [(hold.start, hold.done + GRACE_S, hold) for hold in history.named("hold")]
    windows += [(pause.start, until, pause) for pause, until in audit_keys.pauses(history, queue)]
    windows.sort(key=lambda window: window[0])
    latest = -math.inf
    starts = [*(start for start, *_ in windows), math.inf]
    contended: set[tuple[str, int]] = set()  # (actor, second) of contended claims
    for (start, end, call), next_start in zip(windows, starts[1:], strict=True):
        if call.name == "claim" and call.result is not None:
            # An empty claim scanned the whole queue, and leaves no position to resume from.
            picked_from = int(history.clock.lower_bound(call.start))
            seconds = {
                (call.actor, second)
                for row in rows(call)[:1]
                for second in range(picked_from, int(row["claimed_at"]) + 1)
            }
            if latest >= start or end >= next_start:
                contended |= seconds
            elif not seconds & contended:
                yield call
        latest = max(latest, end)


def idle_intervals(history: History, job: Job) -> Iterator[IdleInterval]:
    if not job.enqueue.happened or job.options["expires_s"] is not None:
        return  # A sweep may expire the job at any time.
    if job.options.get("serial_key") is not None or job.options.get("unique_key") is not None:
        return  # It may be blocked by its serial_key or by an uncommitted duplicate enqueue.
    if any(op.name == "reschedule" for op in job.operations):
        return  # Its rank may have changed.
    touches: list[Claim | Operation] = [*job.claims, *job.operations]
    ready_from = _ready_after_enqueue(history.clock, job)
    start, attempt = job.enqueue.end, 0
    for touch in sorted(touches, key=lambda touch: touch.call.start):
        call = touch.call
        after = _next_claim(job, start)
        # A gap in attempt numbers means that an unrecorded claim held the job in between.
        if ready_from is not None and after and after["attempt"] == attempt + 1:
            yield IdleInterval(job, start, call.start, ready_from, rank(after))
        # If two calls overlap, their order is unknown.
        ready_from = None if call.start < start else _ready_after(history.clock, job, touch)
        start = max(start, call.end)
        if isinstance(touch, Claim) and call.happened:
            attempt = touch.attempt
    # Every job is drained in the end, so no idle interval follows the last call.


def _next_claim(job: Job, timestamp: float) -> Row | None:
    """Return the row of the next claim, which shows the job's run_at before that claim."""
    later = [claim for claim in job.claims if claim.call.start > timestamp]
    return min(later, key=lambda claim: claim.call.start).row if later else None


def _ready_after_enqueue(clock: Clock, job: Job) -> float | None:
    """Return the database time from which the new job was certainly ready."""
    delay_s, run_at = job.options["delay_s"], job.options["run_at"]
    if delay_s is None and run_at is not None:
        return float(run_at)
    return clock.upper_bound(job.enqueue.done) + (delay_s or 0)


def _ready_after(clock: Clock, job: Job, touch: Claim | Operation) -> float | None:
    """Return the database time from which the job was certainly ready after `touch`, if known."""
    if isinstance(touch, Claim):
        # If the last attempt lapses, the next claim may dead-letter the job.
        last = touch.attempt >= job.max_attempts
        return None if last or not touch.call.happened else float(touch.row["claim_expires_at"])
    if touch.accepted and touch.name == "release":
        return clock.upper_bound(touch.call.done) + touch.release_delay_s
    if touch.accepted and touch.name == "revive":
        return clock.upper_bound(touch.call.done)
    # A retry of the last attempt dead-letters the job.
    last = (touch.attempt or math.inf) >= job.max_attempts
    if touch.accepted and touch.name == "retry" and not last:
        delay_s = touch.call.arguments["more"][1]
        return None if delay_s is None else clock.upper_bound(touch.call.done) + float(delay_s)
    return None
