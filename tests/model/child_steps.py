"""State machine steps for parents and their children."""

from random import Random

from tests.model.admin_steps import AdminSteps
from tests.model.claim_steps import ClaimSteps
from tests.model.machine_base import OUTBOX_QUEUE

PARENT_QUEUE = ', "parent_queue": "a/tenant=x"'  # An erasure removes this from a payload.


class ChildSteps(AdminSteps, ClaimSteps):
    def enqueue_parent(self, rng: Random) -> None:
        """Enqueue a job that can be given children."""
        if self.is_full():
            return
        queue, text = self.choose_queue(rng, "aaB"), f'{{"task":{len(self.ids)}{PARENT_QUEUE}}}'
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
        valid = [(p, c) for p, c in pairs if p.accepts_children and self.model.can_adopt(p, c)]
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
            case 5:
                ids = []
        self.add_to_batch(queue, id, child_queue, ids, always=rng.random() < 0.35)

    def add_to_batch(
        self, queue: str, id: int, child_queue: str, ids: list[int | None], *, always: bool
    ) -> None:
        self.log_step(f"add the children {ids} in {child_queue} to {id} in {queue}, {always=}")
        self.uses_children = True
        if (job := self.model.live.get(id)) and not job.immediate and job.run_at <= self.model.now:
            # If the clock went back to before run_at, only PostgreSQL might delay the parent again.
            self.earliest_now = max(self.earliest_now, job.run_at)
        self.assert_same_outcome(
            lambda: self.model.add_children(queue, id, child_queue, ids, always),
            lambda driver: driver.add_children(
                queue,
                self.engine_id(driver, id),
                child_queue,
                [None if child is None else self.engine_id(driver, child) for child in ids],
                always,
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

    def fail_child(self, rng: Random) -> None:
        """Fail or cancel the children of a waiting parent, and then claim from its queue."""
        if not (parents := [job for job in self.model.live.values() if job.waits_for_children]):
            return
        parent = rng.choice(parents)
        for child in self.model.live_children(parent):
            self.claim(rng, child.queue)
            if self.model.held(*child.claim):
                self.fail(rng, child.claim)
                self.cancel_unordered(self.map_notices())
            else:
                self.cancel_job(child.queue, child.id)
        if rng.random() < 0.7:
            self.claim(rng, parent.queue)

    def run_anyway(self, rng: Random) -> None:
        if parents := [job for job in self.model.dead.values() if job.is_parent]:
            parent = rng.choice(parents)
            self.change_dead_job("revive", parent.queue, parent.id)
            self.add_to_batch(parent.queue, parent.id, parent.queue, [], always=True)

    def fail_and_revive(self, rng: Random) -> None:
        """Fail a batch's children and perhaps its parent, and revive some of them in any order."""
        if not (parents := [job for job in self.model.live.values() if job.is_parent]):
            return
        parent = rng.choice(parents)
        jobs = [*self.model.live_children(parent), parent]
        for job in jobs if rng.random() < 0.7 else jobs[:-1]:
            self.claim(rng, job.queue)
            if job is not parent or rng.random() < 0.6:
                self.fail(rng, job.claim)
            self.cancel_unordered(self.map_notices())
        for job in rng.sample(jobs, rng.randint(1, len(jobs))):
            self.change_dead_job("revive", job.queue, job.id)

    def choose_batch(self, rng: Random) -> tuple[str, int]:
        """Usually choose a parent, and otherwise any job or a wrong queue."""
        batches = self.model.batches()
        if batches and rng.random() < 0.75:
            id, queue, *_ = rng.choice([b for b in batches if b.ended_at is None] * 4 + batches)
            return queue, id
        jobs = [job for job in self.model.live.values() if job.queue != OUTBOX_QUEUE]
        if jobs and rng.random() < 0.7:
            job = rng.choice([j for j in jobs if j.attempts or j.expired(self.model.now)] or jobs)
            return job.queue, job.id
        return self.choose_queue(rng, "aB"), rng.choice([0, *self.ids])

    def mark_batch(self, rng: Random) -> None:
        queue, id = self.choose_batch(rng)
        job = self.model.get_job(queue, id)
        if job and job.state == "dead" and any(c.is_parent for c in self.model.children_of(job)):
            return  # `done` is unspecified, because the call does not look into nested batches.
        self.log_step(f"mark the batch {id} in {queue} as cancelled")
        self.assert_agree(
            (0, self.model.mark_batch(queue, id)),
            lambda driver: driver.cancel_batch(queue, self.engine_id(driver, id), 0),
        )
        # End the claim now: the condition of a marked parent whose claim has lapsed is unspecified.
        if job and job.cancelling and job.state == "processing":
            if self.model.held(*job.claim):
                rng.choice((self.ack, self.fail, self.release))(rng, job.claim)
            else:
                self.cancel_job(queue, id)

    def cancel_batch(self, rng: Random) -> None:
        """Repeat the call until it is done, because the work of a single call is unspecified."""
        (queue, id), n = self.choose_batch(rng), rng.choice((None, 1, 1, 2))
        self.log_step(f"cancel the batch {id} in {queue}, {n} jobs at a time")
        self.assert_agree(
            self.model.cancel_batch(queue, id),
            lambda driver: self.delete_in_steps(
                driver, driver.cancel_batch, queue, self.engine_id(driver, id), n=n
            ),
        )

    def get_batch(self, rng: Random) -> None:
        queue, id = self.choose_batch(rng)
        self.log_step(f"get the batch {id} in {queue}")
        self.assert_agree(
            [batch for batch in self.model.batches() if batch[:2] == (id, queue)],
            lambda driver: self.in_model_ids(
                driver, driver.get_batch(queue, self.engine_id(driver, id))
            ),
        )

    def get_parent(self, rng: Random) -> None:
        queue = self.choose_queue(rng, "aaB")
        self.log_step(f"get the parent of each job in {queue}")
        self.assert_agree(
            [self.model.get_parent(queue, id) for id in self.ids],
            lambda driver: [
                self.in_model_ids(driver, driver.get_parent(queue, self.engine_id(driver, id)))
                for id in self.ids
            ],
        )
