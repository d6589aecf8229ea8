"""The profile in which every step acts on the same jobs, and a count of the features that meet.

Give each new step a weight in MIXED_WEIGHTS. If it adds a feature of jobs, add that to FEATURES.
"""

import inspect
from annotationlib import Format
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from itertools import combinations
from random import Random
from typing import Any

from tests.model.job import Job
from tests.model.reference import Model
from tests.model.state_machine import StateMachine
from tests.model.tenants import is_tenant

MIXED_WEIGHTS = {
    "enqueue": 12, "enqueue_unique": 12, "enqueue_batch": 3, "use_reserved_name": 1,
    "reschedule": 6, "set_payload": 4, "replace_job": 12, "debounce": 8,
    "enqueue_parent": 8, "add_children": 24, "end_related": 8, "run_parent": 8,
    "fail_child": 4, "run_anyway": 2,
    "fail_and_revive": 6, "mark_batch": 4, "cancel_batch": 4, "get_batch": 1, "get_parent": 1,
    "claim": 4, "claim_for_tenant": 4, "claim_with_capacity": 3, "claim_with_key_prefetch": 3,
    "enqueue_once": 2, "claim_next": 3, "ack_jobs": 2,
    "find_claims": 2, "claim_job": 4, "end_claims": 2, "recover_claims": 2,
    "ack": 4, "ack_batch": 2, "settle_batch": 4, "retry": 5, "release": 2, "snooze": 2, "fail": 3,
    "heartbeat": 2, "claim_and_fail": 8,
    "cancel": 2, "cancel_claimed": 2, "revive": 12, "discard": 2, "pause_or_resume": 1,
    "sweep_expired": 3, "sweep_in_batches": 3,
    "set_limit": 2, "set_prefix_limit": 2, "set_history": 2, "set_dead_notice": 2, "get_history": 1,
    "is_notice": 2, "set_shared_limit": 2, "erase_tenant": 1, "purge_history": 1,
    "read_job_details": 2, "set_progress": 3, "set_result": 3, "report_and_settle": 6,
    "get_status": 1, "get_child_results": 2,
    "schedule": 1, "set_schedule": 3, "extend_calendar": 1, "unschedule": 1, "fire_schedules": 1,
    "trigger_schedule": 3, "trigger_run": 3, "pause_or_resume_schedule": 1, "reach_boundary": 2,
    "publish": 1, "subscribe": 1, "unsubscribe": 1, "read_stream": 1, "save_offset": 1,
    "trim_stream": 1,
    "move_clock": 3, "correct_clock": 1, "jump_to_deadline": 10, "lapse_claim": 4,
    "begin_or_savepoint": 2, "commit_or_rollback": 4,
}  # fmt: skip
# Each run starts with these steps. Otherwise most of its jobs would end before any setting exists.
FIRST_STEPS = (
    "set_history",
    "set_dead_notice",
    "set_limit",
    "set_prefix_limit",
    "set_shared_limit",
    "set_schedule",
)
LAST_STEPS = ("erase_tenant",) * 2  # By then, the jobs have had the most features.
STEPS_PER_RUN = 125
MAX_LIVE = 10  # Leaves room for a batch beside notices and scheduled jobs.

# Whether a feature applies to a job at this moment.
FEATURES: dict[str, Callable[[Model, Job], object]] = {
    "parent": lambda model, job: job.waits_for_children,
    "child": lambda model, job: job.id in model.children,
    "tenant": lambda model, job: is_tenant(job.queue),
    "unique key": lambda model, job: job.unique_key,
    "serial key": lambda model, job: job.serial_key,
    "limit": lambda model, job: job.state == "processing" and job.queue in model.limits,
    "shared limit": lambda model, job: job.state == "processing" and model.shared_limit(job.queue),
    "expiry": lambda model, job: job.expired(model.now),
    "lapse": lambda model, job: job.state == "processing" and job.lapsed(model.now),
    "history": lambda model, job: any(record.job_id == job.id for record in model.history),
    "report": lambda model, job: job.has_reported,
    "notice": lambda model, job: job.died_at == model.now and model.notice_queue(job.queue),
}
# The features of the jobs that a method of the machine adds to the live jobs, or removes.
ORIGINS = ("revive", "schedule", "cancel batch", "erase")
# The contract rejects the first two combinations, and a job is deleted only once.
EXCLUSIVE = {("expiry", "parent"), ("parent", "serial key"), ("cancel batch", "erase")}
PAIRS = set(combinations(sorted([*FEATURES, *ORIGINS]), 2)) - EXCLUSIVE


