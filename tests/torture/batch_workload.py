"""The batch workload: creates parents and children, runs them, and adds to running batches.

The journal names jobs by their tokens, because SQLite reuses the ID of a job that was rolled back.
"""

import json
from contextlib import nullcontext
from pathlib import Path
from typing import Any, NamedTuple

from tests.model.drivers import CLAIM_COLUMNS
from tests.torture.base_actor import Actor
from tests.torture.database import BATCH_QUEUES, JOBS_VIEW, classify_errors, open_driver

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

    def __init__(self, engine: str, url: str, folder: Path, *more: Any, **named: Any) -> None:
        super().__init__(engine, url, folder, *more, **named)
        self.folder = folder
        self.rival: Batcher | None = None  # A second connection, with its own journal.

    def step(self) -> None:
        roll = self.rng.random()
        if roll < 0.2:
            self.create_batch()
        elif roll < 0.9:
            self.run(self.claim(self.rng.choice(BATCH_QUEUES), self.rng.choice((1, 3, 5))))
        elif jobs := batch_jobs(self.driver, self.engine):
            self.interfere(jobs)

    # -- Creating

    def create_batch(self) -> None:
        jobs = batch_jobs(self.driver, self.engine)
        if sum(condition != "dead" for _, condition in jobs) < MAX_LIVE_JOBS:
            with self.transaction():
                parent = self.enqueue(self.rng.choice(BATCH_QUEUES), None, is_parent=True)
                self.add_children(parent, depth=2, always=self.rng.random() < 0.6)

    def enqueue(self, queue: str, parent: Member | None, *, is_parent: bool) -> Member:
        token = f"{self.round} {self.journal.actor} {self.journal.calls}"
        text = json.dumps({"token": token, "parent": parent})
        options = {
            # A child may die when its lease expires, but a parent only of a failed child.
            "max_attempts": 2**31 - 1 if is_parent else self.rng.choice((1, 9)),
            "visibility_timeout_s": 2,
        }
        id = self.call(
            "enqueue_member", lambda: self.driver.enqueue(queue, text, options), token=token
        )
        return Member(queue, id, token)

    def add_children(self, parent: Member, depth: int = 0, *, always: bool = False) -> None:
        """Give a job new children, with up to `depth` levels of batches below them."""
        queue = self.rng.choice(BATCH_QUEUES)
        nested = [depth > 0 and self.rng.random() < 0.2 for _ in range(self.rng.randint(1, 3))]
        children = [self.enqueue(queue, parent, is_parent=is_parent) for is_parent in nested]
        ids = [child.id for child in children]
        self.call(
            "add_children",
            lambda: self.driver.add_children(parent.queue, parent.id, queue, ids, always),
            parent=parent.token,
            always=always,
            children={child.token: child.id for child in children},
        )
        for child, is_parent in zip(children, nested, strict=True):
            if is_parent:
                self.add_children(child, depth - 1, always=self.rng.random() < 0.6)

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

    def run(self, claimed: list[Running]) -> None:
        while claimed:
            running = claimed.pop(0)
            self.read_children(running.job)
            siblings = [other for other in claimed if other.parent == running.parent]
            can_race = self.engine == "postgres" and running.parent and len(siblings) == 1
            if can_race and self.rng.random() < 0.5:
                claimed.remove(siblings[0])
                claimed += self.race(running, siblings[0])
            else:
                self.handle(running)

    def race(self, first: Running, last: Running) -> list[Running]:
        """While one child's ack is uncommitted, ack its sibling and try to claim their parent.

        Independent processes would rarely do so. The rival makes only calls that never wait,
        because this process holds the locks. Return the jobs that remain to be run.
        """
        assert first.parent is not None
        name = f"{self.journal.actor}-rival"
        rival = self.rival = self.rival or Batcher(self.engine, self.url, self.folder, name)
        if rival.driver is None or rival.driver.connection.closed:
            rival.driver = open_driver(self.url, self.engine)
        with self.transaction():
            self.settle("ack", first)
            unsettled = [] if rival.settle_without_waiting("ack", last) else [last]
            return unsettled + rival.claim(first.parent.queue, 1)

    def handle(self, running: Running) -> None:
        """End a job, often in a transaction that stays open for a while. A few claims lapse."""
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
        if self.rng.random() < 0.3 and self.settle_without_waiting(call, running):
            return
        queue, id, token = running.job
        arguments = (call, queue, id, running.attempt, *([None] if call == "fail" else []))
        self.call("end_member", lambda: self.driver.settle(*arguments), token=token, by=call)

    def settle_without_waiting(self, call: str, running: Running) -> bool:
        queue, id, token = running.job

        def action() -> Any:
            outcome = (id, running.attempt, call, None, None)
            return self.driver.settle_batch(queue, [outcome]) == ["accepted"]

        return bool(self.call("end_member", action, token=token, by=call))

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
