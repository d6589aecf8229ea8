"""State machine steps for queue limits."""

from __future__ import annotations

from random import Random

from tests.model.machine_base import MachineBase
from tests.model.tenants import is_tenant

CONCURRENCIES = (None, None, None, 1, 1, 2, 2, 3, 1000)
# (rate, per_s). Includes two spellings of one rate, and rates that leave a fraction of a second.
RATES = (
    (None, None), (None, None), (None, None), (None, None), (1, None), (1, 1), (2, None), (1, 3),
    (3, 2), (2, 5), (1_000_000, 1), (1_000_000, 2**31 - 1),
)  # fmt: skip


class LimitSteps(MachineBase):
    """Sets limits, but never combines a concurrency limit with a claim that has lapsed and is valid
    again because the clock was put back. The contract leaves open whether such a claim has a slot.
    """

    def set_limit(self, rng: Random, queue: str | None = None) -> None:
        queue = queue or self.choose_queue(rng)
        concurrency, (rate, per_s) = rng.choice(CONCURRENCIES), rng.choice(RATES)
        if old := self.model.limits.get(queue):
            if rng.random() < 0.4:
                concurrency = old.concurrency
            if rng.random() < 0.4:
                rate, per_s = old.rate, old.per_s
        if any(claim[0] == queue and self.model.held(*claim) for claim in self.lapsed_claims):
            concurrency = None
        self.log_step(f"limit {queue} to {concurrency} at once and {rate} in {per_s} s")
        self.uses_limits = True
        expected = self.model.set_limit(queue, concurrency, rate, per_s)
        self.assert_agree(
            expected, lambda driver: driver.set_limit(queue, concurrency, rate, per_s)
        )

    def note_lapsed_claims(self) -> None:
        for job in self.model.live.values():
            if job.claim_expires_at is not None and job.lapsed(self.model.now):
                self.lapsed_claims.add(job.claim)
                limit = self.model.limits.get(job.queue)
                if (limit and limit.concurrency) or is_tenant(job.queue):  # It may inherit one.
                    self.earliest_now = max(self.earliest_now, job.claim_expires_at + 1)
