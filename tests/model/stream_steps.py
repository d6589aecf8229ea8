"""State machine steps that publish to streams and read from them."""

from random import Random
from typing import Any

from tests.model.machine_base import MachineBase

STREAMS = ("a", "B")
CONSUMERS = ("c", "d")


class StreamSteps(MachineBase):
    """Engines assign their own offsets, so events are matched by their unique payloads."""

    def publish(self, rng: Random) -> None:
        stream, first = rng.choice(STREAMS), self.model.last_event + 1
        n = rng.choice((0, 1, 1, 2, 3))
        texts = [f'{{"n": {number},  "x": 1.0}}' for number in range(first, first + n)]
        self.log_step(f"publish {n} to {stream}")
        self.model.publish_batch(stream, texts)
        for driver, offsets in zip(self.drivers, self.offsets, strict=True):
            if n == 1:
                driver.publish(stream, texts[0])
            else:
                driver.publish_batch(stream, texts)
            driver.assign_offsets()
            by_payload = {text: offset for offset, text, _ in driver.events(stream)}
            offsets |= {first + i: by_payload.get(text, -1) for i, text in enumerate(texts)}
        self.compare_streams()

    def subscribe(self, rng: Random) -> None:
        self.on_consumer("subscribe", rng, rng.choice((None, self.choose_offset(rng))))

    def unsubscribe(self, rng: Random) -> None:
        self.on_consumer("unsubscribe", rng)

    def save_offset(self, rng: Random) -> None:
        saved = [consumer.offset for consumer in self.model.consumers.values()]
        after = rng.choice((None, self.choose_offset(rng), *saved))
        self.on_consumer("save_offset", rng, self.choose_offset(rng), after)

    def trim_stream(self, rng: Random) -> None:
        self.on_stream(
            "trim_stream", (rng.choice(STREAMS),), rng.choice((None, self.choose_offset(rng)))
        )

    def read_stream(self, rng: Random) -> None:
        stream, consumer, n = rng.choice(STREAMS), rng.choice(CONSUMERS), rng.choice((0, 1, 2, 100))
        self.log_step(f"read {n} of {stream} as {consumer}")
        expected = self.model.read_stream(stream, consumer, n)

        def read(driver: Any) -> Any:
            rows = driver.read_stream(stream, consumer, n)
            return [
                (self.model_offset(driver, offset), text, self.model_offset(driver, after))
                for offset, text, after in rows
            ]

        self.assert_agree(expected, read)

    def choose_offset(self, rng: Random) -> int:
        """Return the offset of an existing event, or 0 for the start of the stream."""
        return rng.choice([0, *(event.offset for event in self.model.events)])

    def on_consumer(self, call: str, rng: Random, *offsets: int | None) -> None:
        self.on_stream(call, (rng.choice(STREAMS), rng.choice(CONSUMERS)), *offsets)

    def on_stream(self, call: str, names: tuple[str, ...], *offsets: int | None) -> None:
        self.log_step(f"{call} {names} {offsets}")
        expected = getattr(self.model, call)(*names, *offsets)

        def apply(driver: Any) -> Any:
            mapping = self.offsets[self.drivers.index(driver)]
            return getattr(driver, call)(
                *names, *(None if offset is None else mapping[offset] for offset in offsets)
            )

        self.assert_agree(expected, apply)
        self.compare_streams()

    def model_offset(self, driver: Any, offset: int) -> int | None:
        """Translate an engine's offset. After a rollback reuses one, the newest event wins."""
        mapping = self.offsets[self.drivers.index(driver)]
        return max(
            (number for number, engine_offset in mapping.items() if engine_offset == offset),
            default=None,
        )

    def compare_streams(self) -> None:
        for stream in STREAMS:
            self.compare_events(stream)
        consumers = [
            (c.offset, *names, c.saved_at, len(self.model.read_stream(*names, 1000)))
            for names, c in sorted(self.model.consumers.items())
        ]
        self.assert_agree(
            consumers,
            lambda driver: self.in_model_offsets(driver, driver.consumers()),
        )

    def compare_events(self, stream: str) -> None:
        events = [e for e in self.model.events if e.stream == stream]
        self.assert_agree(
            [(e.offset, e.payload, e.published_at) for e in events],
            lambda driver: self.in_model_offsets(driver, driver.events(stream)),
        )

    def in_model_offsets(self, driver: Any, rows: list[Any]) -> list[tuple[Any, ...]]:
        return [(self.model_offset(driver, row[0]), *row[1:]) for row in rows]
