"""State machine steps for history and notices of dead jobs."""

from random import Random
from typing import Any

from tests.model.claim_steps import ClaimSteps
from tests.model.drivers import dispatch


class HistorySteps(ClaimSteps):
    def set_history(self, rng: Random) -> None:
        queue = self.queue_or_base(rng, self.choose_queue(rng))
        keep_s = rng.choice((None, 1, 1, 5, 5, 2**31 - 1))
        self.log_step(f"keep the history of {queue} for {keep_s} s")
        self.uses_settings = True
        expected = self.model.set_history(queue, keep_s)
        self.assert_agree(expected, lambda driver: driver.set_history(queue, keep_s))

    def set_dead_notice(self, rng: Random) -> None:
        queue = self.queue_or_base(rng, self.choose_queue(rng))
        tenants = ("a/tenant=__alkstore_notices", "B/tenant=x") if self.uses_tenants else ()
        self.set_notice_queue(queue, rng.choice((None, "a", "a", "a", "B", "B", *tenants)))

    def get_history(self, rng: Random) -> None:
        queue = self.choose_queue(rng)
        id = rng.choice([0, *(record.job_id for record in self.model.history)])
        self.log_step(f"get the history of {id} in {queue}")
        self.assert_agree(
            sorted(record for record in self.model.history if record[:2] == (id, queue)),
            lambda driver: self.in_model_ids(
                driver, driver.get_history(queue, self.engine_id(driver, id))
            ),
        )

    def is_notice(self, rng: Random) -> None:
        queue, jobs = self.choose_queue(rng), self.model.live | self.model.dead
        self.log_step(f"find the notices in {queue}")
        self.assert_agree(
            {id for id, job in jobs.items() if job.is_notice and job.queue == queue},
            lambda driver: {
                id for id in self.ids if driver.is_notice(queue, self.engine_id(driver, id))
            },
        )

    def claim_and_fail(self, rng: Random) -> None:
        """Fail jobs of a queue that sends notices. Some of them may be notices themselves."""
        names = dict.fromkeys([*self.model.notice_queues, *self.queues])
        if queues := [queue for queue in names if self.model.notice_queue(queue)]:
            queue = rng.choice(queues)
            self.claim(rng, queue)
            if claims := [claim for claim in self.valid_claims() if claim[0] == queue]:
                self.fail(rng, rng.choice(claims))

    def cancel_claimed(self, rng: Random) -> None:
        if claimed := [job for job in self.model.live.values() if job.state == "processing"]:
            job = rng.choice(claimed)
            self.cancel_job(job.queue, job.id)

    def sweep_in_batches(self, rng: Random, queue: str | None = None) -> None:
        """Sweep until nothing is left. The work of a single batch is unspecified."""
        queue, n = self.choose_swept(rng, queue), rng.choice((1, 2))
        self.log_step(f"sweep {queue} in batches of {n}")
        counts = self.model.sweep_expired(queue)

        def sweep(driver: Any) -> tuple[int, ...]:
            batches = [dispatch(driver, queue, "sweep_batch", n)]
            while max(batches[-1]) == n and len(batches) <= sum(counts):
                batches.append(dispatch(driver, queue, "sweep_batch", n))
            assert max(batches[-1]) < n, f"{type(driver).__name__}: the batches were {batches}"
            return tuple(map(sum, zip(*batches, strict=True)))

        self.assert_agree(counts, sweep)
