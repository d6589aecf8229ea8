"""One round of the torture test: injects faults into the workload, then drains the queues."""

import math
import time
from contextlib import closing, suppress
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any

from tests.harness.server import Server
from tests.model.drivers import JOB_COLUMNS
from tests.torture import binding_workload, sql_workload
from tests.torture.audit_handlers import TIMEOUT_S
from tests.torture.batch_workload import Batcher, remove_batches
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
    with_tenants,
)
from tests.torture.fault_injector import BINDING_FAULT_COUNTS, FAULT_COUNTS, FaultInjector
from tests.torture.journal import Aborted
from tests.torture.sql_workload import Janitor, Worker
from tests.torture.stream_workload import CONSUMERS, Reader, streams
from tests.torture.supervisor import Role, Supervisor

# The number of processes per role.
SQL_ROLES = {
    "producer": 2, "worker": 4, "contender": 2, "janitor": 1, "publisher": 2, "reader": 2,
    "batcher": 3,
}  # fmt: skip
BINDING_ROLES = ("serve", "spawn", "send", "consume", "command")


class Round(FaultInjector):
    """One round. `use_binding` adds the workload that uses the Python binding."""

    def __init__(
        self, engine: str, url: str, server: Server | None, folder: Path, *, use_binding: bool
    ) -> None:
        super().__init__(engine, url, server, folder)
        self.use_binding = use_binding
        with closing(self.connect()) as driver:
            [(self.clock_offset_s,)] = driver.run("SELECT seconds FROM clock")
            if engine == "sqlite":  # The binding switches the file to WAL mode and keeps it there.
                driver.run(f"PRAGMA journal_mode = {self.rng.choice(('wal', 'wal', 'delete'))}")
            for stream, consumer in product(streams(folder.name), CONSUMERS):
                driver.subscribe(stream, consumer, None)

    # -- Processes

    def roles(self, until: float) -> dict[str, Role]:
        run_sql = partial(sql_workload.run, until=until, use_binding=self.use_binding)
        roles = {
            role: Role(partial(run_sql, role, self.engine, self.url, self.folder), processes)
            for role, processes in SQL_ROLES.items()
        }
        for role in BINDING_ROLES if self.use_binding else ():
            run = partial(binding_workload.run, role, self.url, self.folder)
            roles[role] = Role(run, is_worker=True)
        return roles

    def run(self, seconds: float) -> None:
        until = time.time() + seconds
        with self.journal.call("move_clock", seconds=self.clock_offset_s) as outcome:
            outcome["result"] = True  # Records the offset left by earlier rounds.
        self.supervisor = Supervisor(self.folder, self.journal, self.roles(until))
        counts = FAULT_COUNTS[self.engine] | (BINDING_FAULT_COUNTS if self.use_binding else {})
        while time.time() < until - 1:
            time.sleep(self.rng.random() * 0.8)
            self.inject_fault(counts)
        self.supervisor.join_clients()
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
        allowances = {}
        for queue in LIMITS:
            self.move_clock(1000)  # A tenant shares its base queue's slots and rate.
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
