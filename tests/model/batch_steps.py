"""State machine steps for claim_with_capacity, find_claims and settle_batch."""

from random import Random
from typing import Any

from tests.model.claim_steps import ClaimSteps
from tests.model.drivers import Outcome, dispatch
from tests.model.machine_base import Handle
from tests.model.requests import Requests

# (outcome, error, delay_s)
OUTCOMES = (
    (None, None, None), ("ack", None, None), ("retry", None, 0), ("retry", "boom", 3),
    ("retry", "", None), ("fail", None, None), ("fail", "Grüße", None), ("release", None, None),
    ("release", None, 0), ("release", None, 2), ("heartbeat", None, None),
    ("heartbeat", None, None), ("decline", "unknown task", 2), ("decline", None, None),
)  # fmt: skip
INVALID_OUTCOMES = (
    ("cancel", None, None), ("ACK", None, None), (None, "boom", None), ("ack", None, 0),
    ("release", "boom", None), ("heartbeat", None, 1), ("fail", None, 1), ("retry", None, -1),
)  # fmt: skip


class BatchSteps(ClaimSteps):
    # -- Claiming

    def claim_with_key_prefetch(self, rng: Random) -> None:
        self.claim_with_capacity(rng, prefetch_keys=True)

    def claim_with_capacity(
        self, rng: Random, queue: str | None = None, prefetch_keys: bool = False
    ) -> None:
        queue = queue or self.choose_queue(rng)
        n = rng.choice((None, 1, 2, 2, 3, 3, 9, 9, 2**63 - 1, 0, -1))
        capacity = rng.choice((None, None, 0, 0, 1, 1, 1, 2, 2**31 - 1))
        idle = rng.choice((None, True, False))
        instance, request = None, None
        if rng.random() < 0.7:
            instance, requests = self.choose_instance(rng, queue)
            request = max(1, requests.highest + rng.choice((1, 1, 1, 1, 1, 2, 2**32, 0, -1)))
        arguments = (rng.choice(("w1", "w2")), n, capacity, idle, instance, request)
        self.avoid_own_notices(queue)
        self.avoid_unspecified_deaths(queue, n if capacity is None else 0)
        self.avoid_seeming_backlog(queue)
        call = "claim_with_key_prefetch" if prefetch_keys else "claim_with_capacity"
        self.log_step(f"{call} {arguments} of {queue}")
        results = []
        for driver in self.drivers:
            rows, stopped_by = dispatch(driver, queue, call, *arguments)
            results.append((self.in_model_ids(driver, rows), stopped_by))
        observed = ([row[0] for row in results[0][0]], results[0][1])
        taken, stopped_by = self.model.claim_with_capacity(
            queue,
            *arguments,
            prefetch_keys=prefetch_keys,
            observed=observed if self.may_skip_jobs else None,
        )
        expected = ([self.claim_row(job) for job in taken], stopped_by)
        self.assert_agree(expected, lambda driver: results[self.drivers.index(driver)])
        self.claims += [job.claim for job in taken]

    def find_claims(self, rng: Random, queue: str | None = None) -> None:
        queue = queue or self.choose_queue(rng)
        instance, requests = self.choose_instance(rng, queue)
        latest = requests.latest or 1
        request = rng.choice((latest, latest, latest, max(1, latest - 1), requests.highest + 1))
        if request in requests.superseded:
            request = latest
        peek = rng.choice((None, False, True))
        self.log_step(f"find request {request} of {instance} in {queue}, peek {peek}")
        found = self.model.find_claims(queue, instance, request, peek)
        self.assert_agree(
            [self.claim_row(job) for job in found],
            lambda driver: self.in_model_ids(
                driver, driver.find_claims(queue, instance, request, peek)
            ),
        )

    def choose_instance(self, rng: Random, queue: str) -> tuple[str, Requests]:
        """Return one of two instances, and its requests on `queue`.

        The contract leaves open when an expired request is deleted, so both instances are replaced
        as soon as they have one.
        """
        names = [f"i{self.generation}", f"I{self.generation}"]
        in_use = [known for (name, _), known in self.model.requests.items() if name in names]
        if any(requests.may_be_forgotten(self.model.now) for requests in in_use):
            self.generation += 1
            return self.choose_instance(rng, queue)
        [instance] = rng.choices(names, (4, 1))
        return instance, self.model.requests[instance, queue]

    # -- Settling

    def settle_batch(self, rng: Random, handle: Handle | None = None) -> None:
        handles = [handle or self.choose_handle(rng)]
        queue = handles[0][0]
        claimed = [job.claim for job in self.model.queued(queue) if job.state == "processing"]
        handles += [claim for claim in claimed if rng.random() < 0.6]
        handles += [self.choose_handle(rng) for _ in range(rng.choice((0, 0, 1, 2)))]
        # A job may be listed with several attempts, of which at most one is its current claim.
        claims = sorted({(id, attempt) for _, id, attempt in handles})
        rng.shuffle(claims)
        choices = OUTCOMES[:1] if rng.random() < 0.2 else OUTCOMES
        batch = [self.choose_outcome(rng, queue, *claim, choices) for claim in claims]
        if rng.random() < 0.1:
            batch[-1] = (*claims[-1], *rng.choice(INVALID_OUTCOMES))
            self.log_step(f"settle_batch of {batch} in {queue}, which must be rejected")
            self.assert_agree(
                "AK003",
                lambda driver: driver.error_code(lambda: self.send_batch(driver, queue, batch)),
            )
        else:
            self.log_step(f"settle_batch of {batch} in {queue}")
            expected = [self.model.settle(queue, *outcome) for outcome in batch]
            self.assert_agree(expected, lambda driver: self.send_batch(driver, queue, batch))

    def choose_outcome(
        self,
        rng: Random,
        queue: str,
        id: int,
        attempt: int,
        choices: tuple[tuple[str | None, str | None, int | None], ...],
    ) -> Outcome:
        outcome, error, delay_s = rng.choice(choices)
        job = self.model.held(queue, id, attempt)
        if outcome == "retry" and delay_s is None and job and len(self.model.backoff(job)) > 1:
            delay_s = 1  # Each engine would draw a different backoff.
        return id, attempt, outcome, error, delay_s

    def send_batch(self, driver: Any, queue: str, batch: list[Outcome]) -> list[str]:
        outcomes = [(self.engine_id(driver, id), *rest) for id, *rest in batch]
        results: list[str] = driver.settle_batch(queue, outcomes)
        return results
