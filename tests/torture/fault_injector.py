"""The faults that a round injects into its processes and its database."""

import os
import random
import signal
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import psycopg

from tests.harness.server import Server
from tests.torture.binding_workload import live_children
from tests.torture.database import (
    Driver,
    classify_errors,
    open_driver,
)
from tests.torture.journal import Aborted, Journal
from tests.torture.supervisor import Child, Supervisor

# How often each fault, a method of FaultInjector, appears in the shuffled deck.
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


class FaultInjector:
    """The base class of a round. A subclass creates the supervisor, and paces the faults."""

    supervisor: Supervisor

    def __init__(self, engine: str, url: str, server: Server | None, folder: Path) -> None:
        self.engine, self.url, self.server, self.folder = engine, url, server, folder
        self.rng = random.Random(folder.name)
        self.deck: list[str] = []
        self.journal = Journal(folder, "injector")
        self.faults_injected: Counter[str] = Counter()
        self.snapshots: list[tuple[float, Driver]] = []  # (release time, connection)

    def inject_fault(self, counts: dict[str, int]) -> None:
        """Inject the next fault of the deck, which is refilled from `counts` when it is empty."""
        self.release_snapshots(time.time())
        self.supervisor.reap()
        if not self.deck:
            self.deck = [name for name, times in counts.items() for _ in range(times)]
            self.rng.shuffle(self.deck)
        name = self.deck.pop()
        with self.ignoring_errors():
            getattr(self, name)()
            self.faults_injected[name] += 1

    def disrupt_all(self) -> None:
        """Disrupt every process once, so that each must recover in order to make progress."""
        if self.engine == "postgres":
            self.kill_backend(1000)
        else:
            self.hold_locks(1)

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

    @contextmanager
    def ignoring_errors(self) -> Iterator[None]:
        """Ignore database errors, because faults also affect the injector's own connections."""
        with suppress(Aborted, psycopg.Error), classify_errors():
            yield

    # -- Process faults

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
        with self.suspended(self.rng.choice(self.supervisor.children)):
            time.sleep(self.rng.random() * 3)

    @contextmanager
    def suspended(self, child: Child) -> Iterator[None]:
        with suppress(ProcessLookupError):
            os.kill(child.process.pid, signal.SIGSTOP)
        try:
            yield
        finally:
            with suppress(ProcessLookupError):
                os.kill(child.process.pid, signal.SIGCONT)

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
