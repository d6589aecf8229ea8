"""The state machine that applies random steps to the model and the engines, and compares them."""

import copy
from collections.abc import Callable
from random import Random
from typing import Any

from tests.model.batch_steps import BatchSteps
from tests.model.child_steps import ChildSteps
from tests.model.comparison import Comparison
from tests.model.drivers import dispatch
from tests.model.erasure_steps import ErasureSteps
from tests.model.history_steps import HistorySteps
from tests.model.job import InvalidOption, have_different_tasks
from tests.model.machine_base import KEYS, OUTBOX_QUEUE, TASKS
from tests.model.pending_steps import PendingSteps
from tests.model.schedules import CORRECTION_S, NEVER
from tests.model.status_steps import StatusSteps
from tests.model.stream_steps import StreamSteps
from tests.model.tenant_steps import TenantSteps

CLAIM_OPERATIONS = ("ack", "release", "fail", "heartbeat", "retry")

# The relative frequency of each step. Keys are method names of StateMachine.
WEIGHTS = {
    "enqueue": 12, "enqueue_batch": 3, "claim": 8, "ack": 4, "ack_batch": 3, "release": 3,
    "fail": 2, "heartbeat": 4, "retry": 12, "cancel": 2, "sweep_expired": 3, "move_clock": 3,
    "jump_to_deadline": 20, "begin_or_savepoint": 2, "commit_or_rollback": 4,
    "use_reserved_name": 1, "schedule": 4, "unschedule": 1, "fire_schedules": 2, "revive": 6,
    "discard": 1, "pause_or_resume": 1, "cancel_claimed": 2,
}  # fmt: skip
LIMIT_WEIGHTS = WEIGHTS | {
    "cancel_claimed": 5, "end_claims": 1,
    "set_limit": 12, "snooze": 8, "claim": 20, "enqueue_batch": 8, "move_clock": 6, "retry": 4,
    "jump_to_deadline": 12, "schedule": 0, "unschedule": 0, "fire_schedules": 0,
}  # fmt: skip
BATCH_WEIGHTS = {
    "enqueue": 12, "enqueue_batch": 6, "claim_with_capacity": 14, "claim_with_key_prefetch": 10,
    "settle_batch": 10,
    "find_claims": 8, "lapse_claim": 8, "jump_to_deadline": 4, "move_clock": 2, "cancel": 2,
    "revive": 3, "sweep_expired": 1, "pause_or_resume": 1, "begin_or_savepoint": 1,
    "commit_or_rollback": 2,
}  # fmt: skip
LIMITED_BATCH_WEIGHTS = BATCH_WEIGHTS | {"set_limit": 10, "move_clock": 6, "cancel_claimed": 4}
SCHEDULE_WEIGHTS = {
    "set_schedule": 10, "extend_calendar": 5, "trigger_schedule": 1, "schedule": 1, "unschedule": 1,
    "fire_schedules": 3, "reach_boundary": 20, "claim": 12, "ack": 3, "retry": 8, "snooze": 2,
    "fail": 1, "revive": 1, "cancel": 2, "sweep_expired": 1, "move_clock": 4,
    "trigger_run": 1, "pause_or_resume_schedule": 3, "correct_clock": 1,
    "begin_or_savepoint": 1, "commit_or_rollback": 2,
}  # fmt: skip
HISTORY_WEIGHTS = {
    "set_history": 10, "set_dead_notice": 7, "get_history": 2, "enqueue": 10, "enqueue_batch": 3,
    "enqueue_unique": 2, "claim": 10, "claim_with_capacity": 3, "ack": 3, "ack_batch": 3,
    "settle_batch": 5, "retry": 6, "fail": 5, "release": 1, "cancel": 1, "cancel_claimed": 2,
    "revive": 3, "discard": 1, "sweep_in_batches": 3, "lapse_claim": 4, "jump_to_deadline": 14,
    "move_clock": 3, "claim_and_fail": 8, "schedule": 1, "begin_or_savepoint": 1,
    "commit_or_rollback": 2,
}  # fmt: skip
PENDING_WEIGHTS = {
    "reschedule": 16, "replace_job": 16, "enqueue": 5, "enqueue_unique": 12, "claim": 8, "ack": 3,
    "retry": 5, "fail": 1, "revive": 1, "cancel": 2, "move_clock": 6, "jump_to_deadline": 8,
    "debounce": 12, "set_payload": 6, "begin_or_savepoint": 1, "commit_or_rollback": 2,
}  # fmt: skip
CHILD_WEIGHTS = {
    "enqueue_parent": 12, "add_children": 20, "end_related": 14, "enqueue": 8, "enqueue_batch": 2,
    "claim": 3, "claim_with_capacity": 1, "ack": 2, "ack_batch": 2, "settle_batch": 3, "retry": 2,
    "cancel": 2, "revive": 5, "discard": 2, "sweep_expired": 2, "reschedule": 3, "move_clock": 2,
    "fail_and_revive": 8, "mark_batch": 3, "cancel_batch": 4, "get_batch": 1, "get_parent": 2,
    "set_history": 3, "release": 1, "fail_child": 6, "run_anyway": 2, "claim_job": 1,
    "jump_to_deadline": 6, "begin_or_savepoint": 1, "commit_or_rollback": 2,
}  # fmt: skip
TENANT_WEIGHTS = {
    "set_prefix_limit": 12, "set_limit": 3, "enqueue": 12, "enqueue_batch": 8,
    "enqueue_once": 5, "claim_next": 8, "ack_jobs": 2,
    "claim_for_tenant": 14, "claim": 2, "claim_with_capacity": 10, "find_claims": 1, "ack": 6,
    "ack_batch": 1, "settle_batch": 3, "retry": 2, "snooze": 2, "cancel": 1, "revive": 1,
    "sweep_expired": 6, "sweep_in_batches": 3, "pause_or_resume": 4, "set_history": 4,
    "set_dead_notice": 3, "claim_and_fail": 3, "move_clock": 4, "jump_to_deadline": 10,
    "begin_or_savepoint": 1, "commit_or_rollback": 2,
}  # fmt: skip
SHARED_LIMIT_WEIGHTS = TENANT_WEIGHTS | {
    "set_shared_limit": 14, "set_prefix_limit": 4, "claim": 6, "heartbeat": 2, "erase_tenant": 1,
    "set_limit": 6,
    "sweep_expired": 2, "sweep_in_batches": 0, "pause_or_resume": 2, "set_history": 1,
    "cancel_claimed": 4,
}  # fmt: skip
ERASURE_WEIGHTS = {
    "erase_tenant": 8, "purge_history": 6, "enqueue": 12, "enqueue_batch": 4, "enqueue_parent": 5,
    "add_children": 8, "end_related": 6, "claim_for_tenant": 6, "claim_with_capacity": 2, "ack": 8,
    "retry": 3, "claim_and_fail": 10, "set_history": 8, "set_dead_notice": 6, "set_limit": 2,
    "set_schedule": 2, "pause_or_resume": 2, "move_clock": 4, "read_job_details": 5,
}  # fmt: skip
STATUS_WEIGHTS = {
    "set_history": 12, "report_and_settle": 20, "set_progress": 3, "set_result": 3, "get_status": 1,
    "get_child_results": 5, "enqueue": 10, "enqueue_parent": 5, "add_children": 8, "claim": 3,
    "ack": 3, "ack_batch": 2, "settle_batch": 3, "retry": 3, "fail": 2, "revive": 3, "discard": 1,
    "cancel": 3, "cancel_claimed": 3, "cancel_batch": 1, "purge_history": 1, "jump_to_deadline": 6,
    "sweep_expired": 3,
}  # fmt: skip
STREAM_WEIGHTS = {
    "publish": 6, "subscribe": 3, "unsubscribe": 1, "read_stream": 6, "save_offset": 6,
    "trim_stream": 2, "move_clock": 2, "begin_or_savepoint": 2, "commit_or_rollback": 4,
}  # fmt: skip


