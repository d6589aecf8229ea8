"""Starts, kills, terminates and replaces the workload processes of a round."""

from __future__ import annotations

import multiprocessing
import os
import signal
import time
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

from tests.torture import binding_workload, sql_workload
from tests.torture.audit_handlers import TIMEOUT_S
from tests.torture.journal import Journal

# The number of processes per role. SQL roles exit at the round's deadline, and binding roles run
# until SIGTERM.
SQL_ROLES = {
    "producer": 2, "worker": 4, "contender": 2, "janitor": 1, "publisher": 2, "reader": 2,
    "batcher": 3,
}  # fmt: skip
BINDING_ROLES = {"serve": 1, "spawn": 1, "send": 1, "consume": 1, "command": 1}

# A plain fork of this process would share its connections.
processes = multiprocessing.get_context("forkserver")
processes.set_forkserver_preload(["tests.torture.sql_workload", "tests.torture.binding_workload"])


class Child(NamedTuple):
    role: str
    name: str
    process: Any


class Terminating(NamedTuple):
    """A process that was sent SIGTERM. Its shutdown is journaled as one "terminate" call."""

    child: Child
    since: float
    call: AbstractContextManager[dict[str, Any]]
    outcome: dict[str, Any]


class Supervisor:
    """Manages the processes of a round. `use_binding` adds the binding roles to the SQL roles."""

    def __init__(
        self,
        engine: str,
        url: str,
        folder: Path,
        journal: Journal,
        until: float,
        *,
        use_binding: bool,
    ) -> None:
        self.engine, self.url, self.folder = engine, url, folder
        self.journal = journal
        self.until = until
        self.use_binding = use_binding
        self.children: list[Child] = []
        self.terminating: list[Terminating] = []
        self._last_number = 0
        for role, number in (SQL_ROLES | BINDING_ROLES if use_binding else SQL_ROLES).items():
            for _ in range(number):
                self.start(role)

    def start(self, role: str) -> None:
        self._last_number += 1
        name = f"{role}{self._last_number}"
        run: Any = binding_workload.run
        arguments: tuple[Any, ...] = (role, self.url, self.folder, name)
        if role in SQL_ROLES:
            run = sql_workload.run
            arguments = (
                role,
                self.engine,
                self.url,
                self.folder,
                name,
                self.until,
                self.use_binding,
            )
        process = processes.Process(target=run, args=arguments, daemon=True)
        process.start()
        self.children.append(Child(role, name, process))

    def kill(self, rng: Random, role: str | None = None) -> None:
        child = rng.choice([child for child in self.children if role in (None, child.role)])
        self.children.remove(child)
        child.process.kill()
        child.process.join()
        self.start(child.role)

    def join_sql_processes(self) -> None:
        for child in [child for child in self.children if child.role in SQL_ROLES]:
            self.children.remove(child)
            child.process.join(timeout=30)
            if child.process.is_alive():
                child.process.kill()
                child.process.join()

    # -- Processes that use the binding

    def started(self) -> list[Child]:
        """Return the binding processes that have started and can handle SIGTERM."""
        return [c for c in self.children if c.role in BINDING_ROLES and self._has_started(c)]

    def _has_started(self, child: Child) -> bool:
        with suppress(FileNotFoundError):
            log = (self.folder / f"{child.name}.log").read_text(errors="replace")
            return f"worker {child.name}: processing" in log
        return False

    def terminate(self, child: Child) -> None:
        self.children.remove(child)
        call = self.journal.call("terminate", process=child.name)
        self.terminating.append(Terminating(child, time.time(), call, call.__enter__()))
        child.process.terminate()

    def reap(self) -> None:
        """Journal the exit of each finished process, and replace any that exited on its own."""
        for terminating in list(self.terminating):
            process = terminating.child.process
            if not process.is_alive() or time.time() > terminating.since + TIMEOUT_S:
                self.terminating.remove(terminating)
                terminating.outcome["result"] = process.exitcode
                terminating.call.__exit__(None, None, None)
                process.kill()
                process.join()
        for child in [c for c in self.children if c.role in BINDING_ROLES]:
            if not child.process.is_alive():
                self.children.remove(child)
                started = self._has_started(child)
                with self.journal.call("ended", process=child.name, started=started) as outcome:
                    outcome["result"] = child.process.exitcode
                self.start(child.role)

    def shutdown(self) -> None:
        """Shut down the started processes gracefully, and kill the rest."""
        for child in self.started():
            self.terminate(child)
        while self.terminating:
            self.reap()
            time.sleep(0.02)
        for child in self.children:
            child.process.kill()
            child.process.join()

    def survivors(self) -> list[str]:
        """After the shutdown, kill and return the child processes that outlive their Worker."""
        give_up_at = time.time() + TIMEOUT_S
        while (alive := binding_workload.live_children(self.folder)) and time.time() < give_up_at:
            time.sleep(0.1)
        for pid in alive:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        return list(alive.values())
