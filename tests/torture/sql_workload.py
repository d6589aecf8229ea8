"""The job workload in raw SQL: producers, workers and janitors that make random calls."""

import signal
import time
import traceback
from contextlib import nullcontext
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import alkstore
from alkstore import Store
from tests.model.drivers import dispatch
from tests.model.tenants import base_queue, is_tenant
from tests.torture.base_actor import Actor
from tests.torture.batch_workload import Batcher
from tests.torture.database import (
    BINDING_QUEUES,
    DEAD_JOBS_VIEW,
    JOB_TABLE,
    JOBS_VIEW,
    LIMITS,
    OUTBOX_QUEUE,
    QUEUES,
    classify_errors,
    limit_name,
)
from tests.torture.debounce_workload import Debouncer
from tests.torture.stream_workload import Publisher, Reader

MAX_LIVE_JOBS = 600  # Producers wait while there are more live jobs than this.
MAX_LIMITED_JOBS = 30  # The same for each limited queue, whose backlog would crowd out the others.
OUTBOX_DEFAULTS = {
    "visibility_timeout_s": 300, "backoff_base_s": 5, "dead_letter_retention_s": None,
}  # fmt: skip


def payload(token: str) -> str:
    return f'{{"token": "{token}",  "n": 1.0}}'


class Producer(Debouncer):
    """Enqueues jobs, usually in a transaction that also inserts a business row for each job.

    It also debounces and reschedules jobs.
    """

    store: Store | None = None

    def step(self) -> None:
        if self.store is None and OUTBOX_QUEUE in self.queues:
            with classify_errors():
                self.store = alkstore.open(self.url)
        if self.rng.random() < 0.5:
            with self.transaction() if self.rng.random() < 0.3 else nullcontext():
                self.rng.choice(
                    (self.debounce, self.debounce, self.reschedule, self.enqueue_once)
                )()
                self.pause(0.02)
        queue = self.rng.choice(self.queues)
        if queue == "commanded" and self.rng.random() < 0.7:
            return  # This queue is slow, because each job starts a process.
        if queue in LIMITS and self.count_live_jobs(queue) > MAX_LIMITED_JOBS:
            return
        if len(self.live_job_ids()) > MAX_LIVE_JOBS:
            time.sleep(0.2)
            return
        if self.rng.random() < 0.3:
            self.enqueue(queue, business=False)
            return
        with self.transaction():
            self.enqueue(queue, business=True)
            if self.rng.random() < 0.3:
                with self.savepoint():
                    self.enqueue(self.rng.choice(self.queues), business=True)
            self.pause(0.02)

    def reschedule(self) -> None:
        """Reschedule a random job of the SQL workload, which may be processing."""
        queue = self.rng.choice(QUEUES)
        sql = f"SELECT job_id, serial_key FROM {JOBS_VIEW[self.engine]} WHERE state <> 'dead'"
        with classify_errors():
            rows = self.driver.run(f"{sql} AND queue = '{queue}'")
        if not rows:
            return
        id, serial_key = self.rng.choice(rows)
        delay_s = self.rng.choice((None, 0) if serial_key else (None, 0, 0, 2, 5))
        priority = self.rng.choice((None, None, -1, 3))
        self.call(
            "reschedule",
            lambda: self.driver.reschedule(queue, id, delay_s, None, priority),
            queue=queue,
            id=id,
            delay_s=delay_s,
            priority=priority,
        )

    def count_live_jobs(self, queue: str) -> int:
        sql = f"SELECT count(*) FROM {JOB_TABLE[self.engine]} WHERE queue = '{queue}'"
        with classify_errors():
            return int(self.driver.run(sql)[0][0])

    def enqueue(self, queue: str, *, business: bool) -> None:
        choice = self.rng.choice
        # Tokens include the round, because dead jobs from earlier rounds remain.
        prefix = f"{self.round} {self.journal.actor} {self.journal.calls}"
        tokens = [f"{prefix} {n}" for n in range(choice((1, 1, 1, 2, 7)))]
        options: dict[str, Any] = {
            "delay_s": choice((None, None, None, 0, 1, 5)),
            "run_at": choice((None, None, None, int(time.time()) - 100)),
            "priority": choice((None, None, -1, 1, 2)),
            "expires_s": choice((None, None, None, 3, 20)),
            "max_attempts": choice((None, 1, 2, 9)),
            "visibility_timeout_s": choice((1, 2, 4, 8)),
            "backoff_base_s": choice((0, 1, 2)),
            "dead_letter_retention_s": choice((None, None, 0, 10)),
        }
        if choice((False, False, True)):
            # Omit options that could delay or remove the job without a journal entry, so that the
            # audit can work out which job of the key may run.
            options |= dict.fromkeys(("delay_s", "run_at", "expires_s", "dead_letter_retention_s"))
            options |= {"serial_key": choice(("s", "t")), "max_attempts": 9}
        if choice((False, False, False, True)):
            tokens = tokens[:1]
            options["unique_key"] = choice(("u", "v"))
        outbox_options = dict(options)
        if queue == OUTBOX_QUEUE:
            tokens = tokens[:1]
            for name, default in OUTBOX_DEFAULTS.items():
                options[name] = default
                del outbox_options[name]
        payloads = [payload(token) for token in tokens]
        arguments = {"queue": queue, "tokens": tokens, "options": options, "business": business}
        if queue == OUTBOX_QUEUE:
            self.call("enqueue", lambda: [self.send(payloads[0], outbox_options)], **arguments)
        elif len(tokens) == 1:
            self.call(
                "enqueue", lambda: [self.driver.enqueue(queue, payloads[0], options)], **arguments
            )
        else:
            self.call(
                "enqueue", lambda: self.driver.enqueue_batch(queue, payloads, options), **arguments
            )
        if business:
            self.insert_business_rows(tokens)

    def send(self, text: str, options: dict[str, Any]) -> int | None:
        """Enqueue an outbox message through the binding, in the current transaction if any."""
        assert self.store is not None
        run_at = options["run_at"] and datetime.fromtimestamp(options["run_at"], UTC)
        options = options | {"run_at": run_at}
        outbox = self.store.outbox("sent")
        raw = alkstore.RawJson(text)
        message: int | None = outbox.enqueue(raw, **options, tx=self.driver.connection)
        return message


