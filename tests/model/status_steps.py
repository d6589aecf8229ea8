"""State machine steps for progress, results and status."""

from random import Random
from typing import Any

from tests.model.claim_steps import ClaimSteps
from tests.model.drivers import Row
from tests.model.machine_base import Handle

VALUES = (None, "null", "1.0", '{"b":  1, "a": "é"}', r'"\u0000"')


class StatusSteps(ClaimSteps):
    def set_progress(self, rng: Random, handle: Handle | None = None) -> None:
        self.report("set_progress", handle or self.choose_handle(rng), rng.choice(VALUES))

    def set_result(self, rng: Random, handle: Handle | None = None) -> None:
        error = rng.choice((None, None, None, "", "too large"))
        self.report("set_result", handle or self.choose_handle(rng), rng.choice(VALUES), error)

    def report(self, call: str, handle: Handle, *values: str | None) -> None:
        queue, id, attempt = handle
        self.log_step(f"{call} of {handle} to {values}")
        self.assert_same_outcome(
            lambda: getattr(self.model, call)(*handle, *values),
            lambda driver: driver.settle(call, queue, self.engine_id(driver, id), attempt, *values),
        )

    def report_and_settle(self, rng: Random) -> None:
        """Report on every running job, and settle some of them."""
        self.claim(rng)
        for handle in self.valid_claims():
            has_result = self.model.keep_s(handle[0]) and rng.random() < 0.7
            if has_result and handle[1] % 3 == 0:
                values = rng.choice(VALUES), rng.choice((None, "too large"))
                self.report("ack_with_results", handle, *values)
                self.report("ack_with_results", handle, None, "repeated")
                continue
            (self.set_result if has_result else self.set_progress)(rng, handle)
            if rng.random() < 0.5:
                rng.choice((self.ack, self.release))(rng, handle)
                if handle[1] % 2:
                    self.report("set_result", handle, None, "too late")

    def get_status(self, rng: Random) -> None:
        self.compare_status(self.choose_queue(rng))

    def get_child_results(self, rng: Random) -> None:
        id = rng.choice([*self.model.result_parents.values()][-3:] or [0])
        queues = [batch.queue for batch in self.model.batches() if batch.job_id == id]
        queue = rng.choice([*queues * 4, self.choose_queue(rng)])
        self.log_step(f"get the child results of {id} in {queue}")
        self.assert_agree(
            self.model.get_child_results(queue, id),
            lambda driver: self.in_model_ids(
                driver, driver.get_child_results(queue, self.engine_id(driver, id))
            ),
        )

    def compare_status(self, queue: str | None) -> None:
        """Compare the status of the 30 latest jobs, including those that have ended."""
        ids = sorted(self.ids)[-30:]

        def observe(driver: Any) -> list[Row]:
            rows = driver.statuses(queue, [self.engine_id(driver, id) for id in ids])
            return sorted(self.in_model_ids(driver, rows))

        rows = [row for row in self.model.statuses() if row[0] in ids and queue in (None, row[1])]
        self.assert_agree(rows, observe)