class StateMachine(
    BatchSteps,
    ChildSteps,
    TenantSteps,
    HistorySteps,
    PendingSteps,
    ErasureSteps,
    StatusSteps,
    StreamSteps,
    Comparison,
):
    """One test run, starting from an empty database.

    With `may_skip_jobs`, there must be only one engine, and its claims may skip ready jobs until
    the clock advances. With `expiry_is_final`, the clock never goes back to before a job expired.
    """

    def step(self, rng: Random, weights: dict[str, int] = WEIGHTS) -> None:
        [name] = rng.choices(list(weights), list(weights.values()))
        self.uses_tenants |= "claim_for_tenant" in weights
        self.uses_status |= "get_status" in weights
        try:
            getattr(self, name)(rng)
            notices = self.map_notices()
            self.compare_jobs(rng)
            self.compare_limits()
            self.compare_history()
            self.compare_children()
            self.compare_tenants(rng)
            if self.uses_status:
                self.compare_status(None)
            self.cancel_unordered(notices)
            self.note_lapsed_claims()
        except Exception as error:
            error.add_note("\n".join(["Steps so far:", *self.step_log]))
            raise

    # -- Enqueuing

    def choose_options(self, rng: Random, queue: str) -> dict[str, Any]:
        run_at = rng.choice((None, None, None, None, -3, 0, 2))
        options: dict[str, Any] = {
            "delay_s": rng.choice((None, None, None, None, None, 0, 1, 4)),
            "run_at": None if run_at is None else self.model.now + run_at,
            "priority": rng.choice((None, None, -1, 1, 2)),
            "expires_s": rng.choice((None, None, None, 1, 5, 8)),
            "max_attempts": rng.choice((None, 1, 2, 9, 9)),
        }
        queue_options = {
            "visibility_timeout_s": rng.choice((None, None, 1, 5)),
            "backoff_base_s": rng.choice((None, 0, 1, 2, 2**31 - 1)),
            "dead_letter_retention_s": rng.choice((None, 0, 1, 5)),
        }
        if rng.random() < 0.4:
            options |= {"serial_key": rng.choice("kkkl"), "delay_s": None, "run_at": None}
            options["expires_s"] = None
        elif rng.random() < 0.3:
            options["serial_key"] = "debounce=k"
        return options if queue == OUTBOX_QUEUE else options | queue_options

    def enqueue(self, rng: Random, target: tuple[str, str] | None = None) -> None:
        """Enqueue one job. `target` is the (queue, unique_key) of a job to collide with."""
        queue, key = target or (self.choose_queue(rng), rng.choice((None, None, None, None, *KEYS)))
        self.add_jobs(
            rng,
            queue,
            1,
            lambda driver, queue, texts, options: [
                dispatch(driver, queue, "enqueue", texts[0], options)
            ],
            {} if key is None else {"unique_key": key},
        )

    def enqueue_unique(self, rng: Random) -> None:
        self.enqueue(rng, (self.choose_queue(rng, "aaB"), rng.choice(KEYS)))

    def enqueue_once(self, rng: Random) -> None:
        queue, payload = self.choose_queue(rng, "aaB"), self.new_payload(rng)
        options, ttl_s = self.choose_options(rng, queue), rng.choice((1, 5, 500))
        first, until = self.model.idempotency_keys.get((queue, "k"), (0, 0))
        is_new = until < self.model.now
        # An engine may have deleted an expired key, which would count if the clock went back.
        if self.is_full() or (not is_new and until < self.latest_now):
            return
        self.log_step(f"enqueue_once in {queue} for {ttl_s} s, {options}")
        given = options | {"idempotency_ttl_s": ttl_s}
        if not is_new and have_different_tasks(self.model.first_payloads[first], payload):
            self.assert_refused(lambda driver: driver.enqueue_once(queue, "k", payload, given))
            return
        results = self.on_each_driver(lambda each: each.enqueue_once(queue, "k", payload, given))
        assert [added for _, added in results] == [is_new] * len(results)
        if is_new:
            first = self.model.enqueue(queue, payload, **options)
            self.map_ids(first, [id for id, _ in results])
            self.model.idempotency_keys[queue, "k"] = first, self.model.now + ttl_s
            self.model.first_payloads[first] = payload
        assert [id for id, _ in results] == self.ids[first]
        self.assert_agree(
            [self.model.idempotency_keys[queue, "k"]],
            lambda driver: self.in_model_ids(driver, driver.idempotency_key(queue, "k")),
        )

    def debounce(self, rng: Random) -> None:
        queue, payload = self.choose_queue(rng, "a"), self.new_payload(rng)
        options = self.choose_options(rng, queue) | {
            "unique_key": "debounced",
            "serial_key": rng.choice(("debounce=k",) * 5 + (None,)),
            "delay_s": rng.choice((0, 0, 1, 4)),
        }
        del options["run_at"]
        options["max_delay_s"] = 0 if options["expires_s"] == 1 else rng.choice((0, 3))
        if self.is_full() and not self.model.deduplicating(queue, "debounced"):
            return
        self.log_step(f"debounce in {queue}, {options}")
        try:
            id = self.model.debounce(queue, payload, **options)
        except InvalidOption:
            self.assert_refused(lambda driver: driver.debounce(queue, payload, options))
            return
        added = self.on_each_driver(lambda driver: driver.debounce(queue, payload, options))
        if id is None:
            assert added == [None] * len(self.drivers), f"{added}, but the model replaced a job"
        else:
            self.map_ids(id, added)

    def enqueue_batch(self, rng: Random) -> None:
        self.add_jobs(
            rng,
            self.choose_queue(rng, "aaaaaB"),
            rng.randint(0, 4),
            lambda driver, queue, texts, options: driver.enqueue_batch(queue, texts, options),
            {},
        )

    def add_jobs(
        self,
        rng: Random,
        queue: str,
        n: int,
        call: Callable[..., list[int | None]],
        key: dict[str, Any],
    ) -> None:
        """Enqueue `n` jobs in the model, and through `call` in each engine."""
        if self.is_full():
            return
        options: dict[str, Any] = self.choose_options(rng, queue) | key
        padding = " " * rng.choice((2, 2, 2500))  # Large payloads are stored separately.
        task = TASKS[len(self.ids) % len(TASKS)]
        texts = [f'{{"n": {len(self.ids) + i},{padding}"task": {task}}}' for i in range(n)]
        self.log_step(f"enqueue {n} into {queue}, {options}")
        if key and self.model.has_other_task(queue, key["unique_key"], texts[0]):
            self.assert_refused(lambda driver: call(driver, queue, texts, options))
            return
        added = self.on_each_driver(lambda driver: call(driver, queue, texts, options))
        for position, text in enumerate(texts):
            id = self.model.enqueue(queue, text, **options)
            engine_ids = [ids[position] for ids in added]
            if id is None:
                assert engine_ids == [None] * len(self.drivers), (
                    f"{engine_ids} were added, but the model deduplicated the job"
                )
            else:
                self.map_ids(id, engine_ids)

    # -- Invalid calls

    def use_reserved_name(self, rng: Random) -> None:
        """Check that queue operations reject the reserved queue name of an outbox."""
        options = self.choose_options(rng, "a")
        name, *arguments = rng.choice(
            (
                ("enqueue", "1", options), ("enqueue_batch", ["1", "2"], options),
                ("claim", "w1", 1), ("cancel", 1), ("sweep_expired",),
            )
        )  # fmt: skip
        self.log_step(f"{name} of {OUTBOX_QUEUE}, which must be rejected")
        self.assert_agree(
            "AK001",
            lambda driver: driver.error_code(
                lambda: getattr(driver, name)(OUTBOX_QUEUE, *arguments)
            ),
        )

    # -- The clock

    def move_clock(self, rng: Random) -> None:
        self.set_now(self.model.now + rng.choice((1, 1, 1, 5, 301, -1, -5)))

    def jump_to_deadline(self, rng: Random) -> None:
        """Move the clock to the last second before a deadline or the first after it, and act."""
        deadlines: list[tuple[int, str, Any]] = []  # (last second, step to run, its target)

        def add(until: int | None, calls: tuple[str, ...], target: Any) -> None:
            deadlines.extend((until, call, target) for call in calls if until is not None)

        for job in self.model.live.values():
            add(job.unavailable_until, ("claim",), job.queue)
            add(job.expires_at, ("claim", "sweep_expired"), job.queue)
            if job.unique_key is not None and job.attempts == 0:
                add(job.expires_at, ("enqueue", "enqueue"), (job.queue, job.unique_key))
            add(job.claim_expires_at, CLAIM_OPERATIONS, job.claim)
        for id, stand_in in self.model.stand_ins.items():
            add(stand_in.claim_expires_at, ("claim",), stand_in.queue)
            add(
                stand_in.claim_expires_at, CLAIM_OPERATIONS, (stand_in.queue, id, stand_in.attempts)
            )
        for job in self.model.dead.values():
            add(job.pruned_after, ("sweep_expired",), job.queue)
        for record, until in (row for table in self.model.record_tables for row in table.items()):
            if until < self.model.now + 3600:
                add(until, ("sweep_in_batches",), record.queue)
        for schedule in self.model.schedules.values():
            if schedule.next_run_at != NEVER:
                add(schedule.next_run_at - 1, ("fire_schedules",), schedule.name)
        for queue, limit in self.model.limits.items():
            if limit.next_start is not None:
                add(limit.rate_opens_at - 1, ("claim", "claim"), queue)
        upcoming = [deadline for deadline in deadlines if deadline[0] >= self.model.now]
        if deadlines:
            last, call, target = rng.choice(
                upcoming if upcoming and rng.random() < 0.8 else deadlines
            )
            self.set_now(last + rng.randint(0, 1))
            getattr(self, call)(rng, target)

    def reach_boundary(self, rng: Random) -> None:
        """Move the clock to a schedule's next boundary or beyond it, and fire the schedule."""
        if pending := [s for s in self.model.schedules.values() if s.next_run_at != NEVER]:
            schedule = rng.choice(pending)
            late = rng.choice((0, 0, 0, 1, 4, 5, 70, 200))
            self.set_now(max(self.model.now, schedule.next_run_at + late))
            self.fire_schedules(rng, schedule.name)

    def correct_clock(self, rng: Random) -> None:
        """Store a schedule while the clock is ahead, and set the clock back."""
        now = self.model.now
        self.set_now(now + CORRECTION_S + rng.choice((0, 1, 2, 500)))
        rng.choice((self.schedule, self.set_schedule))(rng)
        self.set_now(now)

    def lapse_claim(self, rng: Random) -> None:
        """Move the clock to the last second of a lease or the first after it, and act."""
        if not (claims := self.valid_claims()):
            return
        queue, id, _ = claim = rng.choice(claims)
        self.set_now((self.model.live[id].claim_expires_at or 0) + rng.choice((0, 1, 1)))
        self.note_lapsed_claims()
        call = rng.choice(("settle_batch", "claim_with_capacity", "find_claims"))
        getattr(self, call)(rng, claim if call == "settle_batch" else queue)

    def set_now(self, now: int) -> None:
        if self.may_skip_jobs:
            # Going back would repeat a second in which jobs may be skipped.
            now = max(now, self.model.now)
        for job in self.model.live.values() if self.expiry_is_final else ():
            if job.expires_at is not None and job.expired(self.model.now):
                self.earliest_now = max(self.earliest_now, job.expires_at + 1)
        for job in self.model.live.values():
            # Whether a parent that was due while it waited is delayed again is unspecified.
            if job.is_parent and not job.immediate and job.run_at <= self.model.now:
                self.earliest_now = max(self.earliest_now, job.run_at)
        self.latest_now = max(self.latest_now, self.model.now)
        self.model.now = now = max(now, self.earliest_now)
        self.latest_now = max(now, self.latest_now)
        self.on_each_driver(lambda driver: driver.set_now(now))

    # -- Transactions

    def begin_or_savepoint(self, _: Random) -> None:
        if len(self.saved) == 3:
            return
        sql = f"SAVEPOINT s{len(self.saved)}" if self.saved else "BEGIN"
        self.log_step(sql)
        self.on_each_driver(lambda driver: driver.run(sql))
        self.saved.append((copy.deepcopy(self.model), list(self.claims), dict(self.ids)))

    def commit_or_rollback(self, rng: Random) -> None:
        if not self.saved:
            return
        keep = rng.random() < 0.5
        before = self.saved.pop()
        self.log_step(
            ("commit " if keep else "roll back ") + (f"s{len(self.saved)}" if self.saved else "all")
        )
        now, last_id, last_event = self.model.now, self.model.last_id, self.model.last_event
        if not keep:
            self.model, self.claims, self.ids = before
            # Never reuse the IDs of rolled-back jobs or the payloads of rolled-back events.
            self.model.last_id, self.model.last_event = last_id, last_event
        if self.saved:
            name = f"s{len(self.saved)}"
            if not keep:
                self.on_each_driver(lambda driver: driver.run(f"ROLLBACK TO SAVEPOINT {name}"))
            self.on_each_driver(lambda driver: driver.run(f"RELEASE SAVEPOINT {name}"))
        else:
            self.on_each_driver(lambda driver: driver.run("COMMIT" if keep else "ROLLBACK"))
        self.set_now(now)  # The rollback also reverted the clock table.
        self.compare_streams()
