"""Audit checks for unique_key, serial_key and paused queues.

The journals give each job an interval in which it was certainly waiting for its first claim, and
one in which it had certainly started but not finished. Waiting intervals must not overlap within a
unique_key, and running intervals must not overlap within a serial_key.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import combinations

from tests.model.tenants import covers
from tests.torture.history import History, Job
from tests.torture.journal import Call

GRACE_S = 5  # How long the server may keep running the call of a client that was killed.

Span = tuple[float, float]


def findings(history: History) -> Iterator[str]:
    for (queue, key), jobs in by_key(history, "unique_key").items():
        added = [job for job in jobs if not job.deduplicated]
        for first, second in overlapping(
            (job, deduplicating_span(history, job, jobs)) for job in added
        ):
            yield f"{first} and {second} were both pending in queue {queue} with unique_key {key}"
        for request in jobs:
            if (
                request.deduplicated
                and request.enqueue.happened
                and not has_matching_job(request, added)
            ):
                yield f"enqueue {request.token} was deduplicated, but no job ran after it"
    for (queue, key), jobs in by_key(history, "serial_key").items():
        for first, second in overlapping((job, running_span(job)) for job in jobs):
            yield f"{first} and {second} overlapped in queue {queue} with serial_key {key}"
        yield from out_of_order(history, jobs)
    yield from claimed_while_paused(history)


def by_key(history: History, option: str) -> dict[tuple[str, str], list[Job]]:
    jobs = defaultdict(list)
    for job in history.jobs.values():
        if (key := job.options.get(option)) is not None:
            jobs[job.queue, key].append(job)
    return jobs


def overlapping(spans: Iterable[tuple[Job, Span]]) -> Iterator[tuple[Job, Job]]:
    certain = [(job, span) for job, span in spans if span[0] < span[1]]
    for (first, a), (second, b) in combinations(certain, 2):
        if max(a[0], b[0]) < min(a[1], b[1]):
            yield first, second


def first_touch(history: History, job: Job) -> float:
    """Return the earliest time at which any call may have claimed or ended the job."""
    unknown = history.unknown_claims[job.queue]
    calls = [*(c.call for c in job.claims), *(op.call for op in job.operations), *unknown]
    return min((call.start for call in calls if call.possible), default=math.inf)


def pending_span(history: History, job: Job) -> Span:
    """Return the interval in which the job was certainly waiting for its first claim."""
    if history.existed(job) is not True or job.options["expires_s"] is not None:
        return math.inf, math.inf
    return job.enqueue.end, first_touch(history, job)


def deduplicating_span(history: History, job: Job, same_key: list[Job]) -> Span:
    """Return the interval in which the job certainly deduplicated enqueues of its key.

    It ends when a deduplicated enqueue starts: if a claim reaches the job while that enqueue is
    uncommitted, the job stops deduplicating.
    """
    since, until = pending_span(history, job)
    found = [r.enqueue for r in same_key if r.deduplicated and r.enqueue.end > since]
    return since, min([until, *(enqueue.start for enqueue in found)])


def has_matching_job(request: Job, jobs: list[Job]) -> bool:
    """Return True if one of `jobs` may have existed, unclaimed, until `request` committed."""
    return any(
        job.enqueue.possible
        and job.enqueue.start <= request.enqueue.done
        and not any(c.call.happened and c.call.done < request.enqueue.closing for c in job.claims)
        for job in jobs
    )


def running_span(job: Job) -> Span:
    """Return the interval from the job's first claim to the earliest time it may have ended."""
    claimed = [claim for claim in job.claims if claim.call.happened]
    if any(row["last_error"] == "max attempts exceeded" for row in job.final):
        return math.inf, math.inf  # An unjournaled claim may have dead-lettered it.
    ends = [
        operation.call.start
        for operation in job.operations
        if operation.possible
        and operation.name not in ("release", "heartbeat", "reschedule")
        and (operation.name != "retry" or (operation.attempt or math.inf) >= job.max_attempts)
    ]
    ends += [claim.call.done for claim in claimed if claim.attempt >= job.max_attempts]
    return min((claim.call.end for claim in claimed), default=math.inf), min(ends, default=math.inf)


def out_of_order(history: History, jobs: list[Job]) -> Iterator[str]:
    known = [job for job in jobs if job.id is not None and history.existed(job)]
    for early, late in combinations(sorted(known, key=lambda job: job.id or 0), 2):
        since, until = pending_span(history, early)
        for claim in late.claims:
            if claim.attempt == 1 and since < claim.call.start and claim.call.done < until:
                yield f"{late} was claimed before {early} with the same serial_key"


def pauses(history: History, queue: str) -> Iterator[tuple[Call, float]]:
    """Yield each pause of the queue or its base queue with its latest possible end.

    An interrupted pause ends with the next one of the same name.
    """
    until: dict[str, float] = {}
    for call in reversed(list(history.named("pause"))):
        if covers(name := call.arguments["queue"], queue):
            if call.happened:
                until[name] = call.end
            yield call, until.get(name, math.inf)


def claimed_while_paused(history: History) -> Iterator[str]:
    calls = list(history.named("pause"))
    interrupted = [call.start for call in calls if not call.happened]
    for pause in calls:
        # The resume call of a recently killed janitor may still take effect.
        if pause.result is None or any(0 < pause.start - start < GRACE_S for start in interrupted):
            continue
        since, until = pause.result
        queue = pause.arguments["queue"]
        for claim in history.named("claim"):
            within = since < claim.start and claim.done < until
            if within and claim.result and covers(queue, claim.arguments["queue"]):
                yield f"a claim by {claim.actor} got jobs of queue {queue}, which was paused"
