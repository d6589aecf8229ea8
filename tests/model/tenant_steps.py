"""State machine steps for tenants. The other steps use tenants' queues in the same runs."""

from __future__ import annotations

from random import Random

from tests.model.claim_steps import ClaimSteps
from tests.model.limit_steps import LimitSteps
from tests.model.machine_base import PREFIXES
from tests.model.tenants import is_tenant


class TenantSteps(ClaimSteps, LimitSteps):
    def set_prefix_limit(self, rng: Random) -> None:
        [queue] = rng.choices(PREFIXES, (6, 1))
        self.set_limit(rng, queue)

    def claim_for_tenant(self, rng: Random) -> None:
        """Claim from a tenant that has jobs, whether or not any of them is ready."""
        if queues := [job.queue for job in self.model.live.values() if is_tenant(job.queue)]:
            self.claim(rng, rng.choice(queues))