def step_names(machine: type[StateMachine]) -> set[str]:
    """Return the names of the methods that need only a Random and return nothing."""

    def is_step(method: Callable[..., Any]) -> bool:
        signature = inspect.signature(method, annotation_format=Format.STRING)
        required = [p.annotation for p in signature.parameters.values() if p.default is p.empty]
        return required[1:] == ["Random"] and signature.return_annotation == "None"

    return {
        name
        for name, method in inspect.getmembers(machine, inspect.isfunction)
        if is_step(method) and name != "step" and not name.startswith("compare_")
    }


class MixedMachine(StateMachine):
    """One run of the profile, which records the features that each job has had."""

    def __init__(self, drivers: list[Any]) -> None:
        super().__init__(drivers)
        self.uses_tenants = True
        self.features: dict[int, set[str]] = defaultdict(set)

    def run(self, seed: int) -> None:
        rng = Random(seed)
        self.log_step(f"seed {seed}")
        first, last = ([{name: 1} for name in names] for names in (FIRST_STEPS, LAST_STEPS))
        for weights in first + [MIXED_WEIGHTS] * STEPS_PER_RUN + last:
            self.step(rng, weights)
            for id, job in (self.model.live | self.model.dead).items():
                self.features[id] |= {n for n, has in FEATURES.items() if has(self.model, job)}
        self.close()

    def pairs(self) -> Counter[tuple[str, str]]:
        """Count the jobs that have had each pair of features."""
        return Counter(
            pair for names in self.features.values() for pair in combinations(sorted(names), 2)
        )

    def is_full(self) -> bool:
        return len(self.model.live) >= MAX_LIVE

    def choose_queue(self, rng: Random, *names: Sequence[str]) -> str:
        """Choose the base queue more often than a run that is only about tenants does."""
        return "a" if rng.random() < 0.25 else super().choose_queue(rng, *names)

    def revive(self, rng: Random) -> None:
        self.revive_or_discard(rng, "revive")

    def claim(self, rng: Random, queue: str | None = None) -> None:
        """Let running parents report progress, because they rarely run until a later step."""
        super().claim(rng, queue)
        for handle in self.valid_claims():
            if self.model.live[handle[1]].is_parent:
                self.report("set_progress", handle, "1")
                self.features[handle[1]].add("report")

    def change_dead_job(self, call: str, queue: str, id: int) -> None:
        dead = set(self.model.dead)
        super().change_dead_job(call, queue, id)
        if id in dead and id in self.model.live:
            self.features[id].add("revive")

    def cancel_batch(self, rng: Random) -> None:
        live = set(self.model.live)
        super().cancel_batch(rng)
        for id in live - self.model.live.keys():
            self.features[id].add("cancel batch")

    def erase_tenant(self, rng: Random) -> None:
        stored = {*self.model.live, *self.model.dead}
        super().erase_tenant(rng)
        for id in stored - {*self.model.live, *self.model.dead}:
            self.features[id].add("erase")

    def enqueue_runs(self, call: str, name: str | None, *more: Any) -> None:
        """Keep at most three of the new jobs, because 64 missed runs would leave no room."""
        known = set(self.ids)
        super().enqueue_runs(call, name, *more)
        fired = sorted((self.ids.keys() - known) & self.model.live.keys())
        for id in fired[:3]:
            self.features[id].add("schedule")
        for id in fired[3:]:
            self.cancel_job(self.model.live[id].queue, id)
