"""State machine steps for queue limits."""

from random import Random

from tests.model.limits import Settings
from tests.model.machine_base import OUTBOX_QUEUE, MachineBase
from tests.model.tenants import covers, is_tenant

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
        concurrency, rate, per_s = self.choose_limit(rng, self.model.own_limits, queue)
        self.log_step(f"limit {queue} to {concurrency} at once and {rate} in {per_s} s")
        self.uses_limits = True
        expected = self.model.set_limit(queue, concurrency, rate, per_s)
        self.assert_agree(
            expected, lambda driver: driver.set_limit(queue, concurrency, rate, per_s)
        )

    def set_shared_limit(self, rng: Random) -> None:
        [queue] = rng.choices(("a", "B", OUTBOX_QUEUE, "a/tenant=", "a/tenant=x"), (20, 2, 1, 1, 1))
        settings = self.choose_limit(rng, self.model.shared_limits, queue)
        self.log_step(f"set the shared limit of {queue} to {settings}")
        self.uses_limits = True
        self.assert_same_outcome(
            lambda: self.model.set_shared_limit(queue, *settings),
            lambda driver: driver.set_shared_limit(queue, *settings),
        )

    def choose_limit(self, rng: Random, stored: dict[str, Settings], queue: str) -> Settings:
        concurrency, (rate, per_s) = rng.choice(CONCURRENCIES), rng.choice(RATES)
        if old := stored.get(queue):
            if rng.random() < 0.4:
                concurrency = old[0]
            if rng.random() < 0.4:
                rate, per_s = old[1:]
        if any(covers(queue, claim[0]) and self.model.held(*claim) for claim in self.lapsed_claims):
            concurrency = None
        return concurrency, rate, per_s

    def note_lapsed_claims(self) -> None:
        for stand_in in self.model.stand_ins.values():
            if stand_in.lapsed(self.model.now):
                self.earliest_now = max(self.earliest_now, (stand_in.claim_expires_at or 0) + 1)
        for job in self.model.live.values():
            if job.claim_expires_at is not None and job.lapsed(self.model.now):
                self.lapsed_claims.add(job.claim)
                has_slot = any(limit.concurrency for limit in self.model.charged_limits(job.queue))
                if has_slot or is_tenant(job.queue):  # It may inherit one.
                    self.earliest_now = max(self.earliest_now, job.claim_expires_at + 1)
