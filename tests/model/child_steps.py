"""State machine steps for parents and their children."""

from __future__ import annotations

from random import Random

from tests.model.claim_steps import ClaimSteps
from tests.model.machine_base import OUTBOX_QUEUE


class ChildSteps(ClaimSteps):
    def enqueue_parent(self, rng: Random) -> None:
        """Enqueue a job that can be given children."""
        if self.is_full():
            return
        queue, text = self.choose_queue(rng, "aaB"), f'{{"n": {len(self.ids)}}}'
        options = {
            "run_at": None,
            "priority": rng.choice((None, None, 2)),
            "max_attempts": rng.choice((1, 2)),
            "dead_letter_retention_s": rng.choice((None, 0)),
        }
        self.log_step(f"enqueue a parent into {queue}, {options}")
        engine_ids = self.on_each_driver(lambda driver: driver.enqueue(queue, text, options))
        self.map_ids(self.model.enqueue(queue, text, **options), engine_ids)

    def add_children(self, rng: Random) -> None:
        """Make a valid call if one is possible, and sometimes replace one of its arguments."""
        jobs = [job for job in self.model.live.values() if job.queue != OUTBOX_QUEUE]
        pairs = [(parent, child) for parent in jobs for child in jobs if parent.id < child.id]
        valid = [(p, c) for p, c in pairs if p.attempts == 0 and self.model.can_adopt(p, c)]
        if not (pairs := valid if valid and rng.random() < 0.8 else pairs):
            return
        parent, child = rng.choice(pairs)
        queue, id, child_queue = parent.queue, parent.id, child.queue
        siblings = [c.id for p, c in valid if p is parent and c.queue == child_queue]
        ids: list[int | None] = [child.id, *(id for id in siblings if rng.random() < 0.5)]
        match rng.randrange(20):
            case 0:
                queue = rng.choice("aB")
            case 1:
                child_queue = rng.choice("aB")
            case 2:
                id = rng.choice([0, *self.ids])
            case 3 | 4:
                ids.append(rng.choice([None, id, 0, *self.ids]))
        self.log_step(f"add the children {ids} in {child_queue} to {id} in {queue}")
        self.uses_children = True
        if (job := self.model.live.get(id)) and not job.immediate and job.run_at <= self.model.now:
            # If the clock went back to before run_at, only PostgreSQL might delay the parent again.
            self.earliest_now = max(self.earliest_now, job.run_at)
        self.assert_same_outcome(
            lambda: self.model.add_children(queue, id, child_queue, ids),
            lambda driver: driver.add_children(
                queue,
                self.engine_id(driver, id),
                child_queue,
                [None if child is None else self.engine_id(driver, child) for child in ids],
            ),
        )

    def end_related(self, rng: Random) -> None:
        """Cancel a parent or a child, or claim it and then ack or fail it."""
        related = {id for row in self.model.child_jobs() for id in row[:2]}
        if not (jobs := [job for job in self.model.live.values() if job.id in related]):
            return
        job = rng.choice(jobs)
        if rng.random() < 0.2:
            self.cancel_job(job.queue, job.id)
            return
        if not self.model.held(*job.claim):
            self.claim(rng, job.queue)
        rng.choice((self.ack, self.fail))(rng, job.claim)

    def run_parent(self, rng: Random) -> None:
        """End every child of a waiting parent, and then claim from the parent's queue."""
        if not (parents := [job for job in self.model.live.values() if job.waits_for_children]):
            return
        parent = rng.choice(parents)
        for parent_id, id, queue, outcome in self.model.child_jobs():
            if parent_id == parent.id and outcome is None:
                self.claim(rng, queue)
                if (child := self.model.live.get(id)) and self.model.held(*child.claim):
                    self.ack(rng, child.claim)
                else:
                    self.cancel_job(queue, id)
        self.claim(rng, parent.queue)
