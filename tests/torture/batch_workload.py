"""The batch workload: creates parents and children, runs them, and adds to running batches.

The journal names jobs by their tokens, because SQLite reuses the ID of a job that was rolled back.
"""

from __future__ import annotations

import json
from contextlib import nullcontext
from typing import Any, NamedTuple

from tests.model.drivers import CLAIM_COLUMNS
from tests.torture.base_actor import Actor
from tests.torture.database import BATCH_QUEUES, JOBS_VIEW, classify_errors

MAX_LIVE_JOBS = 30  # With few batches, the processes often work on the same one.
CLAIM_FIELDS = ("job_id", "payload", "attempt", "claimed_at", "claim_expires_at")


class Member(NamedTuple):
    """A job of a batch."""

    queue: str
    id: int
    token: str


class Running(NamedTuple):
    job: Member
    attempt: int
    parent: Member | None


def batch_jobs(driver: Any, engine: str) -> list[tuple[Member, str]]:
    """Return every job of the batch queues, with its condition."""
    sql = f"SELECT queue, job_id, CAST(payload AS text), condition FROM {JOBS_VIEW[engine]}"
    with classify_errors():
        rows = driver.run(f"{sql} WHERE queue IN {BATCH_QUEUES}")
    return [(Member(q, id, json.loads(text)["token"]), state) for q, id, text, state in rows]


def remove_batches(driver: Any, engine: str) -> list[str]:
    """Delete every job of the batch queues, and return the tokens of those that were live."""
    jobs = batch_jobs(driver, engine)
    for job, condition in jobs:
        if condition == "dead":
            driver.revive_or_discard("discard", job.queue, job.id)
        else:
            driver.cancel(job.queue, job.id)
    return [job.token for job, condition in jobs if condition != "dead"]


class Batcher(Actor):
    """Acts as producer, worker and operator of the batch queues."""

    def step(self) -> None:
        roll = self.rng.random()
        if roll < 0.2:
            self.create_batch()
        elif roll < 0.9:
            for running in self.claim(self.rng.choice(BATCH_QUEUES), self.rng.choice((1, 1, 3))):
                self.handle(running)
        elif jobs := batch_jobs(self.driver, self.engine):
            self.interfere(jobs)

    # -- Creating

    def create_batch(self) -> None:
        jobs = batch_jobs(self.driver, self.engine)
        if sum(condition != "dead" for _, condition in jobs) < MAX_LIVE_JOBS:
            with self.transaction():
                parent = self.enqueue(self.rng.choice(BATCH_QUEUES), None, is_parent=True)
                self.add_children(parent, depth=2)

    def enqueue(self, queue: str, parent: Member | None, *, is_parent: bool) -> Member:
        token = f"{self.round} {self.journal.actor} {self.journal.calls}"
        text = json.dumps({"token": token, "parent": parent})
        options = {
            # A child may die when its lease expires, but a parent ends only by a journaled call.
            "max_attempts": 2**31 - 1 if is_parent else self.rng.choice((1, 9)),
            "visibility_timeout_s": 2,
            "priority": self.rng.choice((0, 0, 1)),
        }
        id = self.call(
            "enqueue_member", lambda: self.driver.enqueue(queue, text, options), token=token
        )
        return Member(queue, id, token)

    def add_children(self, parent: Member, depth: int = 0) -> None:
        """Give a job new children, with up to `depth` levels of batches below them."""
        queue = self.rng.choice(BATCH_QUEUES)
        nested = [depth > 0 and self.rng.random() < 0.2 for _ in range(self.rng.randint(1, 3))]
        children = [self.enqueue(queue, parent, is_parent=is_parent) for is_parent in nested]
        ids = [child.id for child in children]
        self.call(
            "add_children",
            lambda: self.driver.add_children(parent.queue, parent.id, queue, ids),
            parent=parent.token,
            children={child.token: child.id for child in children},
        )
        for child, is_parent in zip(children, nested, strict=True):
            if is_parent:
                self.add_children(child, depth - 1)

    # -- Running

    def claim(self, queue: str, n: int) -> list[Running]:
        claimed = []

        def action() -> list[list[Any]]:
            leases = []
            for row in self.driver.claim(queue, self.journal.actor, n):
                id, text, attempt, *times = (row[CLAIM_COLUMNS.index(f)] for f in CLAIM_FIELDS)
                token, parent = (json.loads(text)[key] for key in ("token", "parent"))
                claimed.append(
                    Running(Member(queue, id, token), attempt, parent and Member(*parent))
                )
                leases.append([token, attempt, *times])
            return leases

        self.call("claim_members", action)
        return claimed

    def handle(self, running: Running) -> None:
        """End a job, often in a transaction that stays open for a while. A few claims lapse."""
        self.read_children(running.job)
        call = self.rng.choice(("ack", "ack", "ack", "fail"))
        roll = self.rng.random()
        if roll < 0.05:
            return
        with self.transaction() if roll < 0.5 else nullcontext():
            if running.parent and 0.35 < roll < 0.5:
                self.add_children(running.parent)
            self.settle(call, running)
            self.pause(0.02)

    def read_children(self, job: Member) -> None:
        def action() -> list[Any]:
            return [
                [id, outcome] for of, id, _, outcome in self.driver.child_jobs() if of == job.id
            ]

        self.call("read_children", action, token=job.token)

    def settle(self, call: str, running: Running) -> None:
        (queue, id, token), attempt = running.job, running.attempt

        def action() -> bool:
            if self.rng.random() < 0.3:
                outcome = (id, attempt, call, None, None)
                if (result := self.driver.settle_batch(queue, [outcome])) != ["locked"]:
                    return bool(result == ["accepted"])
            more = [None] if call == "fail" else []
            return bool(self.driver.settle(call, queue, id, attempt, *more))

        self.call("end_member", action, token=token, by=call)

    def interfere(self, jobs: list[tuple[Member, str]]) -> None:
        """Cancel a live job or give a waiting parent more children, and discard the dead jobs."""
        live = [(job, condition) for job, condition in jobs if condition != "dead"]
        if live:
            job, condition = self.rng.choice(live)
            if condition == "waiting" and self.rng.random() < 0.5:
                with self.transaction():
                    self.add_children(job)
                    self.pause(0.02)
            else:
                self.remove("cancel", job)
        for job, condition in jobs:
            if condition == "dead" and self.rng.random() < 0.5:
                self.remove("discard", job)

    def remove(self, call: str, job: Member) -> None:
        def action() -> Any:
            if call == "cancel":
                return self.driver.cancel(job.queue, job.id)
            return self.driver.revive_or_discard(call, job.queue, job.id)

        self.call("end_member", action, token=job.token, by=call)

    # -- Draining

    def drain(self) -> int:
        """Ack every job that can be claimed, and return the number of live jobs that remain."""
        while claimed := [running for queue in BATCH_QUEUES for running in self.claim(queue, 7)]:
            for running in claimed:
                self.read_children(running.job)
                self.settle("ack", running)
        return sum(condition != "dead" for _, condition in batch_jobs(self.driver, self.engine))
