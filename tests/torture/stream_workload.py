"""The stream workload: processes that publish and consume events.

A reader inserts one row into `effects` for each event, in the transaction that saves its offset.
Each consumer must therefore end up with exactly one row per event, in offset order.
"""

import json

from tests.torture.base_actor import Actor
from tests.torture.database import classify_errors
from tests.torture.journal import Aborted

CONSUMERS = ("billing", "search")


def streams(round: str) -> list[str]:
    """Return the names of the round's streams."""
    return [f"{round} {name}" for name in "xy"]


class Publisher(Actor):
    """Publishes events, usually in a transaction that also inserts a business row for each."""

    def step(self) -> None:
        if self.rng.random() < 0.3:
            self.publish(business=False)
            return
        with self.transaction():
            for _ in range(self.rng.randint(1, 3)):
                self.publish(business=True)
            if self.rng.random() < 0.3:
                with self.savepoint():
                    self.publish(business=True)
            self.pause(0.05)

    def publish(self, *, business: bool) -> None:
        stream = self.rng.choice(streams(self.round))
        prefix = f"{self.round} {self.journal.actor} {self.journal.calls}"
        tokens = [f"{prefix} {n}" for n in range(self.rng.choice((1, 1, 2, 7)))]
        payloads = [json.dumps(token) for token in tokens]

        def action() -> None:
            if len(payloads) == 1:
                self.driver.publish(stream, payloads[0])
            else:
                self.driver.publish_batch(stream, payloads)

        self.call("publish", action, stream=stream, tokens=tokens, business=business)
        if business:
            self.insert_business_rows(tokens)

    def commit(self) -> None:
        """Commit, sometimes in two phases so that the fault injector can roll back in between."""
        if self.engine == "sqlite" or self.rng.random() < 0.7:
            super().commit()
            return
        name = f"'{self.round} {self.journal.actor} {self.journal.transaction}'"
        self.driver.run("SET LOCAL alkstore.notify = off")  # PREPARE fails after a NOTIFY.
        self.driver.run(f"PREPARE TRANSACTION {name}")
        self.pause(0.5)  # Let other processes publish and read in the meantime.
        self.driver.run(f"COMMIT PREPARED {name}")


class Reader(Actor):
    """Consumes events as a random consumer, racing other readers, and trims the streams."""

    def step(self) -> None:
        stream = self.rng.choice(streams(self.round))
        if self.rng.random() < 0.1:
            self.call("trim_stream", lambda: self.driver.trim_stream(stream, None), stream=stream)
            return
        with self.transaction():
            self.consume(stream, self.rng.choice(CONSUMERS))

    def consume(self, stream: str, consumer: str) -> int:
        """Consume one batch of events and return its size."""
        names = {"stream": stream, "consumer": consumer}
        n = self.rng.choice((1, 10, 100))
        rows = self.call(
            "read_stream", lambda: self.driver.read_stream(stream, consumer, n), **names
        )
        if rows:
            effects = ", ".join(
                f"('{stream}', '{consumer}', {offset}, '{json.loads(text)}')"
                for offset, text, _ in rows
            )
            with classify_errors():
                self.driver.run(
                    f"INSERT INTO effects (stream, consumer, event_offset, token) VALUES {effects}"
                )
            self.pause(0.02)
            last, after = rows[-1][0], rows[0][2]
            if not self.call(
                "save_offset",
                lambda: self.driver.save_offset(stream, consumer, last, after),
                **names,
            ):
                raise Aborted("another reader was faster")
        return len(rows)
