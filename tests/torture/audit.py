"""The audit's entry point, and the checks on the history of each job.

A call with no recorded result may or may not have taken effect. The audit reports nothing that
either outcome would explain. Times are system times, except those in rows from the database.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from tests.model.tenants import base_queue, covers
from tests.torture import (
    audit_batches,
    audit_debounce,
    audit_handlers,
    audit_keys,
    audit_limits,
    audit_order,
    audit_records,
    audit_streams,
)
from tests.torture.database import BINDING_QUEUES, PROCESS_QUEUE, is_contention
from tests.torture.history import CLAIM_OPERATIONS, Claim, History, Job, Operation, Row
from tests.torture.journal import Call

# After one of these calls, a job cannot be claimed unless it is revived.
TERMINAL_CALLS = ("ack", "ack_batch", "fail", "cancel", "discard")
INJECTOR_CALLS = (
    "move_clock", "hold", "find_duplicates", "terminate", "kill_child", "ended", "wait_for_workers",
)  # fmt: skip
DEFAULTS = {
    "priority": 0, "max_attempts": 3, "visibility_timeout_s": 300, "backoff_base_s": 5,
    "dead_letter_retention_s": None,
}  # fmt: skip


@dataclass
class Report:
    findings: list[str] = field(default_factory=list)
    stats: Counter[str] = field(default_factory=Counter)


def audit(calls: list[Call], final: dict[str, Any]) -> Report:
    history = History(calls, final)
    report = Report(stats=count_stats(history))
    report.findings += history.inconsistencies
    report.findings += check_errors(history)
    report.findings += audit_handlers.findings(history, final)
    for job in history.jobs.values():
        report.findings += JobAudit(history, job, report.stats).findings()
    report.findings += check_pruning(history)
    report.findings += audit_order.findings(history, report.stats)
    report.findings += audit_keys.findings(history)
    report.findings += audit_limits.findings(history, final, report.stats)
    report.findings += audit_records.findings(history, final, report.stats)
    report.findings += audit_debounce.findings(history, report.stats)
    report.findings += audit_batches.findings(history, final, report.stats)
    report.findings += audit_streams.findings(history, final["effects"], report.stats)
    return report


def count_stats(history: History) -> Counter[str]:
    calls, jobs = history.calls, history.jobs.values()
    operations = [operation for job in jobs for operation in job.operations]
    return Counter(
        {
            "jobs": sum(history.existed(job) is True for job in jobs),
            "jobs rolled back": sum(history.existed(job) is False for job in jobs),
            "jobs dead at the end": sum(bool(job.final) for job in jobs),
            "jobs revived": sum(op.name == "revive" and bool(op.accepted) for op in operations),
            "jobs rescheduled": sum(
                op.name == "reschedule" and bool(op.accepted) for op in operations
            ),
            "enqueues deduplicated": sum(job.deduplicated for job in jobs),
            "calls": sum(c.name not in INJECTOR_CALLS for c in calls),
            "calls aborted": sum(call.happened is False for call in calls),
            "handler runs": sum(call.name == "run" for call in calls),
            "calls of unknown outcome": sum(call.happened is None for call in calls),
            "claims": sum(bool(claim.call.happened) for job in jobs for claim in job.claims),
            "operations accepted": sum(bool(op.accepted) for op in operations),
            "operations refused": sum(op.call.result is False for op in operations),
        }
    )


def check_errors(history: History) -> Iterator[str]:
    for call in history.calls:
        if call.error and not (is_contention(call.error) or is_deadlock(history, call)):
            yield f"{call.name} of {call.actor} failed: {call.error}"
        if call.name == "find_duplicates" and call.result:
            yield f"{call.actor} saw jobs {call.result} in two places"


def is_deadlock(history: History, call: Call) -> bool:
    """Return True for a deadlock that overlaps an explicit transaction, which excuses it.

    Calls that each run in their own transaction must never deadlock.
    """
    return bool(call.error and call.error.startswith("40P01")) and any(
        other.transaction is not None and other.start < call.done and other.end > call.start
        for other in history.calls
    )


def check_pruning(history: History) -> Iterator[str]:
    """Check that the sweeps' prune counts cover all jobs that vanished for no other reason.

    A queue and its tenants are counted together, because one sweep can cover them all.
    """
    for queue in {base_queue(job.queue) for job in history.jobs.values()}:
        sweeps = [c for c in history.named("sweep_expired") if covers(queue, c.arguments["queue"])]
        if any(sweep.happened is None for sweep in sweeps):
            continue
        pruned = sum(sweep.result[1] for sweep in sweeps if sweep.happened)
        gone = sum(
            history.existed(job) is True
            and not job.final
            and not any(operation.may_have_removed for operation in job.operations)
            for job in history.jobs.values()
            if covers(queue, job.queue) and job.options["dead_letter_retention_s"] is not None
        )
        if gone > pruned:
            yield f"{gone} jobs of queue {queue} are gone, and {pruned} were pruned"


class JobAudit:
    def __init__(self, history: History, job: Job, stats: Counter[str]) -> None:
        self.history, self.job, self.stats = history, job, stats
        self.clock = history.clock
        self.claims = {c.attempt: c for c in job.claims if c.call.happened}
        self.revivals = [op.call for op in job.operations if op.name == "revive" and op.possible]

    def findings(self) -> Iterator[str]:
        job, existed = self.job, self.history.existed(self.job)
        if existed is False:
            has_business_row = not job.deduplicated and job.token in self.history.business
            if job.final or job.claims or has_business_row:
                yield f"{job} was rolled back but left a trace"
            return
        if job.enqueue.arguments["business"] and job.token not in self.history.business:
            yield f"{job} was committed without its business row"
        if existed and not job.final and not self.may_be_gone():
            yield f"{job} is lost"
        if len(job.final) > 1:
            yield f"{job} is in two places at the end"
        for claim in job.claims:
            yield from self.check_claim(claim)
        yield from self.check_attempts()
        yield from self.check_leases()
        for operation in job.operations:
            yield from self.check_operation(operation)
        for row in job.final:
            yield from self.check_final_row(row)

    def may_be_gone(self) -> bool:
        """Return True if the job may have been deleted by a call, or pruned after it died."""
        return any(operation.may_have_removed for operation in self.job.operations) or (
            self.job.options["dead_letter_retention_s"] is not None and self.may_have_died()
        )

    def maybe_revived(self, after: Call, before: Call) -> bool:
        """Return True if the job may have been revived between the two calls."""
        return any(r.end > after.start and r.start < before.done for r in self.revivals)

    def may_have_died(self) -> bool:
        """Return True if the job may have failed, expired or used all its attempts."""
        if self.job.options["expires_s"] is not None or self.error_messages("fail"):
            return True
        if self.job.queue in BINDING_QUEUES:  # The binding's own claims are not journaled.
            return True
        known = {claim.attempt for claim in self.job.claims if claim.call.possible}
        unknown = self.history.unknown_claims[self.job.queue]
        return len(known) + len(unknown) >= self.job.max_attempts

    # -- claims

    def check_claim(self, claim: Claim) -> Iterator[str]:
        row, call = claim.row, claim.call
        if "claimed_at" not in row:  # An --exec handler receives only part of the row.
            return
        now = row["claimed_at"]
        if not (
            self.clock.lower_bound(call.start) <= now <= self.clock.upper_bound(call.done)
            and row["claim_expires_at"] == now + self.job.options["visibility_timeout_s"]
            and row["run_at"] <= now
            and (row["expires_at"] is None or now <= row["expires_at"])
            and row["queue"] == call.arguments["queue"] == self.job.queue
            and row["worker_id"] == call.arguments["worker"]
            and row["max_attempts"] == self.job.max_attempts
        ):
            yield f"{self.job} was claimed by {call.actor} as {row}"

    def check_attempts(self) -> Iterator[str]:
        committed = [claim for claim in self.job.claims if claim.call.happened]
        for attempt, times in Counter(claim.attempt for claim in committed).items():
            if times > 1:
                yield f"attempt {attempt} of {self.job} was claimed {times} times"
        released = {
            op.attempt for op in self.job.operations if op.name == "release" and op.possible
        }
        runs = len(self.claims.keys() - released)
        if runs > self.job.max_attempts * (1 + len(self.revivals)):
            yield f"{self.job} ran {runs} times, with max_attempts {self.job.max_attempts}"
        if self.job.queue in BINDING_QUEUES:  # The binding's own claims are not journaled.
            return
        # Each unrecorded attempt must be explained by a claim whose result is unknown.
        last = max([*self.claims, *(row["attempts"] for row in self.job.final)], default=0)
        known = {claim.attempt for claim in self.job.claims if claim.call.possible}
        missing = sorted(set(range(1, last + 1)) - known)
        unknown = self.history.unknown_claims[self.job.queue]
        if len(missing) > sum(call.done > self.job.enqueue.start for call in unknown):
            yield f"attempts {missing} of {self.job} have no recorded claim"

    def check_leases(self) -> Iterator[str]:
        """Check that the job was never claimed while an earlier lease was still valid."""
        for attempt, claim in self.claims.items():
            after = self.claims.get(attempt + 1)
            requeued = any(
                op.name in ("release", "retry") and op.attempt == attempt and op.possible
                for op in self.job.operations
            )
            if not after or requeued or self.maybe_revived(claim.call, after.call):
                continue
            if "claimed_at" not in after.row.keys() & claim.row.keys():
                continue
            if after.row["claimed_at"] <= self.history.earliest_deadline(self.job, claim):
                yield f"attempt {attempt + 1} of {self.job} began while {attempt} was held"

    # -- ack, retry, release, fail, heartbeat, cancel

    def check_operation(self, operation: Operation) -> Iterator[str]:
        call, attempt = operation.call, operation.attempt
        description = f"{call.name} of attempt {attempt} of {self.job} by {call.actor}"
        if self.must_be_accepted(operation):
            self.stats["operations that had to be accepted"] += 1
            if call.result is False:
                yield f"{description} was refused"
        if not operation.accepted:
            return
        for other in self.job.operations:
            if other.name == "fail" and call.name in ("revive", "discard"):
                continue  # These calls apply to dead jobs.
            ended = other.name in TERMINAL_CALLS or (
                other.attempt == attempt and other.name not in ("heartbeat", "reschedule")
            )
            ended = ended and bool(other.accepted) and not self.maybe_revived(other.call, call)
            if ended and other.call.end < call.start:
                yield f"{description} was accepted after {other.name} by {other.call.actor}"
        if call.name in TERMINAL_CALLS:
            for claim in self.job.claims:
                if claim.call.start > call.end and not self.maybe_revived(call, claim.call):
                    yield f"{self.job} was claimed by {claim.call.actor} after {description}"
            if self.job.final and operation.may_have_removed:
                yield f"{self.job} still exists after {description}"
        if call.name == "reschedule":
            yield from self.check_reschedule(call)
        if attempt is not None:
            yield from self.check_fencing(description, call, attempt)
            if call.name == "release" and operation.release_delay_s:
                yield from self.check_delay(description, call, attempt, operation.release_delay_s)

    def check_delay(
        self, description: str, call: Call, attempt: int, delay_s: int
    ) -> Iterator[str]:
        """Check that a job that was released with a delay was not claimed during the delay."""
        after = self.claims.get(attempt + 1)
        if after is None or self.maybe_revived(call, after.call) or self.job.possible("reschedule"):
            return
        if after.row["claimed_at"] < self.clock.lower_bound(call.start) + delay_s:
            yield f"{description} did not delay the job by {delay_s} s"

    def check_reschedule(self, call: Call) -> Iterator[str]:
        """Check that later claims respect the new delay and priority, if nothing changed them."""
        if self.revivals or any(
            op.call is not call and op.call.end > call.start
            for op in self.job.possible("reschedule")
        ):
            return
        delay_s, priority = call.arguments["delay_s"], call.arguments["priority"]
        due = self.clock.lower_bound(call.start) + (delay_s or 0)
        for claim in self.claims.values():
            if claim.call.start > call.end and (
                claim.row["claimed_at"] < due or priority not in (None, claim.row["priority"])
            ):
                yield f"attempt {claim.attempt} of {self.job} ignored reschedule by {call.actor}"

    def check_fencing(self, description: str, call: Call, attempt: int) -> Iterator[str]:
        """Check that an accepted call came from the current attempt, within its lease."""
        for later in self.claims.values():
            if later.attempt > attempt and later.call.end < call.start:
                yield f"{description} was accepted after attempt {later.attempt} had begun"
        if self.clock.lower_bound(call.start) > self.history.latest_deadline(self.job, attempt):
            yield f"{description} was accepted after its deadline"

    def must_be_accepted(self, operation: Operation) -> bool:
        """Return True if the claim was certainly valid and no other call can have interfered."""
        call = operation.call
        claims = [claim for claim in self.job.claims if claim.attempt == operation.attempt]
        if call.name not in CLAIM_OPERATIONS or len(claims) != 1 or call.result is None:
            return False
        [claim] = claims
        visible = claim.call.happened and claim.call.end < call.start
        if not visible and not claim.call.same_transaction(call):
            return False
        if self.job.options["expires_s"] is not None:
            return False  # A sweep may have expired the job.
        deadline = self.history.earliest_deadline(self.job, claim)
        return self.clock.upper_bound(call.done) <= deadline and not any(
            other.name != "heartbeat"
            and other.call is not call
            and other.call.result is not False
            and other.call.start < call.done
            and other.call.end > claim.call.start
            for other in self.job.operations
        )

    # -- Final state

    def check_final_row(self, row: Row) -> Iterator[str]:
        job = self.job
        if row["state"] != "dead":
            yield f"{job} is {row['state']} after the queues were drained"
            return
        priorities = {op.call.arguments["priority"] for op in job.possible("reschedule")}
        for name, default in DEFAULTS.items():
            given = job.options[name]
            if name == "priority" and row[name] in priorities:
                continue
            if row[name] != (default if given is None else given):
                yield f"{job} has {name} {row[name]}, but was given {given}"
        used = row["attempts"] - row["released"]
        if used > job.max_attempts:
            yield f"{job} has used {used} attempts of {job.max_attempts}"
        match row["last_error"]:
            case "expired":
                justified = row["expires_at"] is not None and row["died_at"] > row["expires_at"]
            case "max attempts exceeded":
                justified = used == job.max_attempts
            case "failed":
                justified = None in self.error_messages("fail")
            case error:
                justified = error in self.error_messages("fail", "retry")
        if not justified:
            yield f"{job} died with error {row['last_error']!r} for no reason"
        given = self.error_messages("retry")
        if self.revivals:  # Reviving a job moves its last_error to retry_error.
            given |= {"expired", "failed", "max attempts exceeded"} | self.error_messages("fail")
        if row["retry_error"] is not None and row["retry_error"] not in given:
            yield f"{job} has the retry_error {row['retry_error']!r}, which no call set"

    def error_messages(self, *names: str) -> set[str | None]:
        """Return the error messages that the named calls may have set on the job."""
        messages = {
            op.call.arguments["more"][0]
            for op in self.job.operations
            if op.name in names and op.possible
        }
        if (
            "retry" in names
            and self.job.queue == PROCESS_QUEUE
            and any(self.history.named("kill_child"))
        ):
            messages.add(audit_handlers.KILLED)  # The child may not have journaled the run yet.
        return messages
