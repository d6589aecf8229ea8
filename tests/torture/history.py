"""Reconstructs the history of each job, and bounds on the database clock, from the journals."""

import json
import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Any

from tests.model.drivers import CLAIM_COLUMNS, JOB_COLUMNS
from tests.torture import audit_handlers
from tests.torture.journal import Call
from tests.torture.sql_workload import payload

CLAIM_OPERATIONS = ("ack", "release", "fail", "retry", "heartbeat")

Row = dict[str, Any]


@dataclass
class Claim:
    """One job returned by a claim. `auto_heartbeat` means that unjournaled heartbeats extend it."""

    call: Call
    row: Row
    auto_heartbeat: bool = False

    @property
    def attempt(self) -> int:
        return int(self.row["attempt"])


@dataclass
class Operation:
    """The part of a call, such as an ack, heartbeat, cancel or revive, that affects one job."""

    call: Call
    attempt: int | None  # None for calls that name no attempt, such as cancel.
    accepted: bool | None  # None if unknown.

    @property
    def name(self) -> str:
        return self.call.name

    @property
    def possible(self) -> bool:
        return self.accepted is not False

    @property
    def release_delay_s(self) -> int:
        return int(next(iter(self.call.arguments["more"]), None) or 0)

    @property
    def may_have_removed(self) -> bool:
        """True if this operation may have deleted the job."""
        return self.possible and self.name in ("ack", "ack_batch", "cancel", "discard")


@dataclass
class Job:
    token: str
    enqueue: Call
    deduplicated: bool = False  # Its unique_key matched a waiting job, so no job was created.
    id: int | None = None
    claims: list[Claim] = field(default_factory=list)
    operations: list[Operation] = field(default_factory=list)
    final: list[Row] = field(default_factory=list)  # Its rows in the final database state.

    @property
    def options(self) -> dict[str, Any]:
        options: dict[str, Any] = self.enqueue.arguments["options"]
        return options

    @property
    def queue(self) -> str:
        return str(self.enqueue.arguments["queue"])

    @property
    def max_attempts(self) -> int:
        return int(self.options["max_attempts"] or 3)

    def possible(self, *names: str) -> list[Operation]:
        """Return the operations with these names that may have taken effect."""
        return [op for op in self.operations if op.name in names and op.possible]

    def heartbeats(self, attempt: int) -> Iterator[tuple[Call, int]]:
        """Yield each heartbeat that may have taken effect, with its lease length in seconds."""
        for op in self.operations:
            if op.name == "heartbeat" and op.attempt == attempt and op.possible:
                [extend_s] = op.call.arguments["more"]
                yield op.call, extend_s or self.options["visibility_timeout_s"]

    def __str__(self) -> str:
        return f"job {self.id} ({self.token})"


class Clock:
    """Bounds the database time at a given system time, from the journaled clock changes."""

    def __init__(self, moves: list[Call]) -> None:
        self._requested = self._steps((move.start, move) for move in moves)
        self._done = self._steps((move.done, move) for move in moves if move.happened)

    @staticmethod
    def _steps(moves: Iterable[tuple[float, Call]]) -> list[tuple[float, int]]:
        steps = [(-math.inf, 0)]
        for timestamp, move in sorted(moves, key=lambda step: step[0]):
            steps.append((timestamp, steps[-1][1] + move.arguments["seconds"]))
        return steps

    def lower_bound(self, timestamp: float) -> float:
        return self._at(self._done, timestamp)

    def upper_bound(self, timestamp: float) -> float:
        return self._at(self._requested, timestamp)

    @staticmethod
    def _at(steps: list[tuple[float, int]], timestamp: float) -> float:
        if timestamp == math.inf:
            return math.inf
        return math.floor(timestamp + steps[bisect_right(steps, (timestamp, math.inf)) - 1][1])