class Worker(Debouncer):
    """Claims jobs and settles them on time, late or never, sometimes inside a transaction."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.handles: list[tuple[str, int, int]] = []  # Recent claims, including stale ones.

    def step(self) -> None:
        if self.rng.random() < 0.05:
            self.run_debounced()
        if self.rng.random() < 0.15:
            with self.transaction():
                for _ in range(self.rng.randint(1, 3)):
                    self.act()
        else:
            self.act()

    def act(self) -> None:
        if self.rng.random() < 0.35:
            self.claim(self.rng.choice(QUEUES), self.rng.choice((None, 1, 1, 2, 5)))
        elif self.handles:
            self.settle()

    def claim(self, queue: str, n: int | None) -> int:
        # Sharing a worker ID between processes must be harmless.
        worker = self.rng.choice((self.journal.actor, "worker"))
        rows = self.call(
            "claim",
            lambda: dispatch(self.driver, queue, "claim", worker, n),
            queue=queue,
            worker=worker,
            n=n,
        )
        self.handles += [(queue, row[0], row[3]) for row in rows]
        return len(rows)

    def settle(self) -> None:
        # The newest claim is the most likely to be valid. Older ones test rejection.
        position = -1 if self.rng.random() < 0.7 else self.rng.randrange(len(self.handles))
        handle = self.handles[position]
        queue = handle[0]
        error = self.rng.choice((None, f"{self.journal.actor}-{self.journal.calls}"))
        call, *more = self.rng.choice(
            (
                ("ack",), ("ack",), ("ack",), ("ack_batch",), ("fail", error),
                ("release", self.rng.choice((None, 0, 1, 3))),
                ("retry", error, None), ("retry", error, 0), ("retry", error, 2),
                ("heartbeat", None), ("heartbeat", 3), ("forget",),
            )
        )  # fmt: skip
        if call == "ack_batch":
            batch = [h for h in self.handles if h[0] == queue][-4:]
            pairs = [(id, attempt) for _, id, attempt in batch]
            self.call(
                "ack_batch",
                lambda: self.driver.ack_batch(queue, [p[0] for p in pairs], [p[1] for p in pairs]),
                queue=queue,
                claims=pairs,
            )
            self.handles = [h for h in self.handles if h not in batch]
        elif call != "forget":
            self.settle_one(call, *handle, *more)
        if call not in ("heartbeat", "ack_batch") and self.rng.random() < 0.8:
            self.handles.remove(handle)
        del self.handles[:-50]

    def settle_one(self, call: str, queue: str, id: int, attempt: int, *more: Any) -> None:
        self.call(
            call,
            lambda: self.driver.settle(call, queue, id, attempt, *more),
            queue=queue,
            claim=(id, attempt),
            more=more,
        )


class Janitor(Actor):
    """Sweeps, cancels, revives, discards, pauses, sets limits and looks for duplicate job IDs."""

    def step(self) -> None:
        queue = self.rng.choice(self.queues)
        roll = self.rng.random()
        if roll < 0.4:
            self.sweep(self.rng.choice((queue, base_queue(queue))))
        elif roll < 0.5:
            self.cancel(queue)
        elif roll < 0.7:
            self.revive_or_discard(self.rng.choice(("revive", "revive", "discard")), queue)
        elif roll < 0.8:
            self.pause_and_resume(queue)
        elif roll < 0.9:
            self.set_limit(self.rng.choice(list(LIMITS)))
        else:
            duplicates = "SELECT job_id FROM {} GROUP BY job_id HAVING count(*) > 1"
            self.call(
                "find_duplicates",
                lambda: self.driver.run(duplicates.format(JOBS_VIEW[self.engine])),
            )
        self.pause(0.3)

    def sweep(self, queue: str) -> tuple[int, int]:
        expired, pruned = self.call(
            "sweep_expired", lambda: dispatch(self.driver, queue, "sweep_expired"), queue=queue
        )
        return expired, pruned

    def cancel(self, queue: str) -> None:
        if ids := self.live_job_ids():
            id = self.rng.choice(ids)
            self.call(
                "cancel", lambda: dispatch(self.driver, queue, "cancel", id), queue=queue, id=id
            )

    def revive_or_discard(self, call: str, queue: str) -> None:
        """Revive or discard a random job that died in this round."""
        sql = f"SELECT job_id, CAST(payload AS text) FROM {DEAD_JOBS_VIEW[self.engine]}"
        with classify_errors():
            rows = self.driver.run(f"{sql} WHERE queue = '{queue}'")
        if ids := [id for id, text in rows if f'"{self.round} ' in text]:
            id = self.rng.choice(ids)
            self.call(
                call, lambda: self.driver.revive_or_discard(call, queue, id), queue=queue, id=id
            )

    def set_limit(self, queue: str) -> None:
        """Replace a queue's limits with equivalent ones, so that the audit knows what applies.

        A prefix may also get a lower rate per second, which its tenants must change to and from.
        """
        concurrency, rate, per_s = LIMITS[queue]
        if self.rng.random() < 0.5:
            concurrency, rate = concurrency or 1000, rate or 1_000_000
        elif is_tenant(queue) and rate and per_s == 1:
            rate -= 1
        name = limit_name(queue)
        self.call(
            "set_limit", lambda: self.driver.set_limit(name, concurrency, rate, per_s), queue=name
        )

    def pause_and_resume(self, queue: str) -> None:
        """Pause a queue briefly, and journal the interval in which it was certainly paused."""

        def action() -> list[float]:
            self.driver.set_paused("pause", queue)
            since = time.time()
            self.pause(1)
            until = time.time()
            self.driver.set_paused("resume", queue)
            return [since, until]

        self.call("pause", action, queue=queue)


class Contender(Worker, Producer, Janitor):
    """Keeps the limited queues at their limits, with slow commits so that claims overlap."""

    def step(self) -> None:
        limited = [queue for queue in QUEUES if queue in LIMITS]
        queue = limited[int(time.time()) % len(limited)]  # All contenders use the same queue.
        if self.count_live_jobs(queue) < MAX_LIMITED_JOBS:
            self.enqueue(queue, business=False)
        if self.engine == "sqlite":  # An open transaction would only block every other process.
            self.claim(queue, 2)
        else:
            with self.transaction():
                if self.claim(queue, 2):
                    self.pause(0.3)  # Sometimes longer than other claims wait.
        if is_tenant(queue):
            # Neither call may give the tenant a new allowance, which the second claim would use.
            if self.rng.random() < 0.6:
                self.sweep(base_queue(queue))
            else:
                self.set_limit(self.rng.choice((queue, queue, "served/tenant=x")))
            self.claim(queue, 2)
        self.pause(0.2)
        while self.handles:
            self.settle_one("ack", *self.handles.pop())


ROLES = {
    "producer": Producer, "worker": Worker, "janitor": Janitor, "publisher": Publisher,
    "reader": Reader, "contender": Contender, "batcher": Batcher,
}  # fmt: skip


def run(
    role: str, engine: str, url: str, folder: Path, name: str, until: float, use_binding: bool
) -> None:
    """Run one workload process until the timestamp `until`."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # The parent process handles shutdown.
    queues = QUEUES if role == "worker" or not use_binding else QUEUES + BINDING_QUEUES
    actor = ROLES[role](engine, url, folder, name, queues)
    try:
        actor.work(until)
    except Exception:
        actor.journal.write(crash=traceback.format_exc())
