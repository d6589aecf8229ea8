"""The audit of the App round. Each check yields its findings, and counts what it has examined.

A task may still be running after its claim has lapsed. Keys and limits are therefore checked on the
claims, including those that stand-ins keep for cancelled jobs, and on the runs that were acked.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from itertools import combinations, pairwise
from typing import Any

from alkstore import Limit
from tests.model.tenants import base_queue, is_tenant
from tests.torture import (
    app_waits,
    audit_app_batches,
    audit_app_counts,
    audit_app_erasure,
    audit_app_status,
    audit_app_stops,
    audit_schedules,
)
from tests.torture.app_history import AppHistory, Job, token_in
from tests.torture.app_tasks import LIMITS, SHARED_LIMITS, TICK
from tests.torture.app_workload import WORKER_ROLES
from tests.torture.audit import Report
from tests.torture.audit_debounce import certainly_before
from tests.torture.audit_handlers import check_processes
from tests.torture.audit_limits import check_rate
from tests.torture.database import is_contention, limit_name
from tests.torture.journal import Call

# The features that must each occur on a child of a batch.
CHILD_FEATURES = {
    "children": lambda job: job.children,
    "a tenant": lambda job: is_tenant(job.queue),
    "a limit": lambda job: limit_name(job.queue) in LIMITS,
    "a serial key": lambda job: "serial_key" in job.options,
    "a unique key": lambda job: "unique_key" in job.options,
    "a continuation": lambda job: job.acked("continue_with"),
    "an expiry": lambda job: any(death.last_error == "expired" for death in job.logged("died")),
    "a lapse": lambda job: any(record.outcome == "lapsed" for record in job.records),
    "a cancel": lambda job: job.state == "cancelled",
    "a revive": lambda job: len(job.logged("added")) > 1,
    "a notice": lambda job: job.named("on_dead"),
}
# A round continues until it has counted each of these.
REQUIRED = (
    *(f"children with {feature}" for feature in CHILD_FEATURES),
    *(f"runs in {role}" for role in WORKER_ROLES),
    "jobs rolled back", "duplicates", "payloads replaced", "serial jobs that waited",
    "debounced jobs that waited", "claims of the last slot", "seconds at the rate limit",
    "scheduled jobs that continued", "debounced jobs that continued", *audit_schedules.REQUIRED,
    "claims of the last shared slot", *audit_app_batches.REQUIRED, *audit_app_erasure.REQUIRED,
    *audit_app_status.REQUIRED, *audit_app_stops.REQUIRED, *audit_app_counts.REQUIRED,
    "payloads corrected", "turns and slots kept after a cancel",
)  # fmt: skip
# The errors that the tasks raise on purpose, and those that the faults cause.
EXPECTED_ERROR = re.compile(
    r"planned |expired|max attempts exceeded|the handler's process was killed by SIGKILL"
    rf"|the claim had expired when|{audit_app_stops.TIMED_OUT}"
    r"|the handler .* at shutdown; its work may be half done"
    r"|(alkstore\.[\w.]*)?(Busy|Unavailable)\b"
)


def audit(calls: list[Call], final: dict[str, Any]) -> Report:
    history, report = AppHistory(calls, final), Report()
    for check in CHECKS:
        report.findings += check(history, report.stats)
    report.findings += check_processes(calls, final)
    report.findings += [f"the round had no {name}" for name in final.get("unexercised", ())]
    return report


def unexercised(stats: Counter[str], engine: str) -> list[str]:
    required = (*REQUIRED, "children at REPEATABLE READ") if engine == "postgres" else REQUIRED
    return [name for name in required if not stats[name]]


def check_enqueues(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A committed call adds each of its jobs once, and any other call adds none."""
    stats["jobs"] += len(history.jobs)
    for token in history.by_token.keys() - history.requests.keys() - {TICK}:
        yield f"{token} was stored, but never enqueued"
    for token, request in history.requests.items():
        queues = [job.queue for job in history.by_token.get(token, ())]
        if not history.committed(request):
            stats["jobs rolled back"] += 1
            if queues:
                yield f"{token} was stored, but its {request.call.name} did not commit"
        elif not queues and "unique_key" in request.options and "debounce_s" not in request.options:
            stats["duplicates"] += 1
            if not any(
                (job.queue, job.options.get("unique_key"))
                == (request.queue, request.options["unique_key"])
                and job.first("claimed", "removed") > history.marks.get(token, 0)
                for job in history.jobs.values()
            ):
                yield f"{token} was dropped as a duplicate, but no job with its key was waiting"
        elif queues != [request.queue]:
            yield f"{token} was committed to {request.queue}, but stored in {queues}"


