"""One round of the torture test: injects faults into the workload, then drains the queues."""

from __future__ import annotations

import math
import os
import random
import signal
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from itertools import product
from pathlib import Path
from typing import Any

import psycopg

from tests.harness.server import Server
from tests.model.drivers import JOB_COLUMNS
from tests.torture.audit_handlers import TIMEOUT_S
from tests.torture.batch_workload import Batcher, remove_batches
from tests.torture.binding_workload import live_children
from tests.torture.database import (
    ATTEMPT_TABLE,
    BINDING_QUEUES,
    HISTORY_QUEUES,
    LIMITS,
    NOTICE_QUEUE,
    NOTIFYING_QUEUES,
    QUEUES,
    STATS_VIEW,
    Driver,
    classify_errors,
    open_driver,
    with_tenants,
)
from tests.torture.journal import Aborted, Journal
from tests.torture.sql_workload import Janitor, Worker
from tests.torture.stream_workload import CONSUMERS, Reader, streams
from tests.torture.supervisor import Supervisor

# How often each fault, a method of Round, appears in the shuffled deck that faults are drawn from.
FAULT_COUNTS = {
    "postgres": {
        "kill_process": 16, "stop_process": 3, "move_clock": 8, "hold_snapshot": 3, "hold_locks": 2,
        "vacuum": 2, "kill_backend": 9, "crash_backend": 1, "restart_server": 1,
        "jump_clock": 1, "roll_back_prepared": 4,
    },
    "sqlite": {
        "kill_process": 24, "stop_process": 4, "move_clock": 10, "hold_snapshot": 4,
        "hold_locks": 4, "vacuum": 2, "jump_clock": 1,
    },
}  # fmt: skip
BINDING_FAULT_COUNTS = {"terminate_process": 6, "kill_child": 4, "kill_parent": 2}


