"""State machine steps for tenants. The other steps use tenants' queues in the same runs."""

from __future__ import annotations

import json
from random import Random
from typing import Any

from tests.model.claim_steps import ClaimSteps
from tests.model.drivers import DETAIL_COLUMNS, Row
from tests.model.limit_steps import LimitSteps
from tests.model.machine_base import PREFIXES
from tests.model.tenants import base_queue, is_tenant, tenant_of


class TenantSteps(ClaimSteps, LimitSteps):
    def set_prefix_limit(self, rng: Random) -> None:
        [queue] = rng.choices(PREFIXES, (6, 1))
        self.set_limit(rng, queue)

    def claim_for_tenant(self, rng: Random) -> None:
        """Claim from a tenant that has jobs, whether or not any of them is ready."""
        if queues := [job.queue for job in self.model.live.values() if is_tenant(job.queue)]:
            self.claim(rng, rng.choice(queues))

    def read_job_details(self, rng: Random) -> None:
        queue = rng.choice((None, self.queue_or_base(rng, self.choose_queue(rng))))
        self.log_step(f"read the job details of {queue or 'all queues'}")
        stored = {
            "live": [
                vars(j) | {"job_id": j.id, "state": j.state} for j in self.model.live.values()
            ],
            "dead": [vars(job) | {"job_id": job.id} for job in self.model.dead.values()],
            "finished": [
                record._asdict() | {"outcome": "done" if record.outcome == "done" else "cancelled"}
                for record in self.model.history
                if record.payload is not None
            ],
        }
        self.assert_agree(
            [
                sorted(detail_row(kind, r) for r in rows if queue in (None, base_queue(r["queue"])))
                for kind, rows in stored.items()
            ],
            lambda driver: [
                sorted(self.in_model_ids(driver, driver.job_details(kind, queue)))
                for kind in stored
            ],
        )


def detail_row(kind: str, stored: dict[str, Any]) -> Row:
    name, payload = stored["queue"], json.loads(stored["payload"])
    task = payload.get("task") if isinstance(payload, dict) else None
    values = stored | {"queue": base_queue(name), "tenant": tenant_of(name), "full_queue": name}
    values["task"] = task if isinstance(task, str) else None
    return tuple(values[column] for column in DETAIL_COLUMNS[kind])
