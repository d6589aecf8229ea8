"""State machine steps for tenants. The other steps use tenants' queues in the same runs."""

from collections import Counter
from copy import deepcopy
from random import Random
from typing import Any

from tests.model.claim_steps import ClaimSteps
from tests.model.drivers import DETAIL_COLUMNS, Row
from tests.model.job import Job, task_of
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

    def claim_next(self, rng: Random) -> None:
        """Check that each engine's turns equal single claims in the model, and roll them back.

        The contract leaves the order of the queues open, so the engines may take different jobs.
        """
        queue = self.queue_or_base(rng, self.choose_queue(rng, "aaB"))
        members = {
            queue,
            *self.model.occupied_queues(queue) - {f"{queue}/tenant=__alkstore_notices"},
        }
        for name in sorted(members):
            is_exhausted = (job.exhausted(self.model.now) for job in self.model.queued(name))
            if (
                any(is_exhausted)
                or self.model.failed_parents(name)
                or self.model.lapsed_stand_ins(name)
            ):
                self.claim(rng, name)  # A removal may free a job before or after a turn.
                return
        n, capacity = rng.choice((1, 1, 2, 3, 9)), rng.choice((None, None, 0, 1, 2))
        options = n, capacity, rng.choice((None, False)), rng.choice((None, True))
        self.log_step(f"claim in turns from {queue}: n, capacity, idle, prefetch_keys = {options}")
        model = self.model
        for driver in [] if self.may_skip_jobs else self.drivers:
            self.model, turns = deepcopy(model), Counter(dict.fromkeys(members, 0))
            driver.run("SAVEPOINT turns" if self.saved else "BEGIN")
            try:
                for _ in range(3):
                    if not self.check_turns(driver, queue, turns, *options):
                        break
            finally:
                self.model = model
                for undo in ("ROLLBACK TO turns", "RELEASE turns") if self.saved else ["ROLLBACK"]:
                    driver.run(undo)

    def check_turns(self, driver: Any, queue: str, turns: Counter[str], *options: Any) -> bool:
        """Make and check one call. Return False if it has cut a turn short."""
        n, capacity, idle, keys = options
        rows, stopped_by = driver.claim_next(queue, "w1", n, capacity, idle, None, None, keys)
        seen = f"{type(driver).__name__}: {rows}, stopped by {stopped_by}"

        def claim_one(model: Any, name: str, taken: int) -> tuple[list[Job], str | None]:
            model.inherit_limit(name)
            return model.claim_with_capacity(
                *(name, "w1", 1, max(0, (n if capacity is None else capacity) - taken)),
                *(idle is not False and not taken, None, None),
                prefetch_keys=bool(keys),
            )

        assert len(rows) <= n, seen
        for taken, row in enumerate(self.in_model_ids(driver, rows)):
            jobs, _ = claim_one(self.model, row[1], taken)
            assert row[1] in turns, seen
            assert [row] == [self.claim_row(job) for job in jobs], f"{seen}; the model has {jobs}"
            turns[row[1]] += 1
            if jobs[0].alone:
                assert (len(rows), stopped_by) == (1, None), seen
                return False
        rest = {name: claim_one(deepcopy(self.model), name, len(rows)) for name in turns}
        waiting = [name for name, (jobs, _) in rest.items() if jobs]
        if stopped_by in ("capacity", "alone", "shared_limit"):
            # Without capacity, a limited queue need not be examined any further.
            is_full = capacity is not None and len(rows) >= capacity and self.uses_limits
            is_paused = self.model.is_paused(queue)
            reasons = [reason for _, reason in rest.values()]
            if rest[queue][1] == "limit":  # The base queue's limit stops all turns.
                reasons.append("shared_limit")
            assert is_full or is_paused or stopped_by in reasons, seen
            return False
        assert stopped_by is None if len(rows) == n else not waiting, f"{seen}; {waiting} wait"
        assert all(turns[name] >= max(turns.values()) - 1 for name in waiting), f"{seen}; {turns}"
        return True

    def ack_jobs(self, rng: Random) -> None:
        claims = [self.choose_handle(rng) for _ in range(rng.randint(1, 4))]
        self.log_step(f"ack in any queues: {claims}")
        self.assert_agree(
            [self.model.ack(*claim) for claim in claims],
            lambda driver: driver.ack_jobs(
                [(q, self.engine_id(driver, i), a) for q, i, a in claims]
            ),
        )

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
    name = stored["queue"]
    values = stored | {"queue": base_queue(name), "tenant": tenant_of(name), "full_queue": name}
    values["task"] = task_of(stored["payload"])
    return tuple(values[column] for column in DETAIL_COLUMNS[kind])
