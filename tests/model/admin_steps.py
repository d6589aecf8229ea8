"""State machine steps for administration: cancel, sweep, revive, discard, pause and resume."""

from random import Random

from tests.model.drivers import dispatch
from tests.model.machine_base import MachineBase


class AdminSteps(MachineBase):
    def cancel(self, rng: Random) -> None:
        self.cancel_job(self.choose_queue(rng), rng.randint(0, len(self.ids) + 1))

    def sweep_expired(self, rng: Random, queue: str | None = None) -> None:
        queue = self.choose_swept(rng, queue)
        self.log_step(f"sweep {queue}")
        expected = self.model.sweep_expired(queue)
        self.assert_agree(expected, lambda driver: dispatch(driver, queue, "sweep_expired"))

    def revive(self, rng: Random) -> None:
        if not self.is_full():
            self.revive_or_discard(rng, "revive")

    def discard(self, rng: Random) -> None:
        self.revive_or_discard(rng, "discard")

    def revive_or_discard(self, rng: Random, call: str) -> None:
        queue, id = self.choose_queue(rng), rng.randint(0, len(self.ids) + 1)
        if self.model.dead and rng.random() < 0.9:
            dead = list(self.model.dead.values())
            # Prefer a job whose serial_key has live jobs.
            job = rng.choice([job for job in dead if self.model.same_serial_key(job)] or dead)
            queue, id = queue if rng.random() < 0.2 else job.queue, job.id
        self.change_dead_job(call, queue, id)

    def change_dead_job(self, call: str, queue: str, id: int) -> None:
        self.log_step(f"{call} {id} in {queue}")
        expected = getattr(self.model, call)(queue, id)
        self.assert_agree(
            expected,
            lambda driver: driver.revive_or_discard(call, queue, self.engine_id(driver, id)),
        )

    def pause_or_resume(self, rng: Random) -> None:
        """Favor resuming, because a paused queue exercises little else."""
        paused = sorted(self.model.paused)
        call = "resume" if paused and rng.random() < 0.8 else rng.choice(("pause", "resume"))
        queue = rng.choice(paused if call == "resume" and paused else self.queues)
        self.log_step(f"{call} {queue}")
        expected = getattr(self.model, call)(queue)
        self.assert_agree(expected, lambda driver: driver.set_paused(call, queue))