class Round:
    """One round. `use_binding` adds the workload that uses the Python binding."""

    def __init__(
        self, engine: str, url: str, server: Server | None, folder: Path, *, use_binding: bool
    ) -> None:
        self.engine, self.url, self.server, self.folder = engine, url, server, folder
        self.use_binding = use_binding
        self.rng = random.Random(folder.name)
        with closing(self.connect()) as driver:
            [(self.clock_offset_s,)] = driver.run("SELECT seconds FROM clock")
            if engine == "sqlite":  # The binding switches the file to WAL mode and keeps it there.
                driver.run(f"PRAGMA journal_mode = {self.rng.choice(('wal', 'wal', 'delete'))}")
            for stream, consumer in product(streams(folder.name), CONSUMERS):
                driver.subscribe(stream, consumer, None)
        self.journal = Journal(folder, "injector")
        self.faults_injected: Counter[str] = Counter()
        self.snapshots: list[tuple[float, Driver]] = []  # (release time, connection)

    # -- Processes

    def run(self, seconds: float) -> None:
        until = time.time() + seconds
        with self.journal.call("move_clock", seconds=self.clock_offset_s) as outcome:
            outcome["result"] = True  # Records the offset left by earlier rounds.
        self.supervisor = Supervisor(
            self.engine, self.url, self.folder, self.journal, until, use_binding=self.use_binding
        )
        counts = FAULT_COUNTS[self.engine] | (BINDING_FAULT_COUNTS if self.use_binding else {})
        deck: list[str] = []
        while time.time() < until - 1:
            time.sleep(self.rng.random() * 0.8)
            self.release_snapshots(time.time())
            self.supervisor.reap()
            if not deck:
                deck = [name for name, times in counts.items() for _ in range(times)]
                self.rng.shuffle(deck)
            name = deck.pop()
            with self.ignoring_errors():
                getattr(self, name)()
                self.faults_injected[name] += 1
        self.supervisor.join_sql_processes()
        self.release_snapshots(math.inf)
        self.resume_all()
        if self.engine == "postgres":
            self.roll_back_prepared()
        if self.use_binding:
            with self.ignoring_errors():
                self.disrupt_all()
            self.wait_for_workers()
        self.supervisor.shutdown()

    def resume_all(self) -> None:
        """Resume every queue, in case a janitor was killed while it had one paused."""
        with closing(self.connect_with_retry()) as driver:
            for queue in QUEUES + BINDING_QUEUES:
                with self.journal.call("resume", queue=queue) as outcome:
                    outcome["result"] = driver.set_paused("resume", queue)

    def disrupt_all(self) -> None:
        """Disrupt every process once, so that each must recover in order to make progress."""
        if self.engine == "postgres":
            self.kill_backend(1000)
        else:
            self.hold_locks(1)

    def wait_for_workers(self) -> None:
        """After the last fault, wait for the binding's workers to claim every ready job."""
        sql = (
            f"SELECT queue, ready + lapsed FROM {STATS_VIEW[self.engine]} WHERE ready + lapsed > 0"
        )
        with (
            self.journal.call("wait_for_workers") as outcome,
            closing(self.connect_with_retry()) as driver,
        ):
            give_up_at, left = math.inf, {"": 0}
            while left and time.time() < give_up_at:
                self.supervisor.reap()
                before, left = (
                    left,
                    {queue: n for queue, n in driver.run(sql) if queue in BINDING_QUEUES},
                )
                if left != before:
                    give_up_at = time.time() + TIMEOUT_S
                time.sleep(0.1)
            outcome["result"] = left

    @contextmanager
    def ignoring_errors(self) -> Iterator[None]:
        """Ignore database errors, because faults also affect the injector's own connections."""
        with suppress(Aborted, psycopg.Error), classify_errors():
            yield

    def kill_process(self) -> None:
        self.supervisor.kill(self.rng)

    def kill_parent(self) -> None:
        """Kill the Worker that has child processes."""
        self.supervisor.kill(self.rng, "spawn")

    def kill_child(self) -> None:
        """Kill one of its children, as the out-of-memory killer would."""
        if children := list(live_children(self.folder).items()):
            pid, name = self.rng.choice(children)
            with self.journal.call("kill_child", process=name) as outcome:
                outcome["result"] = True
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)

    def stop_process(self) -> None:
        process = self.rng.choice(self.supervisor.children).process
        with suppress(ProcessLookupError):
            os.kill(process.pid, signal.SIGSTOP)
            time.sleep(self.rng.random() * 3)
            os.kill(process.pid, signal.SIGCONT)

    def terminate_process(self) -> None:
        if started := self.supervisor.started():
            child = self.rng.choice(started)
            self.supervisor.terminate(child)
            self.supervisor.start(child.role)

    # -- Database faults

    def connect(self) -> Driver:
        return open_driver(self.url, self.engine)

    def move_clock(self, seconds: int | None = None) -> None:
        seconds = seconds or self.rng.choice((1, 3, 10))
        with self.journal.call("move_clock", seconds=seconds) as outcome, classify_errors():
            with closing(self.connect()) as driver:
                driver.run(f"UPDATE clock SET seconds = seconds + {seconds}")
            outcome["result"] = True

    def jump_clock(self) -> None:
        """Advance the clock far enough for every claim to lapse."""
        self.move_clock(400)

    def hold_snapshot(self) -> None:
        driver = self.connect()
        driver.run(
            "BEGIN ISOLATION LEVEL REPEATABLE READ" if self.engine == "postgres" else "BEGIN"
        )
        driver.run("SELECT count(*) FROM business")
        self.snapshots.append((time.time() + self.rng.random() * 3, driver))

    def release_snapshots(self, now: float) -> None:
        for snapshot in [snapshot for snapshot in self.snapshots if snapshot[0] <= now]:
            self.snapshots.remove(snapshot)
            snapshot[1].close()

    def hold_locks(self, seconds: float | None = None) -> None:
        """Lock random job rows on PostgreSQL, or the whole file on SQLite.

        Claims skip locked rows, so the lock is journaled for the audit of claim order.
        """
        with self.journal.call("hold") as outcome:
            outcome["result"] = True
            with self.ignoring_errors(), closing(self.connect()) as driver:
                driver.run("BEGIN")
                driver.run(
                    "SELECT id FROM alkstore._job WHERE random() < 0.3 FOR UPDATE SKIP LOCKED"
                    if self.engine == "postgres"
                    else "UPDATE clock SET seconds = seconds"
                )
                time.sleep(seconds or self.rng.random())

    def vacuum(self) -> None:
        statements = {
            "postgres": ("VACUUM (ANALYZE) alkstore._job", "CHECKPOINT"),
            "sqlite": ("PRAGMA wal_checkpoint(TRUNCATE)", "VACUUM"),
        }
        with closing(self.connect()) as driver:
            for statement in statements[self.engine]:
                driver.run(statement)

    def kill_backend(self, limit: int = 1) -> None:
        with closing(self.connect()) as driver:
            driver.run(
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = "
                f"'torture' AND pid <> pg_backend_pid() ORDER BY random() LIMIT {limit}"
            )

    def roll_back_prepared(self) -> None:
        """Roll back all prepared transactions, whether or not their publishers are alive."""
        with closing(self.connect_with_retry()) as driver:
            for (name,) in driver.run("SELECT gid FROM pg_prepared_xacts"):
                with suppress(psycopg.errors.UndefinedObject):  # it has been committed
                    driver.run(f"ROLLBACK PREPARED '{name}'")

    def crash_backend(self) -> None:
        """Kill a backend with SIGKILL, which makes the server go through crash recovery."""
        driver = self.connect()
        [(pid,)] = driver.run("SELECT pg_backend_pid()")
        os.kill(pid, signal.SIGKILL)

    def restart_server(self) -> None:
        assert self.server is not None
        self.server.stop("immediate")
        self.server.start()

    # -- Draining

    def drain(self) -> dict[str, Any]:
        """Claim and ack all remaining jobs from one connection, and return the final state."""
        with closing(self.connect_with_retry()) as driver:
            with suppress(Aborted):  # The audit reports the failed call.
                self.drain_queues(driver)
                self.drain_streams(driver)
            notices = self.take_notices(driver)
            undrained = remove_batches(driver, self.engine)
            child_jobs = driver.child_jobs()
            jobs = driver.jobs()
            business = [token for (token,) in driver.run("SELECT token FROM business")]
            booked = driver.run("SELECT token, attempt FROM booked")
            effects = driver.run(
                "SELECT stream, consumer, event_offset, token FROM effects "
                f"WHERE stream IN {tuple(streams(self.folder.name))} ORDER BY id"
            )
            records = driver.history()
            allowances = self.measure_allowances(driver)
            driver.run(f"DELETE FROM {ATTEMPT_TABLE[self.engine]}")  # Each round has its own.
        return {
            "jobs": jobs, "business": business, "booked": booked, "effects": effects,
            "thread_errors": self.thread_errors(), "survivors": self.supervisor.survivors(),
            "allowances": allowances, "records": records, "notices": notices,
            "history_queues": with_tenants(HISTORY_QUEUES),
            "notifying_queues": with_tenants(NOTIFYING_QUEUES),
            "undrained": undrained, "child_jobs": child_jobs,
        }  # fmt: skip

    def take_notices(self, driver: Driver) -> list[str]:
        """Return the payloads of the notices, and cancel their jobs."""
        jobs = [dict(zip(JOB_COLUMNS, row, strict=True)) for row in driver.jobs()]
        notices = [job for job in jobs if job["queue"] == NOTICE_QUEUE]
        driver.run("BEGIN")
        for notice in notices:
            driver.cancel(NOTICE_QUEUE, notice["job_id"])
        driver.run("COMMIT")
        return [notice["payload"] for notice in notices]

    def thread_errors(self) -> list[str]:
        """Return the log lines that report uncaught errors in background threads."""
        return [
            f"{log.stem}: {line}"
            for log in self.folder.glob("*.log")
            for line in log.read_text(errors="replace").splitlines()
            if line.startswith(("Exception in thread", "Exception ignored", "Fatal Python error"))
        ]

    def connect_with_retry(self) -> Driver:
        """Connect, retrying while the server recovers."""
        while True:
            try:
                return self.connect()
            except psycopg.OperationalError:
                time.sleep(0.2)

    def drain_queues(self, driver: Driver) -> None:
        queues = QUEUES + BINDING_QUEUES
        worker = Worker(self.engine, self.url, self.folder, "last_worker", queues, driver)
        janitor = Janitor(self.engine, self.url, self.folder, "last_janitor", queues, driver)
        batcher = Batcher(self.engine, self.url, self.folder, "last_batcher", driver=driver)
        for turn in range(10):
            self.move_clock(1000)  # past every delay, deadline and expiry
            claimed = 0
            in_batches = batcher.drain()
            while taken := worker.run_debounced():
                claimed += taken
            for queue in queues:
                while taken := worker.claim(queue, 7):
                    claimed += taken
                    while worker.handles:
                        worker.settle_one("ack", *worker.handles.pop())
                    if queue in LIMITS and LIMITS[queue].rate:
                        self.move_clock(1)
            for queue in queues:
                expired, _ = janitor.sweep(queue)
                claimed += expired
            # A tenant's first claim after its prefix's rate has changed gets no job.
            if turn > 0 and not claimed and not in_batches:
                break

    def measure_allowances(self, driver: Driver) -> dict[str, int]:
        """Return how many jobs one claim gets from each limited queue once the queue is idle."""
        self.move_clock(1000)
        allowances = {}
        for queue in LIMITS:
            ids = driver.enqueue_batch(queue, ["0"] * 10, {"priority": None})
            allowances[queue] = len(driver.claim(queue, "probe", len(ids)))
            for id in ids:
                driver.cancel(queue, id)
        return allowances

    def drain_streams(self, driver: Driver) -> None:
        reader = Reader(self.engine, self.url, self.folder, "last_reader", driver=driver)
        for stream, consumer in product(streams(self.folder.name), CONSUMERS):
            while reader.consume(stream, consumer):
                pass
