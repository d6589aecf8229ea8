"""The state that all steps share: the model, the drivers, and the mapping between their IDs."""

from collections import Counter
from collections.abc import Callable, Sequence
from functools import wraps
from itertools import pairwise
from random import Random
from typing import Any

from tests.model.drivers import JOB_COLUMNS, OUTBOX, dispatch
from tests.model.history import FAILED_CHILD, NOTICE
from tests.model.job import InvalidOption
from tests.model.reference import Model
from tests.model.tenants import base_queue

START = 1_000_000_000
OUTBOX_QUEUE = OUTBOX + "a"  # An outbox with the same name as a queue, to detect mix-ups.
QUEUES = ("a", "B", OUTBOX_QUEUE)
# One tenant contains the mark, and the last name, which is no tenant's, sorts right after them.
TENANT_QUEUES = (
    "a/tenant=x",
    "a/tenant=x/tenant=é",
    "B/tenant=x",
    "a/tenant=__alkstore_notices",
    "a/tenant>",
)
PREFIXES = ("a/tenant=", "B/tenant=")
KEYS = ("k", "l")
# JSON values for a payload's key "task". Only strings name a task.
TASKS = ('"send"', "1.0", r'"\u00e9\\u"', r'{"task": "\u0000"}')
MAX_LIVE = 5  # With few jobs, each one goes through more state changes.

Handle = tuple[str, int, int]  # queue, job ID, attempt


