"""The state that all steps share: the model, the drivers, and the mapping between their IDs."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Any

from tests.model.drivers import OUTBOX
from tests.model.reference import Model

START = 1_000_000_000
OUTBOX_QUEUE = OUTBOX + "a"  # An outbox with the same name as a queue, to detect mix-ups.
QUEUES = ("a", "B", OUTBOX_QUEUE)
KEYS = ("k", "l")
MAX_LIVE = 5  # With few jobs, each one goes through more state changes.

Handle = tuple[str, int, int]  # queue, job ID, attempt


class MachineBase:
    def __init__(
        self, drivers: list[Any], *, may_skip_jobs: bool = False, expiry_is_final: bool = False
    ) -> None:
        self.drivers = drivers
        self.may_skip_jobs = may_skip_jobs
        self.expiry_is_final = expiry_is_final
        self.model = Model(START)
        self.ids: dict[int, list[int]] = {}  # model ID -> ID in each engine
        # For each engine: its job ID -> model ID
        self.model_ids: list[dict[int, int]] = [{} for _ in drivers]
        # For each engine: model offset -> its offset
        self.offsets: list[dict[int, int]] = [{0: 0} for _ in drivers]
        self.claims: list[Handle] = []  # Every claim made so far.
        # The state at the start of each open transaction or savepoint.
        self.saved: list[tuple[Any, ...]] = []
        self.lapsed_claims: set[Handle] = set()  # Every claim that has ever lapsed.
        self.earliest_now = 0  # The clock is not put back beyond this second.
        self.uses_limits = False  # Runs that never set a limit do not compare the limit views.
        self.generation = 0  # Numbers the instance names in use. A rollback does not lower it.
        self.step_log: list[str] = []
        for driver in drivers:
            driver.reset()
            driver.set_now(START)

    def close(self) -> None:
        if self.saved:
            self.on_each_driver(lambda driver: driver.run("ROLLBACK"))

    def log_step(self, text: str) -> None:
        self.step_log.append(f"{self.model.now - START:>6}: {text}")

    def on_each_driver(self, call: Callable[[Any], Any]) -> list[Any]:
        return [call(driver) for driver in self.drivers]

    def assert_agree(self, expected: Any, call: Callable[[Any], Any]) -> None:
        """Assert that `call` returns the model's result for every driver."""
        for driver in self.drivers:
            actual = call(driver)
            assert actual == expected, (
                f"{type(driver).__name__}: {actual}, but the model has {expected}"
            )

    # -- Job IDs, which each engine assigns independently

    def engine_id(self, driver: Any, id: int) -> int:
        """Translate a model ID. An unknown ID maps to one that the engine has never assigned."""
        return self.ids[id][self.drivers.index(driver)] if id in self.ids else 2**40 + id

    def map_ids(self, id: int, engine_ids: list[int]) -> None:
        self.ids[id] = engine_ids
        for mapping, engine_id in zip(self.model_ids, engine_ids, strict=False):
            mapping[engine_id] = id

    def in_model_ids(self, driver: Any, rows: list[Any]) -> list[tuple[Any, ...]]:
        """Replace the engine's job ID in the first column of each row with the model's."""
        model_ids = self.model_ids[self.drivers.index(driver)]
        return [(model_ids.get(row[0]), *row[1:]) for row in rows]

    # -- Choosing targets

    def is_full(self) -> bool:
        return len(self.model.live) >= MAX_LIVE

    def choose_queue(self, rng: Random) -> str:
        return rng.choice(("a", "a", "a", "B", OUTBOX_QUEUE, OUTBOX_QUEUE))
