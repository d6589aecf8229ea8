"""Joins the log of changes with the journals of the App round."""

import json
import math
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, NamedTuple

from tests.model.history import Record
from tests.model.tenants import MARK
from tests.torture.app_changes import Change
from tests.torture.app_tasks import ERASED, TICK, new_task_of
from tests.torture.journal import Call

DEPLOY_S = 3600  # How long workers leave a job to another version.


def token_in(payload: str | None) -> str | None:
    """Return the token in the payload of a task, or None for a notice."""
    values = json.loads(payload or "{}")
    if "task" not in values:
        return None
    return TICK if values["task"] == TICK else values["args"][0]


@dataclass
class Request:
    """One job that a call of enqueue() or continue_with() asked for."""

    token: str
    options: dict[str, Any]
    call: Call
    parent: Request | None  # Its parent in the same call.
    always: bool

    @property
    def queue(self) -> str:
        inherited = self.call.arguments.get("inherited", "")  # None if the call has opted out.
        # A child with a unique_key is enqueued by itself, and add_children() does not move it.
        if self.parent and inherited is not None and "unique_key" not in self.options:
            inherited = self.parent.queue.partition(MARK)[2]
        tenant = self.options.get("tenant") or inherited
        return MARK.join(filter(None, (self.options["queue"], tenant)))


class Life(NamedTuple):
    """The numbers of a job's changes from an enqueue or revive to its end. A missing one is inf."""

    added: float
    # A revive logs `added` before it locks the parent. Only a later change proves that it has.
    established: float
    started: float
    removed: float


@dataclass(eq=False)
class Job:
    id: int
    queue: str
    token: str | None  # The first one, if the job was debounced.
    request: Request | None
    parent: Job | None = None
    children: list[Job] = field(default_factory=list)
    changes: list[Change] = field(default_factory=list)
    stand_in: list[Change] = field(default_factory=list)  # The changes of its stand-ins.
    records: list[Record] = field(default_factory=list)
    calls: list[Call] = field(default_factory=list)  # Those with its ID as the argument `id`.
    marks: list[Change] = field(default_factory=list)  # The kind is the mark's first word.

    @property
    def options(self) -> dict[str, Any]:
        return self.request.options if self.request else {}

    @property
    def always(self) -> bool:
        return bool(self.request and self.request.always)

    def has_died_of_child(self, death: Change) -> bool:
        """Return whether the error names a child that had failed, and the batch lacks `always`."""
        named = re.match(r"job (\d+) is (dead|cancelled)", death.last_error or "")
        if named is None or self.always:
            return False
        for child in self.children:
            if child.id == int(named[1]):
                has_failed = (
                    child.logged("died") if named[2] == "dead" else child.state == "cancelled"
                )
                return bool(has_failed) and child.first("removed") < death.number
        return False

    @property
    def is_erasable(self) -> bool:
        return self.queue.endswith(MARK + ERASED)

    def logged(self, *kinds: str) -> list[Change]:
        return [change for change in self.changes if change.kind in kinds]

    def first(self, *kinds: str, after: float = 0, before: float = math.inf) -> float:
        """Return the number of the first such change or mark, or inf."""
        numbers = (change.number for change in self.changes + self.marks if change.kind in kinds)
        return min((number for number in numbers if after < number < before), default=math.inf)

    def named(self, name: str) -> list[Call]:
        return [call for call in self.calls if call.name == name]

    def acked(self, name: str) -> Call | None:
        """Return the call with this name that was made during the attempt that was acked."""
        done = [record.attempt for record in self.records if record.outcome == "done"]
        return next((call for call in self.named(name) if call.arguments["attempt"] in done), None)

    def may_be_refused(self, attempt: int) -> bool:
        """Return whether a worker of the old version may have been unable to run this attempt."""
        has_run = any(run.arguments["attempt"] == attempt for run in self.named("run"))
        return bool(new_task_of(self.token)) and not has_run

    def was_declined(self, attempt: int) -> bool:
        is_released = any(change.attempt == attempt for change in self.logged("released"))
        return is_released and self.may_be_refused(attempt)

    def has_outlasted_deploy(self, attempt: int) -> bool:
        """Return whether a worker of the old version was entitled to fail this attempt."""
        return self.may_be_refused(attempt) and any(
            claim.attempt == attempt and claim.claimed_at >= self.changes[0].run_at + DEPLOY_S
            for claim in self.logged("claimed")
        )

    @property
    def state(self) -> str:
        """live, dead, done or cancelled. Any other removal counts as cancelled too."""
        lives = len(self.logged("added"))
        if len(self.logged("removed")) < lives:
            return "live"
        if len(self.logged("died")) == lives:
            return "dead"
        return "done" if any(r.outcome == "done" for r in self.records) else "cancelled"

    @property
    def lives(self) -> list[Life]:
        lives: list[Life] = []
        for added, following in pairwise([*(c.number for c in self.logged("added")), math.inf]):
            revived, started, removed = (
                self.first(kind, after=added, before=following)
                for kind in ("revived", "claimed", "removed")
            )
            lives.append(Life(added, min(revived, started) if lives else added, started, removed))
        return lives

    @property
    def is_in_cancelled_batch(self) -> bool:
        """A failed call counts too, because its earlier steps may have committed."""
        if any(call.possible or not call.transaction for call in self.named("cancel_batch")):
            return True
        return self.parent is not None and self.parent.is_in_cancelled_batch

    def __str__(self) -> str:
        return f"job {self.id} ({self.token or 'a notice'})"