def until_done(call: Callable[..., tuple[int, bool]], *arguments: Any, n: int | None) -> int:
    """Repeat a call that deletes at most `n` rows until it is done, and return the total."""
    total = 0
    for _ in range(1000):
        deleted, done = call(*arguments, n)
        assert n is None or deleted <= n, f"{call.__qualname__} deleted {deleted} rows at once"
        total += deleted
        if done:
            return total
    raise AssertionError(f"{call.__qualname__} does not finish")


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
        self.latest_now = 0  # The latest time that the clock has left.
        self.earliest_now = 0  # The clock is not put back beyond this second.
        self.latest_now = 0
        self.uses_limits = False  # Runs that never set a limit do not compare the limit views.
        self.uses_settings = False  # The same for history and notices.
        self.uses_children = False  # The same for child_jobs and batches.
        self.uses_status = False  # If true, each step compares get_status.
        self.uses_tenants = False  # If true, steps choose among TENANT_QUEUES too.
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

    def assert_refused(self, call: Callable[[Any], Any]) -> None:
        self.assert_agree("AK003", lambda driver: driver.error_code(lambda: call(driver)))

    def assert_same_outcome(
        self, in_model: Callable[[], bool], call: Callable[[Any], bool]
    ) -> None:
        """Assert that each engine returns the model's result, or raises AK003 if the model does."""
        try:
            expected = in_model()
        except InvalidOption:
            self.assert_refused(call)
        else:
            self.assert_agree(expected, call)

    # -- Job IDs, which each engine assigns independently

    def delete_in_steps(
        self, driver: Any, call: Callable[..., tuple[int, bool]], *arguments: Any, n: int | None
    ) -> int:
        """Like `until_done`, but also check that the jobs of each serial key go newest first."""
        calls_survived: Counter[tuple[str, str, int]] = Counter()

        def serial_jobs() -> list[tuple[str, str, int]]:
            jobs = (dict(zip(JOB_COLUMNS, row, strict=True)) for row in driver.jobs())
            live = (job for job in jobs if job["serial_key"] and job["state"] != "dead")
            return [(job["queue"], job["serial_key"], job["job_id"]) for job in live]

        @wraps(call)
        def step(*arguments: Any) -> tuple[int, bool]:
            calls_survived.update(serial_jobs())
            return call(*arguments)

        total = until_done(step, *arguments, n=n)
        for older, newer in pairwise(sorted(calls_survived.keys() - serial_jobs())):
            if older[:2] == newer[:2]:
                assert calls_survived[older] >= calls_survived[newer], f"{newer} outlived {older}"
        return total

    def engine_id(self, driver: Any, id: int) -> int:
        """Translate a model ID. An unknown ID maps to one that the engine has never assigned."""
        return self.ids[id][self.drivers.index(driver)] if id in self.ids else 2**40 + id

    def map_ids(self, id: int, engine_ids: list[int]) -> None:
        self.ids[id] = engine_ids
        for mapping, engine_id in zip(self.model_ids, engine_ids, strict=False):
            mapping[engine_id] = id

    def in_model_ids(self, driver: Any, rows: list[Any]) -> list[tuple[Any, ...]]:
        """Translate the engine's job IDs in the first column, in notices and in errors."""
        model_ids = self.model_ids[self.drivers.index(driver)]

        def translate(value: Any) -> Any:
            if not isinstance(value, str):
                return value
            if id := NOTICE.match(value):
                value = f"{value[: id.start(1)]}{model_ids.get(int(id[1]))}{value[id.end(1) :]}"
            return FAILED_CHILD.sub(lambda id: str(model_ids.get(int(id[0]))), value)

        return [(model_ids.get(row[0]), *map(translate, row[1:])) for row in rows]

    def map_notices(self) -> list[int]:
        """Find the model's new notices in each engine, because no call returns their IDs."""
        new = {job.payload: id for id, job in self.model.live.items() if id not in self.ids}
        found: dict[str, list[int]] = {payload: [] for payload in new}
        for position, driver in enumerate(self.drivers if new else ()):
            known = {ids[position] for ids in self.ids.values()}
            rows = [row for row in driver.jobs() if row[0] not in known]
            payloads = [
                row[JOB_COLUMNS.index("payload")] for row in self.in_model_ids(driver, rows)
            ]
            assert sorted(payloads) == sorted(new), (
                f"{type(driver).__name__}: the notices {payloads}, but the model has {[*new]}"
            )
            for row, payload in zip(rows, payloads, strict=True):
                found[payload].append(row[0])
        for payload, id in new.items():
            self.map_ids(id, found[payload])
        return list(new.values())

    def cancel_unordered(self, notices: list[int]) -> None:
        """Cancel new notices unless every engine numbered them in the model's order.

        The contract leaves open the order of the jobs that one call adds, but claims depend on it.
        """
        for id in notices:
            if id in self.model.live and any(
                (other < id) != (theirs < ours)
                for other in self.model.live
                for theirs, ours in zip(self.ids[other], self.ids[id], strict=True)
            ):
                self.cancel_job(self.model.live[id].queue, id)

    def cancel_job(self, queue: str, id: int) -> None:
        self.log_step(f"cancel {id} in {queue}")
        expected = self.model.cancel(queue, id)
        self.assert_agree(
            expected, lambda driver: dispatch(driver, queue, "cancel", self.engine_id(driver, id))
        )

    def set_notice_queue(self, queue: str, notice_queue: str | None) -> None:
        self.log_step(f"send the notices of {queue} to {notice_queue}")
        self.uses_settings = True
        expected = self.model.set_dead_notice(queue, notice_queue)
        self.assert_agree(expected, lambda driver: driver.set_dead_notice(queue, notice_queue))

    # -- Choosing targets

    def new_payload(self, rng: Random) -> str:
        """Return a payload that no job has, which may name a task."""
        field = rng.choice(("step", "args"))  # data or a call
        return f'{{"{field}":[{len(self.step_log)}],"task":{rng.choice(TASKS)}}}'

    def is_full(self) -> bool:
        return len(self.model.live) >= MAX_LIVE

    @property
    def queues(self) -> tuple[str, ...]:
        return QUEUES + TENANT_QUEUES if self.uses_tenants else QUEUES

    def choose_queue(
        self, rng: Random, names: Sequence[str] = ("a", "a", "a", "B", OUTBOX_QUEUE, OUTBOX_QUEUE)
    ) -> str:
        """Choose one of `names`. A run with tenants usually takes a tenant's queue instead."""
        if self.uses_tenants and rng.random() < 0.8:
            return rng.choices(TENANT_QUEUES, (10, 4, 1, 1, 1))[0]
        return rng.choice(names)

    def queue_or_base(self, rng: Random, queue: str) -> str:
        """Usually replace a tenant's queue with its base queue, for a call that covers tenants."""
        return base_queue(queue) if self.uses_tenants and rng.random() < 0.7 else queue

    def choose_swept(self, rng: Random, queue: str | None) -> str:
        """Choose a queue to sweep, and cancel its tenants' lapsed jobs that may have a slot.

        The contract leaves open whether a lapsed claim keeps an inherited limit from being deleted.
        """
        queue = self.queue_or_base(rng, queue or self.choose_queue(rng))
        for name, limit in self.model.inherited_limits(queue).items():
            if self.model.lapsed_stand_ins(name):  # No call but a claim removes them.
                return name
            for job in self.model.queued(name) if limit.concurrency else ():
                if job.condition(self.model.now) == "lapsed":
                    self.cancel_job(name, job.id)
        return queue
