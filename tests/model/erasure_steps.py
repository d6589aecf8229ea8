"""State machine steps for erase_tenant and purge_history.

Each call is repeated until it is done, because the work of a single call is unspecified.
"""

from random import Random

from tests.model.machine_base import until_done
from tests.model.schedule_steps import ScheduleSteps

# The last two have no queue, but resemble the names of those that do.
TENANTS = ("x", "x", "x", "x", "x/tenant=é", "x/tenant=é", "é", "_")


class ErasureSteps(ScheduleSteps):
    def erase_tenant(self, rng: Random) -> None:
        tenant, n = rng.choice(TENANTS), rng.choice((None, 1, 1, 2))
        self.log_step(f"erase the tenant {tenant}, {n} rows at a time")
        self.assert_agree(
            self.model.erase_tenant(tenant),
            lambda driver: self.delete_in_steps(driver, driver.erase_tenant, tenant, n=n),
        )
        self.compare_schedules()

    def purge_history(self, rng: Random) -> None:
        queue, age_s = self.choose_queue(rng), rng.choice((0, 1, 2**31 - 1))
        records = [record for table in self.model.record_tables for record in table]
        if records and rng.random() < 0.8:
            record = rng.choice(records)
            queue = record.queue
            age_s = self.model.now - (record.ended_at or 0) + rng.randint(0, 1)
        queue, n = self.queue_or_base(rng, queue), rng.choice((None, 1, 2))
        age_s = min(max(age_s, 0), 2**31 - 1)
        self.log_step(f"purge the history of {queue} older than {age_s} s, {n} rows at a time")
        self.assert_agree(
            self.model.purge_history(queue, age_s),
            lambda driver: until_done(driver.purge_history, queue, age_s, n=n),
        )
