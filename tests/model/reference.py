"""The reference model: the contract's job operations in plain Python.

Names match the SQL interface, and timestamps are Unix seconds. An operation that is rejected
returns False and changes nothing.
"""

import json
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import Any

from tests.model.history import NOTICE, Record, notice_payload
from tests.model.job import CONDITIONS, Batch, Child, InvalidOption, Job, have_different_tasks
from tests.model.limits import Limit, Settings, stricter
from tests.model.requests import Requests
from tests.model.status import ENDED_STATES, LOST, Status, first_line
from tests.model.streams import Streams
from tests.model.tenants import (
    MARK,
    NOTICE_TENANT,
    base_queue,
    covers,
    is_tenant,
    prefix,
    tenant_of,
)

NO_LIMIT = (None, None, None)


def in_claim_order(jobs: Iterable[Job]) -> list[Job]:
    return sorted(jobs, key=lambda job: (-job.priority, job.run_at, job.id))


def delete_keys(rows: dict[Any, Any], matches: Callable[[Any], bool]) -> int:
    keys = list(filter(matches, rows))
    for key in keys:
        del rows[key]
    return len(keys)


class Model(Streams):
    def __init__(self, now: int) -> None:
        super().__init__(now)
        self.live: dict[int, Job] = {}
        self.dead: dict[int, Job] = {}
        # By job ID, the claims of jobs that were removed while they ran. Each has the ID negated.
        self.stand_ins: dict[int, Job] = {}
        self.children: dict[int, Child] = {}  # By the child's job ID, unless it was acked.
        self.paused: set[str] = set()
        # The first job and the key's last second, by queue and key.
        self.idempotency_keys: dict[tuple[str, str], tuple[int, int]] = {}
        self.first_payloads: dict[int, str] = {}  # As enqueued, by the ID of such a job.
        self.limits: dict[str, Limit] = {}  # Those in force, and the tenants' copies.
        self.own_limits: dict[str, Settings] = {}  # The rows of the view limits.
        self.shared_limits: dict[str, Settings] = {}  # By base queue.
        self.history_s: dict[str, int | None] = {}
        self.notice_queues: dict[str, str | None] = {}
        self.history: dict[Record, int] = {}  # The last second in which each record is kept.
        self.ended_batches: dict[Batch, int] = {}  # Likewise.
        self.status_records: dict[Status, int] = {}  # Likewise.
        self.result_parents: dict[int, int] = {}  # By the ID of an acked child with a result.
        # By instance and queue
        self.requests: dict[tuple[str, str], Requests] = defaultdict(Requests)
        self.last_id = 0

    # -- Enqueuing

    def enqueue(
        self,
        queue: str,
        payload: str,
        *,
        delay_s: int | None = None,
        run_at: int | None = None,
        priority: int | None = None,
        expires_s: int | None = None,
        max_attempts: int | None = None,
        visibility_timeout_s: int | None = None,
        backoff_base_s: int | None = None,
        dead_letter_retention_s: int | None = None,
        unique_key: str | None = None,
        serial_key: str | None = None,
    ) -> int | None:
        """Return the new job's ID, or None if a job with the unique_key awaits its first claim."""
        if self.has_other_task(queue, unique_key, payload):
            raise InvalidOption
        if job := self.deduplicating(queue, unique_key):
            if not job.expired(self.now):
                return None
            self.dead_letter(job, "expired")
        due = self.now if run_at is None else run_at
        if delay_s is not None:
            due = self.now + delay_s
        self.last_id += 1
        self.add_live(
            Job(
                id=self.last_id,
                queue=queue,
                payload=payload,
                priority=0 if priority is None else priority,
                max_attempts=3 if max_attempts is None else max_attempts,
                visibility_timeout_s=300 if visibility_timeout_s is None else visibility_timeout_s,
                backoff_base_s=5 if backoff_base_s is None else backoff_base_s,
                dead_letter_retention_s=dead_letter_retention_s,
                created_at=self.now,
                run_at=due,
                expires_at=None if expires_s is None else self.now + expires_s,
                immediate=due <= self.now,
                unique_key=unique_key,
                serial_key=serial_key,
            )
        )
        return self.last_id

    def deduplicating(self, queue: str, unique_key: str | None) -> Job | None:
        """Return the job that has this unique_key and awaits its first claim."""
        for job in self.queued(queue) if unique_key is not None else ():
            if job.unique_key == unique_key and job.attempts == 0:
                return job
        return None

    def has_other_task(self, queue: str, unique_key: str | None, payload: str) -> bool:
        job = self.deduplicating(queue, unique_key)
        if job is None or job.expired(self.now):
            return False
        return have_different_tasks(job.payload, payload)

    def add_live(self, job: Job) -> None:
        """Add a live job.

        Only one job of a serial_key is unblocked: the one with the lowest ID, unless another had
        already started when that job was added.
        """
        if same_key := self.same_serial_key(job):
            first = min(same_key, key=lambda other: other.id)
            job.blocked = first.blocked or first.id < job.id or first.attempts > first.released
            first.blocked = first.blocked or not job.blocked
        self.live[job.id] = job

    def remove_live(self, job: Job, outcome: str) -> None:
        """Remove a live job, and unblock its parent and the next job of its serial_key."""
        del self.live[job.id]
        self.end_child(job.id, outcome)
        if outcome != "dead":
            self.record_batch(job, outcome)
            self.forget_children(job.id)
        self.pass_turn(job)

    def pass_turn(self, job: Job) -> None:
        if not job.blocked and (rest := self.same_serial_key(job)):
            min(rest, key=lambda other: other.id).blocked = False

    def same_serial_key(self, job: Job) -> list[Job]:
        if job.serial_key is None:
            return []
        return [other for other in self.occupants(job.queue) if other.serial_key == job.serial_key]

    # -- Stand-ins

    def add_stand_in(self, job: Job) -> None:
        """Keep the turn and the slot of a job that is about to be cancelled or swept."""
        has_slot = any(limit.concurrency for limit in self.charged_limits(job.queue))
        if self.held(*job.claim) and (job.serial_key or has_slot) and job.id not in self.stand_ins:
            self.stand_ins[job.id] = replace(job, id=-job.id, expires_at=None, blocked=False)

    def remove_stand_in(self, stand_in: Job) -> None:
        del self.stand_ins[-stand_in.id]
        self.pass_turn(stand_in)

    def valid_stand_in(self, queue: str, id: int, attempt: int | None) -> Job | None:
        stand_in = self.stand_ins.get(id)
        if stand_in and stand_in.claim == (queue, -id, attempt) and not stand_in.lapsed(self.now):
            return stand_in
        return None

    def lapsed_stand_ins(self, queue: str) -> list[Job]:
        return [job for job in self.occupants(queue) if job.id < 0 and job.lapsed(self.now)]

    def occupants(self, queue: str) -> list[Job]:
        """Return the live jobs and the stand-ins."""
        return self.queued(queue) + [job for job in self.stand_ins.values() if job.queue == queue]

    def ending(self, queue: str, id: int, attempt: int | None) -> Job | None:
        """Like `held`, for a call that ends the claim. It removes the claim's stand-in."""
        if stand_in := self.valid_stand_in(queue, id, attempt):
            self.remove_stand_in(stand_in)
        return self.held(queue, id, attempt)

    # -- Parents and children

    def add_children(
        self, queue: str, id: int, child_queue: str, ids: list[int | None], always: bool
    ) -> bool:
        if None in ids:
            raise InvalidOption
        parent = self.get_job(queue, id)
        if parent and parent.cancelling:
            raise InvalidOption
        in_repair = id in self.dead and any(
            child.parent_id == id and child.outcome is None for child in self.children.values()
        )
        if parent is None or not (parent.accepts_children or in_repair):
            return False
        jobs = [job for job in self.queued(child_queue) if job.id in ids]
        if len(jobs) < len(set(ids)) or not all(self.can_adopt(parent, job) for job in jobs):
            raise InvalidOption
        if not (in_repair or self.can_be_parent(parent)):
            raise InvalidOption
        self.children |= {job.id: Child(id, child_queue) for job in jobs}
        if jobs and not in_repair:
            parent.is_parent = parent.blocked = True
            parent.immediate |= parent.run_at <= self.now
        parent.is_parent |= always
        parent.always |= always
        return True

    def can_be_parent(self, job: Job) -> bool:
        is_due = job.is_parent or job.run_at <= self.now
        return job.serial_key is None and job.expires_at is None and is_due

    def can_adopt(self, parent: Job, job: Job) -> bool:
        return (
            self.can_be_parent(parent)
            and parent.id < job.id
            and (job.id not in self.children or self.children[job.id].parent_id == parent.id)
        )

    def end_child(self, id: int, outcome: str) -> None:
        if parent := self.parent_of(id):
            self.children[id].outcome = outcome
            if outcome == "done":
                del self.children[id]
                parent.acked_children += 1
            self.update_parent(parent)

    def update_parent(self, job: Job) -> None:
        """Block or unblock a parent after a change to it or to its children."""
        if job.is_parent:
            job.blocked = job.cancelling or self.awaits_child(job)

    def awaits_child(self, job: Job) -> bool:
        return not job.started and bool(self.live_children(job))

    def batch_error(self, job: Job) -> str | None:
        """Return the error with which a claim dead-letters the parent of a failed child."""
        failed = [
            (child.outcome, -id)
            for id, child in self.children.items()
            if child.parent_id == job.id and child.outcome
        ]
        if job.always or not failed:
            return None
        outcome, id = min(failed)[0], -min(failed)[1]
        child = self.dead.get(id)
        if child is None or tenant_of(child.queue) != tenant_of(job.queue):
            return f"job {id} is {outcome}"
        return f"job {id} is {outcome}: {first_line(child.last_error)}"

    def failed_parents(self, queue: str) -> list[Job]:
        """Return the ready parents that a claim dead-letters instead of taking them."""
        return [job for job in self.queued(queue) if self.ready(job) and self.batch_error(job)]

    def parent_of(self, id: int) -> Job | None:
        child = self.children.get(id)
        return (self.live | self.dead)[child.parent_id] if child else None

    def children_of(self, parent: Job) -> list[Job]:
        ids = {id for id, child in self.children.items() if child.parent_id == parent.id}
        return [job for job in (self.live | self.dead).values() if job.id in ids]

    def live_children(self, parent: Job) -> list[Job]:
        return [job for job in self.children_of(parent) if job.id in self.live]

    def mark_batch(self, queue: str, id: int) -> bool:
        """Apply cancel_batch with n = 0, and return `done`."""
        if (job := self.get_job(queue, id)) is None:
            return True
        done = job.state == "dead" and not self.live_children(job)
        job.cancelling = job.is_parent and not done
        self.update_parent(job)
        return done

    def cancel_batch(self, queue: str, id: int) -> int:
        """Apply cancel_batch until it is done, and return the number of cancelled jobs."""
        if (job := self.get_job(queue, id)) is None:
            return 0
        job.cancelling = False
        descendants = sum(self.cancel_batch(c.queue, c.id) for c in self.children_of(job))
        return descendants + self.cancel(queue, id)

    def batch(self, job: Job) -> Batch:
        rows = [child.outcome for child in self.children.values() if child.parent_id == job.id]
        counts = rows.count(None), job.acked_children, rows.count("dead"), rows.count("cancelled")
        return Batch(job.id, job.queue, job.batch_state, sum(counts), *counts, job.created_at, None)

    def record_batch(self, job: Job, state: str) -> None:
        if job.is_parent and (keep_s := self.keep_s(job.queue)):
            batch = self.batch(job)._replace(state=state, ended_at=self.now)
            self.ended_batches[batch] = self.now + keep_s

    def batches(self) -> list[Batch]:
        current = [self.batch(job) for job in (self.live | self.dead).values() if job.is_parent]
        return sorted([*current, *self.ended_batches])

    def get_parent(self, queue: str, id: int) -> list[tuple[int, str, str]]:
        parent = self.parent_of(id)
        if parent is None or self.children[id].queue != queue:
            return []
        return [(parent.id, parent.queue, parent.batch_state)]

    def forget_children(self, parent_id: int) -> None:
        self.children = {id: c for id, c in self.children.items() if c.parent_id != parent_id}

    def child_jobs(self) -> list[tuple[int, int, str, str | None]]:
        return sorted((c.parent_id, id, c.queue, c.outcome) for id, c in self.children.items())

    # -- Changing a pending job

    def reschedule(
        self, queue: str, id: int, delay_s: int | None, run_at: int | None, priority: int | None
    ) -> bool:
        job = self.live.get(id)
        if job is None or job.queue != queue or job.state != "pending" or job.expired(self.now):
            return False
        if (due := run_at if delay_s is None else self.now + delay_s) is not None:
            self.move_to(job, due)
        if priority is not None:
            job.priority = priority
        return True

    def set_payload(self, queue: str, id: int, payload: str) -> bool:
        job = self.live.get(id) or self.dead.get(id)
        if job is None or job.queue != queue:
            return False
        if id in self.live and (job.claim_expires_at or 0) >= self.now:
            return False
        if job.is_notice:
            raise InvalidOption
        job.payload = payload
        return True

    def replace_job(
        self,
        queue: str,
        unique_key: str,
        payload: str,
        delay_s: int | None,
        max_delay_s: int | None,
    ) -> bool:
        if max_delay_s is not None and delay_s is None:
            raise InvalidOption
        job = self.deduplicating(queue, unique_key)
        if job is None or job.expired(self.now):
            return False
        due = None
        if delay_s is not None:
            due = self.now + delay_s
            if max_delay_s is not None:
                due = min(due, job.created_at + max_delay_s)
            ahead = sum(other.id < job.id for other in self.same_serial_key(job))
            if due < self.now and not (job.is_debounced and ahead > 1 and job.expires_at is None):
                job.unique_key = None
                return False
        if have_different_tasks(job.payload, payload):
            raise InvalidOption
        if due is not None:
            self.move_to(job, due)
        job.payload = payload
        return True

    def debounce(
        self, queue: str, payload: str, delay_s: int, max_delay_s: int, **options: Any
    ) -> int | None:
        if self.replace_job(queue, options["unique_key"], payload, delay_s, max_delay_s):
            return None
        options["serial_key"] = options["serial_key"] or f"debounce={options['unique_key']}"
        return self.enqueue(queue, payload, delay_s=min(delay_s, max_delay_s), **options)

    def move_to(self, job: Job, run_at: int) -> None:
        can_wait = job.is_debounced or (job.serial_key is None and not self.awaits_child(job))
        if run_at > self.now and not can_wait:
            raise InvalidOption
        job.run_at, job.immediate = run_at, run_at <= self.now

    # -- Claiming

    def claim(
        self, queue: str, worker_id: str, n: int | None, ids: list[int] | None = None
    ) -> list[Job]:
        """Claim up to `n` jobs. For an engine that may skip jobs, `ids` lists those it took."""
        n = 1 if n is None else n
        if n <= 0 or self.is_paused(queue) or self.allowances(queue, n).get("shared_limit") == 0:
            return []
        self.inherit_limit(queue)
        if self.must_inherit(queue):  # It has no backlog.
            return []
        n = min(self.allowances(queue, n).values(), default=n)
        if n <= 0:
            return []
        ready = self.claimable(queue)
        if ids is not None:
            assert bool(ids) == bool(ready), "a claim must return jobs exactly when some are ready"
            ready = [job for job in ready if job.id in ids]
        taken = ready[:n]
        if ids is None and (
            suspected_poison := [i for i, job in enumerate(taken) if job.suspected_poison(self.now)]
        ):
            taken = taken[: max(suspected_poison[0], 1)]
        self.lease(taken, worker_id)
        return taken

    def claim_job(self, queue: str, id: int, worker_id: str) -> list[Job]:
        job = self.live.get(id)
        if job is None or job.queue != queue or not self.ready(job) or job.exhausted(self.now):
            return []
        if self.is_paused(queue) or self.allowances(queue, 1).get("shared_limit") == 0:
            return []
        self.inherit_limit(queue)
        if not all(self.allowances(queue, 1).values()):
            return []
        if error := self.batch_error(job):
            self.dead_letter(job, error)
            return []
        self.lease([job], worker_id)
        return [job]

    def claimable(self, queue: str) -> list[Job]:
        """Dead-letter the jobs that must not run, and return the other ready jobs in order."""
        for stand_in in self.lapsed_stand_ins(queue):
            self.remove_stand_in(stand_in)
        for job in self.queued(queue):
            if job.exhausted(self.now):
                self.dead_letter(job, "max attempts exceeded")
        for job in self.failed_parents(queue):
            self.dead_letter(job, self.batch_error(job) or "")
        return in_claim_order(filter(self.ready, self.queued(queue)))

    def lease(self, jobs: list[Job], worker_id: str) -> None:
        for job in jobs:
            self.record(job, "lapsed")
            job.has_lapsed = job.has_lapsed or job.claim_expires_at is not None
            job.worker_id = worker_id
            job.claimed_at = self.now
            job.attempts += 1
            job.claim_expires_at = self.now + job.visibility_timeout_s
            for limit in self.charged_limits(job.queue):
                limit.spend(self.now)

    def ready(self, job: Job) -> bool:
        return not job.blocked and not job.unavailable(self.now) and not job.expired(self.now)

    # -- Claiming with a capacity

    def claim_with_capacity(
        self,
        queue: str,
        worker_id: str,
        n: int | None,
        capacity: int | None,
        idle: bool | None,
        instance: str | None,
        request: int | None,
        *,
        prefetch_keys: bool = False,
        observed: tuple[list[int], str | None] | None = None,
    ) -> tuple[list[Job], str | None]:
        """Return the claimed jobs and stopped_by.

        For an engine that may skip jobs, `observed` has its job IDs and stopped_by.
        """
        n = 1 if n is None else n
        capacity = n if capacity is None else capacity
        requests = Requests() if instance is None else self.requests[instance, queue]
        if request is not None and request <= requests.highest:
            return [], "duplicate"
        if n <= 0 or self.is_paused(queue):
            return [], None
        if self.shared_limit(queue) and not self.allowances(queue, n, capacity)["shared_limit"]:
            return [], "shared_limit" if capacity else "capacity"
        self.inherit_limit(queue)
        if self.must_inherit(queue):  # It has no backlog.
            return [], None
        allowances = self.allowances(queue, n, capacity)
        allowed = min(allowances.values(), default=n)
        ready = self.claimable(queue) if allowed else []

        def misfit(job: Job, position: int) -> str | None:
            if job.suspected_poison(self.now):
                return None if position == 0 and idle is not False and capacity else "alone"
            is_last = job.attempts_used == job.max_attempts - 1
            may_wait = not is_last and (prefetch_keys or job.serial_key is None)
            return None if may_wait or position < capacity else "capacity"

        if observed is not None:
            ids, reason = observed
            assert ids or reason or not ready, "a claim must not ignore every ready job"
            refused = [j for j in ready if j.id not in ids and reason and misfit(j, len(ids))]
            refused.sort(key=lambda job: misfit(job, len(ids)) != reason)
            ready = [job for job in ready if job.id in ids] + refused
        taken: list[Job] = []
        stopped_by = None
        for job in ready[:allowed]:
            if stopped_by := misfit(job, len(taken)):
                break
            taken.append(job)
            if job.suspected_poison(self.now):
                break
        if len(taken) == allowed < n:
            stopped_by = next(reason for reason, bound in allowances.items() if bound == allowed)
            has_rate = any(limit.rate for limit in self.charged_limits(queue))
            if allowed == capacity and (has_rate or not taken):
                stopped_by = "capacity"
        self.lease(taken, worker_id)
        if taken and request is not None:
            last_lease_end = self.now + max(job.visibility_timeout_s for job in taken)
            requests.record(request, [(job.id, job.attempts) for job in taken], last_lease_end)
        return taken, stopped_by

    def find_claims(self, queue: str, instance: str, request: int, peek: bool | None) -> list[Job]:
        requests = self.requests[instance, queue]
        if request == requests.latest:
            return in_claim_order(filter(None, (self.held(queue, *c) for c in requests.claims)))
        if not peek:
            requests.close(request, self.now)
        return []

    # -- Settling

    def held(self, queue: str, id: int, attempt: int | None) -> Job | None:
        """Return the job if this attempt holds a valid lease on it, and None otherwise."""
        job = self.live.get(id)
        if job is None or job.queue != queue or job.claim_expires_at is None:
            return None
        return job if job.attempts == attempt and not job.lapsed(self.now) else None

    def ack(self, queue: str, id: int, attempt: int | None) -> bool:
        job = self.ending(queue, id, attempt)
        if job is not None:
            self.record(job, "done")
            self.record_status(job, "done")
            self.remove_live(job, "done")
        return job is not None

    def ack_batch(self, queue: str, pairs: Iterable[tuple[int, int | None]]) -> int:
        """Ack (job ID, attempt) pairs. An attempt of None matches the job's current attempt."""
        accepted = 0
        for id, attempt in pairs:
            if attempt is None and (job := self.live.get(id) or self.stand_ins.get(id)):
                attempt = job.attempts
            accepted += self.ack(queue, id, attempt)
        return accepted

    def backoff(self, job: Job) -> range:
        cap = min(3600, job.backoff_base_s * 2 ** (job.attempts_used - 1))
        return range((cap + 1) // 2, cap + 1)

    def retry(
        self, queue: str, id: int, attempt: int | None, error: str | None, delay_s: int
    ) -> bool:
        """Retry after `delay_s`. For a random delay, the caller checks it against backoff()."""
        job = self.ending(queue, id, attempt)
        if job is None:
            return False
        if error is not None:
            job.retry_error = error
        if job.attempts_used >= job.max_attempts:
            self.dead_letter(job, "max attempts exceeded" if error is None else error)
        else:
            self.record(job, "retried", error)
            job.unclaim()
            job.run_at = self.now + delay_s
            job.immediate = delay_s == 0
        return True

    def release(self, queue: str, id: int, attempt: int | None, delay_s: int | None = None) -> bool:
        job = self.ending(queue, id, attempt)
        if job is not None:
            self.give_back(job, delay_s)
        return job is not None

    def give_back(self, job: Job, delay_s: int | None) -> None:
        job.unclaim()
        job.released += 1
        job.immediate = not delay_s
        if delay_s:
            job.run_at = self.now + delay_s
        self.update_parent(job)

    def fail(self, queue: str, id: int, attempt: int | None, error: str | None) -> bool:
        job = self.ending(queue, id, attempt)
        if job is not None:
            self.dead_letter(job, "failed" if error is None else error)
        return job is not None

    def end_claims(
        self,
        queue: str,
        worker_id: str,
        id: int | None,
        attempt: int | None,
        except_ids: list[int] | None = None,
    ) -> bool:
        """With `except_ids`, this is recover_claims."""
        jobs = [
            job
            for job in (*self.live.values(), *self.stand_ins.values())
            if covers(queue, job.queue) and job.worker_id == worker_id and not job.lapsed(self.now)
            if id in (None, abs(job.id)) and attempt in (None, job.attempts)
            if except_ids is None or (job.serial_key is None and abs(job.id) not in except_ids)
        ]
        for job in jobs:
            job.claim_expires_at = self.now - 1
        return bool(jobs)

    def heartbeat(self, queue: str, id: int, attempt: int | None, extend_s: int | None) -> bool:
        job = self.held(queue, id, attempt)
        if holder := job or self.valid_stand_in(queue, id, attempt):
            seconds = holder.visibility_timeout_s if extend_s is None else extend_s
            holder.claim_expires_at = self.now + seconds
        return job is not None

    def settle(
        self,
        queue: str,
        id: int,
        attempt: int,
        outcome: str | None,
        error: str | None,
        delay_s: int | None,
    ) -> str:
        """Apply one outcome of settle_batch. A retry without a delay must have a fixed backoff."""
        job = self.live.get(id)
        if job is None or job.state != "processing" or job.claim != (queue, id, attempt):
            if outcome == "heartbeat":
                self.heartbeat(queue, id, attempt, None)
            else:
                self.ending(queue, id, attempt)
            return "rejected"
        if outcome == "release":  # Accepted even if the claim has lapsed.
            self.give_back(job, delay_s)
        elif outcome == "decline":  # Likewise.
            assert job.claimed_at is not None
            for limit in self.charged_limits(queue):
                limit.refund(job.claimed_at)
            job.retry_error = job.retry_error if error is None else error
            job.has_reported, job.staged = True, (attempt, None, None)
            self.give_back(job, delay_s)
        elif job.lapsed(self.now):
            return "rejected"
        elif outcome == "retry":
            if delay_s is None:
                [delay_s] = self.backoff(job)
            self.retry(queue, id, attempt, error, delay_s)
        elif outcome == "fail":
            self.fail(queue, id, attempt, error)
        elif outcome == "heartbeat":
            self.heartbeat(queue, id, attempt, None)
        else:
            self.ack(queue, id, attempt)
        return "accepted"

    def cancel(self, queue: str, id: int) -> bool:
        job = self.live.get(id)
        if job is None or job.queue != queue:
            return False
        self.add_stand_in(job)
        self.record(job, "cancelled")
        self.record_status(job, "cancelled")
        self.remove_live(job, "cancelled")
        return True

    # -- Dead-lettering and expiry

    def dead_letter(self, job: Job, last_error: str) -> None:
        self.record(job, "dead", last_error)
        self.remove_live(job, "dead")
        job.last_error = last_error
        job.died_at = self.now
        self.dead[job.id] = job
        if (notice_queue := self.notice_queue(job.queue)) and not NOTICE.match(job.payload):
            retention_s = job.dead_letter_retention_s
            self.enqueue(
                notice_queue,
                notice_payload(job),
                max_attempts=20,
                dead_letter_retention_s=retention_s,
            )
            self.live[self.last_id].is_notice = True

    def sweep_expired(self, queue: str) -> tuple[int, int]:
        """Sweep the queue and its tenants."""
        expired = [j for j in self.live.values() if covers(queue, j.queue) and j.expired(self.now)]
        for job in expired:
            self.add_stand_in(job)
            self.dead_letter(job, "expired")
        old = [job for job in self.dead.values() if covers(queue, job.queue) and self.prunable(job)]
        for job in old:
            self.discard(job.queue, job.id)
        records = sum(self.prune(table, queue) for table in self.record_tables)
        for name, limit in self.inherited_limits(queue).items():
            if limit.is_idle(self.now, len(self.lease_ends(name))):
                del self.limits[name]
        return len(expired), len(old) + records

    def prune(self, records: dict[Any, int], queue: str) -> int:
        due = {r for r in records if covers(queue, r.queue) and records[r] < self.now}
        for record in filter(self.is_awaited, due):
            records[record] = self.now + min(self.now - record.ended_at, 86400)
        self.delete_records(records, lambda r: r in due and records[r] < self.now)
        return len(due)

    def is_awaited(self, record: Any) -> bool:
        """Return True for the result and the last attempt of a child whose parent can still run."""
        is_last = isinstance(record, Status) or getattr(record, "outcome", None) == "done"
        parent = self.result_parent(record.job_id)
        if not is_last or parent is None:
            return False
        return not self.prunable(parent) and record.job_id not in parent.lost_results

    def result_parent(self, id: int) -> Job | None:
        return (self.live | self.dead).get(self.result_parents.get(id, 0))

    def delete_records(self, records: dict[Any, int], matches: Callable[[Any], bool]) -> int:
        for record in filter(matches, records):
            if isinstance(record, Status) and (parent := self.result_parent(record.job_id)):
                parent.lost_results[record.job_id] = record.queue
        return delete_keys(records, matches)

    def prunable(self, job: Job) -> bool:
        return job.pruned_after is not None and job.pruned_after < self.now

    # -- Dead jobs

    def revive(self, queue: str, id: int) -> bool:
        job = self.dead.get(id)
        if job is None or job.queue != queue:
            return False
        del self.dead[id]
        job.unclaim()
        job.released = job.attempts
        job.run_at, job.immediate, job.has_lapsed = self.now, True, False
        job.retry_error, job.last_error = job.last_error, None
        job.expires_at = job.unique_key = job.died_at = None
        job.cancelling = job.blocked = False  # A debounced job can expire while it is blocked.
        self.add_live(job)
        self.update_parent(job)
        if parent := self.parent_of(id):
            self.children[id].outcome = None
            self.update_parent(parent)
        return True

    def discard(self, queue: str, id: int) -> bool:
        job = self.dead.get(id)
        if job is None or job.queue != queue:
            return False
        del self.dead[id]
        self.forget_children(id)
        return True

    # -- History and notices

    def set_history(self, queue: str, keep_s: int | None) -> bool:
        changed = self.history_s.get(queue) != keep_s
        self.history_s[queue] = keep_s
        return changed

    def set_dead_notice(self, queue: str, notice_queue: str | None) -> bool:
        changed = self.notice_queues.get(queue) != notice_queue
        self.notice_queues[queue] = notice_queue
        return changed

    def keep_s(self, queue: str) -> int | None:
        return self.history_s.get(queue) or self.history_s.get(base_queue(queue))

    def notice_queue(self, queue: str) -> str | None:
        return self.notice_queues.get(queue) or self.notice_queues.get(base_queue(queue))

    def queue_settings(self) -> list[tuple[str, int | None, str | None]]:
        queues = sorted({*self.history_s, *self.notice_queues})
        rows = [(q, self.history_s.get(q), self.notice_queues.get(q)) for q in queues]
        return [row for row in rows if any(row[1:])]

    def record(self, job: Job, outcome: str, error: str | None = None) -> None:
        """Record the end of the job's claim, if it has one and its queue has history."""
        keep_s = self.keep_s(job.queue)
        if keep_s and job.claim_expires_at is not None:
            self.history[Record.of(job, outcome, error, self.now)] = self.now + keep_s

    @property
    def record_tables(self) -> list[dict[Any, int]]:
        return [self.history, self.ended_batches, self.status_records]

    # -- Status, progress and results

    def set_progress(self, queue: str, id: int, attempt: int, progress: str | None) -> bool:
        if job := self.held(queue, id, attempt):
            job.has_reported, job.progress = True, progress
        return job is not None

    def set_result(
        self, queue: str, id: int, attempt: int, result: str | None, error: str | None
    ) -> bool:
        if not self.keep_s(queue) and (result is not None or id not in self.children):
            raise InvalidOption
        if job := self.held(queue, id, attempt):
            job.has_reported, job.staged = True, (attempt, result, error)
        elif result is None and error is not None:
            for record in (r for r in self.history if r[:4] == (id, queue, attempt, "done")):
                kept = (each for each in self.status_records if each.job_id == id)
                status = next(kept, Status.of_record(record))
                if (status.result, status.result_error) == (None, None):
                    until = self.status_records.pop(status, self.history[record])
                    self.status_records[status._replace(result_error=error)] = until
        return job is not None

    def ack_with_results(
        self, queue: str, id: int, attempt: int, result: str | None, error: str | None
    ) -> bool:
        self.set_result(queue, id, attempt, result, error)
        return self.ack(queue, id, attempt)

    def record_status(self, job: Job, outcome: str) -> None:
        if (keep_s := self.keep_s(job.queue)) and (job.has_reported or not self.held(*job.claim)):
            status = Status.of_ending(job, outcome, self.now)
            self.status_records[status] = self.now + keep_s
            if job.id in self.children and (status.result, status.result_error) != (None, None):
                self.result_parents[job.id] = self.children[job.id].parent_id
        elif outcome == "done" and job.staged[1:] != (None, None) and job.id in self.children:
            self.result_parents[job.id] = parent_id = self.children[job.id].parent_id
            (self.live | self.dead)[parent_id].lost_results[job.id] = job.queue

    def statuses(self) -> list[tuple[Any, ...]]:
        """Return the row of get_status for each job that is not unknown."""
        errors = {r.job_id: r.error for r in sorted(self.history) if r.error is not None}
        ended = [Status.of_record(r) for r in self.history if r.outcome in ENDED_STATES]
        ended += self.status_records
        rows = {row.job_id: row._replace(error=errors.get(row.job_id)) for row in ended}
        rows |= {id: Status.of_job(job, self.now) for id, job in (self.live | self.dead).items()}
        batches = {batch.job_id: batch[2:8] for batch in self.batches()}
        rows = {id: row._replace(error=first_line(row.error)) for id, row in rows.items()}
        return sorted((*row, *batches.get(id, [None] * 6)) for id, row in rows.items())

    def get_child_results(self, queue: str, id: int) -> list[tuple[Any, ...]]:
        if not any(batch[:2] == (id, queue) for batch in self.batches()):
            return []
        rows = [row for row in self.status_records if self.result_parents.get(row.job_id) == id]
        results = [(row.job_id, row.queue, row.result, row.result_error) for row in rows]
        if parent := self.get_job(queue, id):
            results += [(*child, None, LOST) for child in parent.lost_results.items()]
        return sorted(results)

    # -- Pausing

    def pause(self, queue: str) -> bool:
        changed = queue not in self.paused
        self.paused.add(queue)
        return changed

    def resume(self, queue: str) -> bool:
        changed = queue in self.paused
        self.paused.discard(queue)
        return changed

    def is_paused(self, queue: str) -> bool:
        return queue in self.paused or base_queue(queue) in self.paused

    # -- Limits

    def set_limit(
        self, queue: str, concurrency: int | None, rate: int | None, per_s: int | None
    ) -> bool:
        """Set the queue's own limits. Inherited ones can be replaced, but not removed."""
        return self.change_limit(self.own_limits, queue, (concurrency, rate, per_s))

    def change_limit(self, stored: dict[str, Settings], queue: str, settings: Settings) -> bool:
        concurrency, rate, per_s = settings
        new = concurrency, rate, (per_s or 1) if rate else None
        if new == stored.get(queue, NO_LIMIT):
            return False
        stored[queue] = new
        if new == NO_LIMIT:
            del stored[queue]
        both = self.shared_limits.get(queue, NO_LIMIT), self.own_limits.get(queue, NO_LIMIT)
        self.store_limit(queue, stricter(*both))
        return True

    def store_limit(self, queue: str, new: Limit) -> None:
        new.replace(self.limits.pop(queue, Limit(*NO_LIMIT)), self.now)
        if new.settings != NO_LIMIT:
            self.limits[queue] = new

    def current_limit(self, queue: str) -> Limit | None:
        """Return the queue's own limits, or inherited ones that still equal those of its prefix."""
        return None if self.must_inherit(queue) else self.limits.get(queue)

    def lease_ends(self, queue: str) -> list[int]:
        """Return the last second of each valid claim that the queue's limit covers."""
        jobs = (job for name in self.covered_queues(queue) for job in self.occupants(name))
        ends = (job.claim_expires_at for job in jobs)
        return [end for end in ends if end is not None and end >= self.now]

    def opens_at(self, queue: str) -> int:
        """Return the first second, from now on, in which the queue's limits allow a claim."""
        limits = self.limits_in_force(queue).values()
        return max([self.now, *(limit.opens_at(ends) for limit, ends in limits)])

    def limits_in_force(self, queue: str) -> dict[str, tuple[Limit, list[int]]]:
        """Return the limits of a claim and their lease ends, by stopped_by, in its precedence."""
        limits = {}
        if limit := self.shared_limit(queue):
            limits["shared_limit"] = limit, self.lease_ends(base_queue(queue))
        if limit := self.current_limit(queue):
            limits["limit"] = limit, self.lease_ends(queue)
        return limits

    def allowances(self, queue: str, n: int, capacity: int | None = None) -> dict[str, int]:
        capacity = n if capacity is None else capacity
        return {
            reason: max(0, limit.allowance(n, capacity, self.now, len(ends)))
            for reason, (limit, ends) in self.limits_in_force(queue).items()
        }

    def charged_limits(self, queue: str) -> list[Limit]:
        return [limit for limit in (self.limits.get(queue), self.shared_limit(queue)) if limit]

    def limit_usage(self, queue: str, seem_ready: set[str]) -> tuple[int | None, bool, str | None]:
        """Return slots_in_use, has_backlog and held_by for a limited queue.

        As in next_due, a job that the next claim will dead-letter counts as a backlog. So does a
        blocked job that the engine still shows as ready, if its queue is in `seem_ready`.
        """
        limit, valid_claims = self.limits[queue], len(self.lease_ends(queue))
        used_up = limit.held_by(self.now, valid_claims)
        has_backlog = any(
            self.has_backlog(name) or (name in seem_ready and not self.is_paused(name))
            for name in (self.covered_queues(queue) if used_up else {queue})
        )
        slots_in_use = valid_claims if limit.concurrency else None
        return slots_in_use, has_backlog, used_up if has_backlog else None

    def has_backlog(self, queue: str) -> bool:
        """Return True if a claim would find a job if the queue had no limit."""
        return not self.is_paused(queue) and any(map(self.ready, self.occupants(queue)))

    # -- Shared limits

    def set_shared_limit(
        self, queue: str, concurrency: int | None, rate: int | None, per_s: int | None
    ) -> bool:
        if is_tenant(queue):
            raise InvalidOption
        return self.change_limit(self.shared_limits, queue, (concurrency, rate, per_s))

    def shared_limit(self, queue: str) -> Limit | None:
        """Return the limit of a tenant's base queue."""
        is_covered = is_tenant(queue) and tenant_of(queue) != NOTICE_TENANT
        return self.limits.get(base_queue(queue)) if is_covered else None

    def covered_queues(self, queue: str) -> set[str]:
        """Return a limited queue and, for a base queue, the tenants that share its limit."""
        tenants = () if is_tenant(queue) else self.occupied_queues(queue)
        return {queue, *filter(self.shared_limit, tenants)}

    # -- Erasure

    def erase_tenant(self, tenant: str) -> int:
        """Apply erase_tenant until it is done, and return the number of deleted records."""

        def owns(queue: str) -> bool:
            return tenant_of(queue) == tenant

        def without_parent(payload: str) -> str:
            rest, found, _ = payload.rpartition(', "parent_queue": ')
            return rest + "}" if found and owns(json.loads(payload)["parent_queue"]) else payload

        def is_erased(row: Job | Record) -> bool:
            is_notice = row.payload and NOTICE.match(row.payload)
            return owns(row.queue) or bool(
                is_notice and owns(json.loads(row.payload or "")["queue"])
            )

        rows = [*self.live.items(), *self.dead.items(), *((r.job_id, r) for r in self.history)]
        ids = {id for id, row in rows if is_erased(row)}
        deleted = len(ids & {*self.live, *self.dead})
        delete_keys(self.stand_ins, lambda id: owns(self.stand_ins[id].queue))
        for id in ids & self.live.keys():
            self.live[id].is_parent = False  # Its batch leaves no record.
            self.remove_live(self.live[id], "cancelled")
        for id in ids & self.dead.keys():
            self.discard(self.dead[id].queue, id)
        for child in self.children.values():
            if owns(child.queue):
                child.queue = base_queue(child.queue)
        for table in self.record_tables:
            deleted += self.delete_records(table, lambda row: owns(row.queue) or row.job_id in ids)
        for job in (self.live | self.dead).values():
            job.lost_results |= {id: base_queue(q) for id, q in job.lost_results.items() if owns(q)}
            job.payload = without_parent(job.payload)
        self.history = {
            record._replace(payload=record.payload and without_parent(record.payload)): until
            for record, until in self.history.items()
        }
        deleted += delete_keys(self.schedules, lambda name: owns(self.schedules[name].queue))
        counted = [*self.own_limits, *self.paused, *(row[0] for row in self.queue_settings())]
        for settings in (self.limits, self.own_limits, self.history_s, self.notice_queues):
            delete_keys(settings, owns)
        delete_keys(self.notice_queues, lambda queue: owns(self.notice_queues[queue] or ""))
        delete_keys(self.requests, lambda key: owns(key[1]))
        delete_keys(self.idempotency_keys, lambda key: owns(key[0]))
        self.paused -= set(filter(owns, self.paused))
        return deleted + sum(map(owns, counted))

    def purge_history(self, queue: str, older_than_s: int) -> int:
        """Apply purge_history until it is done, and return the number of deleted rows."""

        def is_purged(record: Any) -> bool:
            is_old = older_than_s == 0 or record.ended_at <= self.now - older_than_s
            return is_old and covers(queue, record.queue)

        return sum(self.delete_records(table, is_purged) for table in self.record_tables)

    # -- Tenants

    def must_inherit(self, queue: str) -> bool:
        """Return True for a tenant without limits of its own whose copy differs from its prefix."""
        own = self.own_limits
        if not is_tenant(queue) or queue in own or queue == prefix(queue) + NOTICE_TENANT:
            return False
        copy = self.limits[queue].settings if queue in self.limits else NO_LIMIT
        return copy != own.get(prefix(queue), NO_LIMIT)

    def inherit_limit(self, queue: str) -> None:
        """Create, update or delete a tenant's copy. Only a claim that would find a job does so."""
        if self.must_inherit(queue) and self.has_backlog(queue):
            settings = self.own_limits.get(prefix(queue), NO_LIMIT)
            self.store_limit(queue, Limit(*settings, inherited=True))

    def inherited_limits(self, queue: str) -> dict[str, Limit]:
        """Return the copies of the queue's tenants, including those that are out of date."""
        return {
            q: lim for q, lim in self.limits.items() if lim.inherited and base_queue(q) == queue
        }

    def active_tenants(self, queue: str) -> list[str]:
        return sorted(
            q for q in self.occupied_queues(queue) if is_tenant(q) and self.has_backlog(q)
        )

    def occupied_queues(self, base: str) -> set[str]:
        """Return those of the queue and its tenants that have a live job or a stand-in."""
        jobs = *self.live.values(), *self.stand_ins.values()
        return {job.queue for job in jobs if base_queue(job.queue) == base}

    def tenant_stats(self, unmarked: Mapping[int, str]) -> list[tuple[Any, ...]]:
        return [
            (*name.split(MARK, 1), name, *self.totals([name], unmarked), name in self.paused)
            for name in self.listed_queues()
            if is_tenant(name)
        ]

    def queue_totals(self, unmarked: Mapping[int, str]) -> list[tuple[Any, ...]]:
        groups = defaultdict(list)
        for name in self.listed_queues():
            groups[base_queue(name)].append(name)
        return [
            (base, *self.totals(names, unmarked), base in self.paused, sum(map(is_tenant, names)))
            for base, names in sorted(groups.items())
        ]

    def listed_queues(self) -> list[str]:
        """Return the queues that have jobs or are paused."""
        return sorted(self.paused | {job.queue for job in (self.live | self.dead).values()})

    def totals(self, queues: list[str], unmarked: Mapping[int, str]) -> list[int | None]:
        """Return the number of jobs in each condition, followed by oldest_ready_at.

        `unmarked` has the conditions of the blocked jobs that the engine does not show as waiting.
        """
        run_times: dict[str, list[int]] = {condition: [] for condition in CONDITIONS}
        for job in (self.live | self.dead).values():
            if job.queue in queues:
                condition = unmarked.get(job.id, job.condition(self.now))
                run_times[condition].append(max(job.run_at, job.created_at))
        return [*map(len, run_times.values()), min(run_times["ready"], default=None)]

    # -- Inspection

    def get_job(self, queue: str, id: int) -> Job | None:
        job = self.live.get(id) or self.dead.get(id)
        return job if job and job.queue == queue else None

    def queued(self, queue: str) -> list[Job]:
        return [job for job in self.live.values() if job.queue == queue]

    def next_due(self, queue: str) -> int | None:
        """Return when a job can next be claimed. Times in the past are reported as now."""
        timestamps: list[int] = []
        for job in self.occupants(queue) if not self.is_paused(queue) else ():
            timestamp = max(self.now, (job.unavailable_until or 0) + 1)
            if not job.expired(timestamp) and not job.blocked:
                timestamps.append(timestamp)
        return max(min(timestamps), self.opens_at(queue)) if timestamps else None

    def queue_stats(self, queue: str) -> dict[str, int]:
        stats = dict.fromkeys(CONDITIONS, 0)
        for job in (*self.live.values(), *self.dead.values()):
            if job.queue == queue:
                stats[job.condition(self.now)] += 1
        stats["paused"] = int(queue in self.paused)
        return stats
