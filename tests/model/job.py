"""A job in the reference model, and the properties derived from its fields and the clock."""

import json
from dataclasses import dataclass, field
from typing import NamedTuple

CONDITIONS = ("ready", "delayed", "processing", "lapsed", "expired", "dead", "waiting")


class InvalidOption(Exception):
    """The operation raises AK003 and changes nothing."""


def task_of(payload: str) -> str | None:
    value = json.loads(payload)
    task = value.get("task") if isinstance(value, dict) else None
    return task if isinstance(task, str) else None


def called_task(payload: str) -> str | None:
    """Like `task_of`, but None for data that only has a field of that name."""
    if (task := task_of(payload)) is None:
        return None
    value = json.loads(payload)
    has_arguments = isinstance(value.get("args"), list) or isinstance(value.get("kwargs"), dict)
    return task if has_arguments or len(value) == 1 else None


def have_different_tasks(payload: str, other: str) -> bool:
    """Return True if the two payloads may not share a key."""
    tasks = {called_task(payload), called_task(other)}
    return None not in tasks and len(tasks) == 2


@dataclass
class Child:
    """A row of the view child_jobs."""

    parent_id: int
    queue: str
    outcome: str | None = None


class Batch(NamedTuple):
    """A row of the view batches."""

    job_id: int
    queue: str
    state: str
    total: int
    remaining: int
    succeeded: int
    dead: int
    cancelled: int
    created_at: int
    ended_at: int | None


@dataclass
class Job:
    id: int
    queue: str
    payload: str
    priority: int
    max_attempts: int
    visibility_timeout_s: int
    backoff_base_s: int
    dead_letter_retention_s: int | None
    created_at: int
    run_at: int
    expires_at: int | None
    unique_key: str | None = None
    serial_key: str | None = None
    attempts: int = 0
    released: int = 0
    worker_id: str | None = None
    claimed_at: int | None = None
    claim_expires_at: int | None = None
    retry_error: str | None = None
    last_error: str | None = None
    died_at: int | None = None
    has_lapsed: bool = False  # A claim lapsed and the job was claimed again.
    is_notice: bool = False
    immediate: bool = False  # Has no delay, so it stays ready even if the clock goes back.
    blocked: bool = False  # Waits for its children, or for another job of its serial_key.
    is_parent: bool = False  # Was ever given a child.
    always: bool = False  # Runs even if a child has failed.
    acked_children: int = 0
    lost_results: dict[int, str] = field(default_factory=dict)  # The children's queues, by ID.
    cancelling: bool = False  # Was marked by cancel_batch.
    has_reported: bool = False  # Has called set_progress or set_result.
    progress: str | None = None
    staged: tuple[int, str | None, str | None] = (0, None, None)  # attempt, result, error

    @property
    def state(self) -> str:
        if self.died_at is not None:
            return "dead"
        return "pending" if self.claim_expires_at is None else "processing"

    @property
    def claim(self) -> tuple[str, int, int]:
        """The (queue, job ID, attempt) that identifies the latest claim."""
        return self.queue, self.id, self.attempts

    @property
    def started(self) -> bool:
        return self.attempts_used > 0

    @property
    def waits_for_children(self) -> bool:
        return self.blocked and self.serial_key is None

    @property
    def accepts_children(self) -> bool:
        return self.batch_state == "waiting" and (self.is_parent or self.attempts == 0)

    @property
    def batch_state(self) -> str:
        if self.cancelling:
            return "cancelling"
        return "dead" if self.state == "dead" else "started" if self.started else "waiting"

    @property
    def is_debounced(self) -> bool:
        return (self.serial_key or "").startswith("debounce=")

    @property
    def attempts_used(self) -> int:
        return self.attempts - self.released

    def expired(self, now: int) -> bool:
        return self.expires_at is not None and self.expires_at < now

    def lapsed(self, now: int) -> bool:
        return self.claim_expires_at is not None and self.claim_expires_at < now

    def exhausted(self, now: int) -> bool:
        return self.lapsed(now) and self.attempts_used >= self.max_attempts

    def suspected_poison(self, now: int) -> bool:
        """Return True if a claim has lapsed and exactly one attempt is left."""
        return (self.has_lapsed or self.lapsed(now)) and self.attempts_used == self.max_attempts - 1

    @property
    def alone(self) -> bool:
        return self.has_lapsed and self.attempts_used == self.max_attempts

    def condition(self, now: int) -> str:
        if self.state == "dead":
            return "dead"
        if self.expired(now):
            return "expired"
        if self.blocked:
            return "waiting"
        if self.state == "pending":
            return "delayed" if self.unavailable(now) else "ready"
        return "lapsed" if self.lapsed(now) else "processing"

    @property
    def unavailable_until(self) -> int | None:
        """The last second in which a delay or a lease prevents a claim, if any."""
        if self.claim_expires_at is not None:
            return self.claim_expires_at
        return None if self.immediate else self.run_at - 1

    def unavailable(self, now: int) -> bool:
        return self.unavailable_until is not None and self.unavailable_until >= now

    @property
    def pruned_after(self) -> int | None:
        if self.died_at is None or self.dead_letter_retention_s is None:
            return None
        return self.died_at + self.dead_letter_retention_s

    def unclaim(self) -> None:
        self.worker_id = self.claimed_at = self.claim_expires_at = None