class History:
    """The calls of a round, grouped by job. Contradictory records go to `inconsistencies`."""

    def __init__(self, calls: list[Call], final: dict[str, Any]) -> None:
        self.calls = calls
        self.clock = Clock(list(self.named("move_clock")))
        self.business = set(final["business"])
        self.booked = [tuple(row) for row in final["booked"]]
        self.inconsistencies: list[str] = []
        self.jobs: dict[str, Job] = {}
        self.by_id: dict[int, Job] = {}
        self._collect_enqueued()
        self._collect_final([dict(zip(JOB_COLUMNS, row, strict=True)) for row in final["jobs"]])
        self._collect_claims()
        self._collect_runs()
        self._collect_operations()
        # Claims that may have taken effect but have no recorded result, by queue.
        self.unknown_claims: dict[str, list[Call]] = defaultdict(list)
        for call in self.named("claim"):
            if call.possible and call.result is None:
                self.unknown_claims[call.arguments["queue"]].append(call)

    def named(self, *names: str) -> Iterator[Call]:
        return (call for call in self.calls if call.name in names)

    def existed(self, job: Job) -> bool | None:
        """Return whether the job was created, or None if that is unknown.

        If the outcome of the commit was not journaled, the job's business row decides.
        """
        if job.deduplicated:
            return False
        if job.enqueue.happened is None and job.enqueue.arguments["business"]:
            if job.enqueue.result is None and job.options.get("unique_key") is not None:
                # It may have been deduplicated.
                return None if job.token in self.business else False
            return job.token in self.business
        return job.enqueue.happened

    # -- Lease deadlines, which a heartbeat can either extend or shorten

    def earliest_deadline(self, job: Job, claim: Claim) -> float:
        """Return the earliest database time at which the lease may have ended."""
        beats = job.heartbeats(claim.attempt)
        deadlines = [self.clock.lower_bound(beat.start) + seconds for beat, seconds in beats]
        return min([float(claim.row["claim_expires_at"]), *deadlines])

    def latest_deadline(self, job: Job, attempt: int) -> float:
        """Return the latest database time at which the lease may have ended."""
        beats = job.heartbeats(attempt)
        deadlines = [self.clock.upper_bound(beat.done) + seconds for beat, seconds in beats]
        for claim in job.claims:
            if claim.attempt == attempt and claim.call.possible:
                deadlines.append(
                    math.inf if claim.auto_heartbeat else claim.row["claim_expires_at"]
                )
        return max(deadlines, default=math.inf)

    # -- Reading the journals

    def _collect_enqueued(self) -> None:
        for call in self.named("enqueue"):
            for position, token in enumerate(call.arguments["tokens"]):
                deduplicated = call.result is not None and call.result[position] is None
                self.jobs[token] = job = Job(token, call, deduplicated)
                if self.existed(job) and call.result is not None:
                    self._record_id(job, call.result[position])

    def _record_id(self, job: Job, id: int) -> None:
        job.id = job.id or id
        if job.id != id:
            self.inconsistencies.append(f"{job} has the id {id} too")
        elif (other := self.by_id.setdefault(id, job)) is not job:
            self.inconsistencies.append(f"{job} has the id of {other}")

    def _identify(self, id: int, text: str) -> Job | None:
        """Return the job that a payload belongs to, and record its ID."""
        job = self.jobs.get(json.loads(text)["token"])
        if job is not None:
            if text != payload(job.token):
                self.inconsistencies.append(f"{job} has the payload {text}")
            self._record_id(job, id)
        return job

    def _collect_final(self, rows: list[Row]) -> None:
        for row in rows:
            job = self._identify(row["job_id"], row["payload"])
            if job is not None:  # Otherwise it died in an earlier round.
                job.final.append(row)
            elif row["state"] != "dead":
                self.inconsistencies.append(
                    f"job {row['job_id']} is {row['state']}, but not from this round"
                )

    def _collect_claims(self) -> None:
        for call in self.named("claim"):
            for values in call.result or ():
                row = dict(zip(CLAIM_COLUMNS, values, strict=True))
                job = self._identify(row["job_id"], row["payload"])
                if job is None:
                    self.inconsistencies.append(
                        f"job {row['job_id']}, not enqueued in this round, was claimed"
                    )
                else:
                    job.claims.append(Claim(call, row))

    def _collect_runs(self) -> None:
        stopped = audit_handlers.sigterm_times(self)
        killed = {call.arguments["process"] for call in self.named("kill_child")}
        for run in self.named("run"):
            row = run.arguments["row"]
            job = self._identify(row["job_id"], row["payload"])
            if job is None:
                self.inconsistencies.append(
                    f"job {row['job_id']}, not enqueued in this round, was run"
                )
                continue
            job.claims.append(
                Claim(audit_handlers.implied_claim(self, run), row, row["queue"] != "consumed")
            )
            for call in audit_handlers.implied_operations(run, stopped, killed):
                job.operations.append(Operation(call, row["attempt"], None))

    def _collect_operations(self) -> None:
        for call in self.named(*CLAIM_OPERATIONS):
            id, attempt = call.arguments["claim"]
            self._add_operation(call, id, attempt, call.result)
        for call in self.named("ack_batch"):
            claims = call.arguments["claims"]
            for id, attempt in claims:
                # The count identifies the accepted claims only if it is all or none.
                self._add_operation(
                    call, id, attempt, {len(claims): True, 0: False}.get(call.result)
                )
        for call in self.named("cancel", "revive", "discard", "reschedule"):
            self._add_operation(call, call.arguments["id"], None, call.result)
        for call in self.named("book"):
            id, attempt = call.arguments["claim"]
            job = self.by_id[id]
            accepted = (job.token, attempt) in self.booked
            job.operations.append(Operation(replace(call, name="ack"), attempt, accepted))

    def _add_operation(
        self, call: Call, id: int, attempt: int | None, accepted: bool | None
    ) -> None:
        if id in self.by_id:
            if accepted is not False and not call.happened:
                accepted = call.happened
            self.by_id[id].operations.append(Operation(call, attempt, accepted))