class AppHistory:
    def __init__(self, calls: list[Call], final: dict[str, Any]) -> None:
        self.calls, self.final = calls, final
        log = [Change(*row) for row in final["changes"]]
        self.marks = {change.payload: change.number for change in log if change.kind == "mark"}
        self.schedule_calls = [change for change in log if change.kind == "schedule"]
        self.joined = {change.id for change in log if change.kind == "joined"}
        self.purged = [change for change in log if change.kind == "purged"]
        changes = [c for c in log if c.kind not in ("mark", "schedule", "joined", "purged")]
        self.changes = [change for change in changes if change.id > 0]
        self.stand_in_changes = [change for change in changes if change.id < 0]
        self.requests: dict[str | None, Request] = {}
        self.jobs: dict[int, Job] = {}
        self.by_token: dict[str | None, list[Job]] = defaultdict(list)
        for call in self.named("enqueue", "continue_with"):
            self._collect_requests(call, call.arguments["plans"], None)
        self._collect_jobs()
        for change in log:
            if change.kind == "mark" and " " in change.payload:
                kind, id = change.payload.split()
                self.jobs[int(id)].marks.append(change._replace(kind=kind))
        for job in self.jobs.values():  # A job comes after the one that it continues.
            if parent := self._find_parent(job):
                job.parent = parent
                parent.children.append(job)

    def named(self, *names: str) -> Iterator[Call]:
        return (call for call in self.calls if call.name in names)

    def committed(self, request: Request) -> bool:
        """Return whether the call took effect. If it never returned, the database decides."""
        call = request.call
        first_token = call.arguments["plans"][0][0]
        if call.name == "continue_with":
            job = self.jobs.get(call.arguments["id"])
            in_cancelled_batch = job and job.parent and job.parent.is_in_cancelled_batch
            if in_cancelled_batch and not call.result and not self.by_token.get(first_token):
                return False  # The call acks its job there, but adds nothing.
            return bool(call.result) or (job is not None and job.acked(call.name) is call)
        if call.happened is not None:
            return call.happened
        return first_token in self.marks or bool(self.by_token.get(first_token))

    def _collect_requests(self, call: Call, plans: list[Any], parent: Request | None) -> None:
        for token, _, options, children, always in plans:
            self.requests[token] = Request(token, options, call, parent, always)
            self._collect_requests(call, children, self.requests[token])

    def _collect_jobs(self) -> None:
        for change in self.changes:
            token = token_in(change.payload)
            if change.id not in self.jobs:
                self.jobs[change.id] = Job(change.id, change.queue, token, self.requests.get(token))
            job = self.jobs[change.id]
            job.changes.append(change)
            if token and job not in self.by_token[token]:
                self.by_token[token].append(job)
        for change in self.stand_in_changes:
            self.jobs[-change.id].stand_in.append(change)
        purged = [
            (c.id, c.queue, c.attempt, c.payload, c.last_error, None, 0, 0, 0, None)
            for c in self.purged
        ]
        for record in map(Record._make, [*self.final["records"], *purged]):
            if record.job_id in self.jobs:
                self.jobs[record.job_id].records.append(record)
        for call in self.calls:
            if call.arguments.get("id") in self.jobs:
                self.jobs[call.arguments["id"]].calls.append(call)

    def _find_parent(self, job: Job) -> Job | None:
        if job.request is None:
            return None
        if job.request.parent:
            return next(iter(self.by_token.get(job.request.parent.token, ())), None)
        continued = self.jobs.get(job.request.call.arguments.get("id", 0))
        # A revived child may continue after its parent has started; see check_continuations.
        return continued.parent if continued and job.id in self.joined else None