def check_ends(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """Every job ends, and a run or a call accounts for the way in which it did."""
    dead = set(history.final["dead"])
    for job in history.jobs.values():
        if job.state == "live":
            yield f"{job} is stranded in {job.queue}"
        if job.token is None:
            continue
        cancels, revives = accepted(job.named("cancel")), accepted(job.named("revive"))
        may_be_deleted = 1 in cancels or job.is_in_cancelled_batch or job.is_erasable
        if job.state == "cancelled" and not may_be_deleted:
            yield f"{job} was lost"
        if job.state != "cancelled" and 0 not in cancels:
            yield f"{job} was cancelled, but is {job.state}"
        if len(job.logged("added")) - 1 not in revives:
            yield f"{job} was added {len(job.logged('added'))} times, with {revives[0]} revives"
        if (job.state == "dead") != (job.id in dead) and not job.is_erasable:
            yield f"{job} is {job.state}, but the dead-letter queue disagrees"
        run = job.acked("run")
        if job.state == "done" and not (run and run.result in ("succeed", "continue")):
            yield f"{job} was acked without a successful run"
        failed = [run.arguments["attempt"] for run in job.named("run") if run.result == "fail"]
        for death in job.logged("died"):
            has_expired = death.expires_at is not None and death.expires_at < death.died_at
            has_failed = death.attempt in failed or job.has_outlasted_deploy(death.attempt)
            if death.attempts_left and not (
                has_expired or has_failed or job.has_died_of_child(death)
            ):
                yield f"{job} died with attempts left: {death.last_error}"


def accepted(calls: list[Call]) -> range:
    """Return the possible numbers of these calls that returned True and committed."""
    certain = sum(bool(call.happened and call.result) for call in calls)
    return range(certain, sum(call.possible and call.result is not False for call in calls) + 1)


def check_runs(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """Each run has a claim of its own, which was made before the job expired."""
    claims = [change for change in history.changes if change.kind == "claimed"]
    unused = {(claim.id, claim.attempt): token_in(claim.payload) for claim in claims}
    for run in history.named("run"):
        id, attempt, token = (run.arguments[name] for name in ("id", "attempt", "token"))
        stats[f"runs in {run.actor.rstrip('.0123456789')}"] += 1
        if unused.pop((id, attempt), None) != token:
            yield f"attempt {attempt} of job {id} ({token}) ran without a claim of its own"
    for claim in claims:
        if claim.expires_at is not None and claim.expires_at < claim.claimed_at:
            yield f"{history.jobs[claim.id]} was claimed after it expired"


def check_records(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """The history has one record for each attempt that was not released."""
    for job in history.jobs.values():
        if job.token and job.state != "live":
            released = {change.attempt for change in job.logged("released")}
            ended = [c.attempt for c in job.logged("claimed") if c.attempt not in released]
            stats["records"] += len(job.records)
            recorded = sorted(record.attempt for record in job.records)
            may_be_erased = job.is_erasable and job.state == "cancelled"  # That records nothing.
            if recorded != ended and not (may_be_erased and recorded == ended[:-1]):
                yield f"{job} ended the attempts {ended}, but has records of {recorded}"


def check_batches(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """The rows of a parent's children are deleted with it. audit_app_batches checks the rest."""
    for job in history.jobs.values():
        for child in job.children if job.logged("claimed") else ():
            stats.update(f"children with {n}" for n, has in CHILD_FEATURES.items() if has(child))
            if isolation := child.request.call.arguments.get("isolation"):
                stats[f"children at {isolation}"] += 1
    for id in {row[0] for row in history.final["child_jobs"]} & history.jobs.keys():
        if history.jobs[id].state in ("done", "cancelled"):
            yield f"{history.jobs[id]} is gone, but still has rows in child_jobs"


def check_serial_keys(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    for jobs in audit_schedules.runs_by_schedule(history):  # Their task has overlap=False.
        yield from check_one_at_a_time(jobs, "scheduled", stats)
    for jobs in by_key(history, "serial_key", having="serial_key"):
        yield from check_one_at_a_time(jobs, "serial", stats)
        for earlier, later in combinations(jobs, 2):
            first, second = earlier.request.call, later.request.call
            is_ordered = first is second or certainly_before(first, second)
            if is_ordered and later.first("claimed") < earlier.first("removed"):
                yield f"serial job {later.id} overtook job {earlier.id}"


def check_debouncing(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """Arguments are only replaced by newer ones, and never run after newer ones.

    The last arguments then run, because other checks find each call's job and account for its end.
    """
    for jobs in by_key(history, "unique_key", having="debounce_s"):
        yield from check_one_at_a_time(jobs, "debounced", stats)
        for job in jobs:
            stats["debounced jobs that continued"] += bool(job.acked("continue_with"))
            for old, new in pairwise(job.changes):
                if old.payload != new.payload:
                    stats["payloads replaced"] += 1
                    if old.attempt or is_older(history, new.payload, old.payload):
                        yield f"debounced {job} wrongly got the arguments {token_in(new.payload)}"
        for first, second in pairwise(sorted(c for job in jobs for c in job.logged("claimed"))):
            if is_older(history, second.payload, first.payload):
                yield f"debounced job {first.id} overtook job {second.id}"


def check_corrections(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """Only an accepted set_payload appends its space, and never during a valid claim."""
    for job in history.jobs.values():
        for old, new in pairwise(job.changes):
            if old.payload == new.payload or not str(new.payload).endswith(" "):
                continue
            stats["payloads corrected"] += 1
            if max(accepted(job.named("set_payload"))) == 0:
                yield f"{job} got another payload without a set_payload"
            if (new.claim_expires_at or 0) >= new.now:
                yield f"{job} got another payload while it was running"


def is_older(history: AppHistory, *payloads: str | None) -> bool:
    first, second = (history.requests.get(token_in(payload)) for payload in payloads)
    return bool(first and second and certainly_before(first.call, second.call))


def by_key(history: AppHistory, key: str, having: str) -> list[list[Job]]:
    """Group the jobs that have the option `having` by their queue and key, in order of ID."""
    groups = defaultdict(list)
    for _, job in sorted(history.jobs.items()):
        if having in job.options:
            groups[job.queue, job.options[key]].append(job)
    return list(groups.values())


def check_one_at_a_time(jobs: list[Job], kind: str, stats: Counter[str]) -> Iterator[str]:
    started: dict[int, set[int]] = defaultdict(set)  # each live job's attempts, unless released
    for change in sorted(change for job in jobs for change in job.changes + job.stand_in):
        others = [abs(id) for id, attempts in started.items() if attempts and id != change.id]
        match change.kind:
            case "added" if change.id < 0:
                started[change.id].add(change.attempt)
            case "added":
                stats[f"{kind} jobs that waited"] += bool(others)
            case "claimed":
                started[change.id].add(change.attempt)
                if others:
                    yield f"{kind} job {change.id} was claimed before jobs {others} had ended"
            case "released":
                started[change.id].discard(change.attempt)
            case "removed":
                started.pop(change.id, None)
    runs = sorted((run.start, run.done, job.id) for job in jobs if (run := job.acked("run")))
    for (_, done, first), (start, _, second) in pairwise(runs):
        if start < done:
            yield f"{kind} jobs {first} and {second} ran at the same time"


def check_stand_ins(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """A job that is cancelled while it runs keeps its turn and its slot. An erasure keeps none."""
    for job in history.jobs.values():
        if job.state != "cancelled" or job.is_erasable or job.token is None:
            continue
        removal = job.logged("removed")[-1]
        limits = LIMITS.get(limit_name(job.queue)), SHARED_LIMITS.get(base_queue(job.queue))
        has_slot = any(limit and limit.concurrency for limit in limits)
        was_running = (removal.claim_expires_at or 0) >= removal.now
        if was_running and (has_slot or "serial_key" in job.options):
            stats["turns and slots kept after a cancel"] += 1
            if not job.stand_in:
                yield f"{job} was cancelled while it ran, and gave up its turn or slot at once"


def check_limits(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    def own(job: Job) -> tuple[str, Limit | None]:
        # An erasure deletes the row that keeps the tenant's pace and slots.
        return job.queue, None if job.is_erasable else LIMITS.get(limit_name(job.queue))

    def shared(job: Job) -> tuple[str, Limit | None]:
        return f"{base_queue(job.queue)} and its tenants", SHARED_LIMITS.get(base_queue(job.queue))

    yield from check_claims(history, stats, own, "")
    yield from check_claims(history, stats, shared, "shared ")


def check_claims(
    history: AppHistory,
    stats: Counter[str],
    limit_of: Callable[[Job], tuple[str, Limit | None]],
    kind: str,
) -> Iterator[str]:
    """`limit_of` names the group of jobs that a limit counts together, and returns that limit."""
    leases: dict[str, dict[int, int]] = defaultdict(dict)  # each claim's last second, by job ID
    starts: dict[tuple[str, Limit], Counter[int]] = defaultdict(Counter)
    for change in sorted(history.changes + history.stand_in_changes):
        job = history.jobs[abs(change.id)]
        queue, limit = limit_of(job)
        if job.token is None:  # Notices are exempt from the app's limits.
            continue
        if change.kind in ("claimed", "extended") or (change.kind == "added" and change.id < 0):
            leases[queue][change.id] = change.claim_expires_at
        elif change.kind in ("released", "retried", "removed"):
            leases[queue].pop(change.id, None)
        if change.kind == "claimed" and limit:
            if not job.was_declined(change.attempt):  # That refunds the rate.
                starts[queue, limit][change.claimed_at] += 1
            # A stand-in is added just before its job is removed, so the two count as one.
            valid = sorted({abs(id) for id, until in leases[queue].items() if until >= change.now})
            stats[f"claims of the last {kind}slot"] += len(valid) == limit.concurrency
            if limit.concurrency and len(valid) > limit.concurrency:
                yield f"jobs {valid} of queue {queue} were claimed at once"
    for (queue, (_, rate, per_s)), seconds in starts.items():
        if rate and per_s:
            stats["seconds at the rate limit"] += sum(n == rate for n in seconds.values())
            yield from check_rate(queue, seconds, rate, per_s)


def check_hook(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """The hook runs at least once for each death of a task's job, and for nothing else."""
    died = (c for c in history.changes if c.kind == "died" and token_in(c.payload))
    deaths = Counter((death.id, death.queue, death.died_at) for death in died)
    arguments = (call.arguments for call in history.named("on_dead"))
    reports = Counter((each["id"], each["queue"], each["died_at"]) for each in arguments)
    stats["deaths"] += deaths.total()
    for id, _, died_at in deaths - reports:
        if not history.jobs[id].is_erasable:
            yield f"{history.jobs[id]} died at {died_at}, but the hook did not run"
    for id, queue, died_at in reports.keys() - deaths.keys():
        yield f"the hook ran for job {id} of {queue}, which did not die at {died_at}"


def check_errors(history: AppHistory, stats: Counter[str]) -> Iterator[str]:
    """Deadlocks are expected, because the clients' transactions take locks in any order."""
    for call in history.calls:
        if call.error and (call.error.startswith(("40001", "40P01")) or is_contention(call.error)):
            stats["conflicts"] += 1
        elif call.error:
            yield f"{call.name} of {call.actor} failed: {call.error}"
    for job in history.jobs.values():
        for record in job.records:
            is_expected = not record.error or EXPECTED_ERROR.match(record.error)
            if not (is_expected or job.has_outlasted_deploy(record.attempt)):
                yield f"{job} raised {record.error}"


CHECKS = (
    check_enqueues, check_ends, check_runs, check_records, check_batches, check_serial_keys,
    check_debouncing, check_limits, check_hook, audit_schedules.check_schedules, check_errors,
    *audit_app_batches.CHECKS, audit_app_erasure.check_erasures, *audit_app_status.CHECKS,
    *audit_app_stops.CHECKS, audit_app_counts.check_task_counts, app_waits.check_waits,
    check_corrections, check_stand_ins,
)  # fmt: skip
