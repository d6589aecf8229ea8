"""State machine steps that claim jobs and settle or extend the claims."""

from random import Random
from typing import Any

from tests.model.drivers import JOB_COLUMNS, dispatch
from tests.model.job import Job
from tests.model.machine_base import OUTBOX_QUEUE, Handle, MachineBase
from tests.model.tenants import base_queue


class ClaimSteps(MachineBase):
    def claim(self, rng: Random, queue: str | None = None) -> None:
        queue = queue or self.choose_queue(rng)
        worker = rng.choice(("w1", "w2"))
        n = rng.choice((None, 1, 1, 2, 2, 3, 9, 2**63 - 1, 0, -1))
        self.avoid_own_notices(queue)
        self.avoid_unspecified_deaths(queue, n)
        self.avoid_seeming_backlog(queue)
        self.log_step(f"claim {n} of {queue} by {worker}")
        results = [
            self.in_model_ids(driver, dispatch(driver, queue, "claim", worker, n))
            for driver in self.drivers
        ]
        chosen = [row[0] for row in results[0]] if self.may_skip_jobs else None
        taken = self.model.claim(queue, worker, n, chosen)
        expected = [self.claim_row(job) for job in taken]
        for driver, result in zip(self.drivers, results, strict=True):
            assert result == expected, (
                f"{type(driver).__name__}: {result}, but the model has {expected}"
            )
        self.claims += [(queue, job.id, job.attempts) for job in taken]
        self.cancel_unordered(self.map_notices())

    def claim_job(self, rng: Random) -> None:
        queue, id = self.choose_queue(rng, "aB"), rng.randint(0, len(self.ids) + 1)
        jobs = [job for job in self.model.live.values() if job.queue != OUTBOX_QUEUE]
        if jobs and rng.random() < 0.9:
            queue, id, _ = rng.choice(jobs).claim
        if self.model.must_inherit(queue) and any(j.id == id and j.blocked for j in jobs):
            return  # Only PostgreSQL might inherit the limits; see avoid_seeming_backlog.
        self.claim_by_id(queue, id)

    def claim_by_id(self, queue: str, id: int) -> None:
        self.log_step(f"claim job {id} of {queue}")
        taken = self.model.claim_job(queue, id, "w1")
        self.assert_agree(
            [self.claim_row(job) for job in taken],
            lambda driver: self.in_model_ids(
                driver, driver.claim_job(queue, self.engine_id(driver, id), "w1")
            ),
        )
        self.claims += [job.claim for job in taken]
        self.cancel_unordered(self.map_notices())

    def recover_claims(self, rng: Random) -> None:
        self.end_claims(rng, [self.choose_handle(rng)[1] for _ in range(rng.choice((0, 1, 3)))])

    def end_claims(self, rng: Random, except_ids: list[int] | None = None) -> None:
        queue, id, attempt = self.choose_handle(rng)
        queue, worker_id = rng.choice((queue, base_queue(queue))), rng.choice(("w1", "w1", "w2"))
        # Only a call with a job ID is sure to find a claim that the clock has made valid again.
        by_id = rng.random() < 0.3 or any(
            self.model.now <= (job.claim_expires_at or 0) < self.latest_now
            for job in (*self.model.live.values(), *self.model.stand_ins.values())
        )
        number = rng.choice((attempt, None))
        verb = "end" if except_ids is None else f"except for {except_ids}, recover"
        self.log_step(f"{verb} claims of {worker_id} in {queue}: {by_id and id}, attempt {number}")

        def call(driver: Any) -> Any:
            arguments = queue, worker_id, self.engine_id(driver, id) if by_id else None, number
            if except_ids is None:
                return driver.end_claims(*arguments)
            return driver.recover_claims(arguments, [self.engine_id(driver, i) for i in except_ids])

        expected = self.model.end_claims(
            queue, worker_id, id if by_id else None, number, except_ids
        )
        self.assert_agree(expected, call)

    def avoid_own_notices(self, queue: str) -> None:
        """Keep a claim from adding a notice to its own queue, which it may or may not return."""
        if self.model.notice_queue(queue) == queue and (
            any(job.exhausted(self.model.now) for job in self.model.queued(queue))
            or self.model.failed_parents(queue)
        ):
            self.set_notice_queue(queue, "B" if queue == "a" else "a")

    def avoid_unspecified_deaths(self, queue: str, n: int | None) -> None:
        """Dead-letter by ID the parents of failed children that a claim of `n` jobs may not reach.

        It may stop before such a parent, or miss one whose child it has just dead-lettered itself.
        """
        model = self.model

        def has_parent_here(job: Job) -> bool:
            parent = model.parent_of(job.id)
            return parent is not None and parent.queue == queue

        for job in model.queued(queue):
            parent = model.parent_of(job.id)
            if parent and parent.queue == queue and not parent.always and job.exhausted(model.now):
                self.cancel_job(queue, job.id)
        while parents := model.failed_parents(queue):
            jobs = model.queued(queue)
            may_stop = (n or 1) <= len(jobs) or self.uses_limits or self.may_skip_jobs
            may_stop |= any(job.suspected_poison(model.now) for job in jobs)
            if not may_stop and not any(map(has_parent_here, parents)):
                break
            self.claim_by_id(queue, parents[0].id)
            if parents[0].id in model.live:  # A pause or a limit stops every claim.
                break

    def avoid_seeming_backlog(self, queue: str) -> None:
        """Cancel the blocked jobs of a tenant that would inherit limits if it had a backlog.

        Only on PostgreSQL may they count as one, so the engines would inherit at different times.
        """
        while self.model.must_inherit(queue) and not self.model.has_backlog(queue):
            blocked = [job.id for job in self.model.queued(queue) if job.blocked]
            if not blocked or self.model.is_paused(queue):
                break
            self.cancel_job(queue, blocked[0])

    def claim_row(self, job: Job) -> tuple[Any, ...]:
        return (
            job.id, job.queue, job.payload, job.attempts, job.claim_expires_at, job.priority,
            job.max_attempts, job.worker_id, job.claimed_at, job.run_at, job.expires_at,
            job.created_at, job.alone, job.serial_key, job.attempts_used,
            bool(self.model.charged_limits(job.queue)),
        )  # fmt: skip

    def valid_claims(self) -> list[Handle]:
        return [job.claim for job in self.model.live.values() if self.model.held(*job.claim)]

    # -- Settling

    def choose_handle(self, rng: Random) -> Handle:
        """Return a valid, lapsed or superseded claim, or occasionally one that never existed."""
        if not self.valid_claims() and rng.random() < 0.7:
            self.claim(rng)
        if self.model.stand_ins and rng.random() < 0.25:
            id, stand_in = rng.choice(list(self.model.stand_ins.items()))
            return stand_in.queue, id, stand_in.attempts
        live = [claim for claim in self.claims if claim[1] in self.model.live]
        held = self.valid_claims()
        superseded = [(q, id, a) for q, id, a in live if a < self.model.live[id].attempts]
        for pool in rng.choice(
            ((held,), (held,), (superseded, held), (superseded, live), (self.claims,), ())
        ):
            if pool and rng.random() < 0.5:
                # Jobs with many attempts behind them expose more bugs.
                return max(pool, key=lambda claim: claim[2])
            if pool:
                return rng.choice(pool)
        return self.choose_queue(rng), rng.randint(0, len(self.ids) + 1), rng.randint(0, 2)

    def settle(self, call: str, handle: Handle, *more: Any) -> None:
        queue, id, attempt = handle
        self.log_step(f"{call} attempt {attempt} of {id} in {queue} {more or ''}")
        expected = getattr(self.model, call)(queue, id, attempt, *more)
        self.assert_agree(
            expected,
            lambda driver: driver.settle(call, queue, self.engine_id(driver, id), attempt, *more),
        )

    def ack(self, rng: Random, handle: Handle | None = None) -> None:
        self.settle("ack", handle or self.choose_handle(rng))

    def release(self, rng: Random, handle: Handle | None = None) -> None:
        self.settle("release", handle or self.choose_handle(rng))

    def snooze(self, rng: Random) -> None:
        self.settle("release", self.choose_handle(rng), rng.choice((None, 0, 1, 1, 3, 400)))

    def fail(self, rng: Random, handle: Handle | None = None) -> None:
        self.settle(
            "fail", handle or self.choose_handle(rng), rng.choice((None, "", "Grüße\nTraceback"))
        )

    def heartbeat(self, rng: Random, handle: Handle | None = None) -> None:
        self.settle("heartbeat", handle or self.choose_handle(rng), rng.choice((None, 1, 2, 6)))

    def retry(self, rng: Random, handle: Handle | None = None) -> None:
        handle, error = (
            handle or self.choose_handle(rng),
            rng.choice((None, None, "", "boom\n  at")),
        )
        if rng.random() < 0.7:
            self.settle("retry", handle, error, rng.choice((0, 0, 0, 3)))
        else:
            self.retry_by_backoff(*handle, error)

    def retry_by_backoff(self, queue: str, id: int, attempt: int, error: str | None) -> None:
        """Retry without a delay, check each engine's random backoff, then make them all equal."""
        self.log_step(f"retry attempt {attempt} of {id} in {queue} by backoff, {error!r}")
        job = self.model.held(queue, id, attempt)
        allowed = self.model.backoff(job) if job else range(0)
        results = self.on_each_driver(
            lambda driver: driver.settle(
                "retry", queue, self.engine_id(driver, id), attempt, error, None
            )
        )
        run_at = self.model.now
        for driver in self.drivers if job and job.attempts_used < job.max_attempts else []:
            [row] = driver.get_job(queue, self.engine_id(driver, id))
            run_at = row[JOB_COLUMNS.index("run_at")]
            assert run_at - self.model.now in allowed, (
                f"{type(driver).__name__}: {run_at}, {allowed}"
            )
        expected = self.model.retry(queue, id, attempt, error, run_at - self.model.now)
        assert results == [expected] * len(self.drivers)
        if expected and id in self.model.live:
            self.on_each_driver(
                lambda driver: driver.set_run_at(self.engine_id(driver, id), run_at)
            )

    def ack_batch(self, rng: Random) -> None:
        queue = self.choose_queue(rng)
        handles = [self.choose_handle(rng) for _ in range(rng.randint(0, 4))]
        fenced = rng.random() < 0.5
        pairs = [(id, attempt if fenced else None) for _, id, attempt in handles]
        self.log_step(f"ack_batch of {pairs} in {queue}")
        expected = self.model.ack_batch(queue, pairs)
        self.assert_agree(
            expected,
            lambda driver: driver.ack_batch(
                queue, [self.engine_id(driver, id) for id, _ in pairs], [a for _, a in pairs]
            ),
        )
