"""State machine steps that change a pending job: reschedule, set_payload and replace_job."""

from random import Random

from tests.model.machine_base import KEYS, OUTBOX_QUEUE, MachineBase


class PendingSteps(MachineBase):
    def reschedule(self, rng: Random) -> None:
        queue, id = self.choose_queue(rng), rng.randint(0, len(self.ids) + 1)
        if self.model.live and rng.random() < 0.9:
            job = rng.choice(list(self.model.live.values()))
            queue, id = queue if rng.random() < 0.2 else job.queue, job.id
        offset = rng.choice((None, None, None, -3, 0, 2))
        arguments = (
            rng.choice((None, None, None, 0, 0, 1, 4)),
            None if offset is None else self.model.now + offset,
            rng.choice((None, None, -1, 0, 2)),
        )
        self.log_step(f"reschedule {id} in {queue} with {arguments}")
        self.assert_same_outcome(
            lambda: self.model.reschedule(queue, id, *arguments),
            lambda driver: driver.reschedule(queue, self.engine_id(driver, id), *arguments),
        )

    def set_payload(self, rng: Random) -> None:
        queue, id = self.choose_queue(rng), rng.randint(0, len(self.ids) + 1)
        if (jobs := self.model.live | self.model.dead) and rng.random() < 0.9:
            job = rng.choice(list(jobs.values()))
            queue, id = queue if rng.random() < 0.2 else job.queue, job.id
        padding = " " * rng.choice((2, 2500))  # Large payloads are stored separately.
        payload = f'{{"corrected":{padding}{len(self.step_log)}}}'
        self.log_step(f"set the payload of {id} in {queue}")
        self.assert_same_outcome(
            lambda: self.model.set_payload(queue, id, payload),
            lambda driver: driver.set_payload(queue, self.engine_id(driver, id), payload),
        )

    def replace_job(self, rng: Random) -> None:
        queue, key = rng.choice("aaB"), rng.choice(KEYS)
        max_delay_s = rng.choice((None, None, 0, 3))
        delay_s = rng.choice((None, 0, 1, 4) if max_delay_s is None else (None, 0, 1, 1, 4, 4))
        keyed = [j for j in self.model.live.values() if j.unique_key and j.queue != OUTBOX_QUEUE]
        if keyed and rng.random() < 0.9:
            job = rng.choice(keyed)
            queue, key = job.queue, job.unique_key or key
            if max_delay_s:  # Put the job's maximum delay just before or after now.
                max_delay_s = max(0, self.model.now - job.created_at + rng.choice((-1, 0, 1, 3)))
        padding = " " * rng.choice((2, 2500))  # Large payloads are stored separately.
        payload = self.new_payload(rng).replace(":", f":{padding}", 1)
        self.log_step(f"replace {key} in {queue}, delay {delay_s}, at most {max_delay_s}")
        arguments = (queue, key, payload, delay_s, max_delay_s)
        self.assert_same_outcome(
            lambda: self.model.replace_job(*arguments),
            lambda driver: driver.replace_job(*arguments),
        )
