"""Starts, kills, terminates and replaces the workload processes of a round."""

import multiprocessing
import os
import signal
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

from tests.torture import binding_workload
from tests.torture.audit_handlers import TIMEOUT_S
from tests.torture.journal import Journal

# A plain fork of this process would share its connections.
processes = multiprocessing.get_context("forkserver")
processes.set_forkserver_preload(
    [f"tests.torture.{name}_workload" for name in ("sql", "binding", "app")]
)


class Role(NamedTuple):
    """A kind of process. A worker runs until SIGTERM, and a client exits when the faults end."""

    run: Callable[[str], None]  # Takes the name of the process.
    processes: int = 1
    is_worker: bool = False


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
    """Manages the processes of a round."""

    def __init__(self, folder: Path, journal: Journal, roles: dict[str, Role]) -> None:
        self.folder, self.journal, self.roles = folder, journal, roles
        self.children: list[Child] = []
        self.terminating: list[Terminating] = []
        self._last_number = 0
        for name, role in roles.items():
            for _ in range(role.processes):
                self.start(name)

    def start(self, role: str) -> None:
        self._last_number += 1
        name = f"{role}{self._last_number}"
        process = processes.Process(target=self.roles[role].run, args=[name], daemon=True)
        process.start()
        self.children.append(Child(role, name, process))

    def kill(self, rng: Random, role: str | None = None) -> None:
        child = rng.choice([child for child in self.children if role in (None, child.role)])
        self.children.remove(child)
        child.process.kill()
        child.process.join()
        self.start(child.role)

    def join_clients(self) -> None:
        for child in [child for child in self.children if not self.roles[child.role].is_worker]:
            self.children.remove(child)
            child.process.join(timeout=30)
            if child.process.is_alive():
                child.process.kill()
                child.process.join()

    # -- Workers

    def workers(self) -> list[Child]:
        return [child for child in self.children if self.roles[child.role].is_worker]

    def started(self) -> list[Child]:
        """Return the workers that have started and can handle SIGTERM."""
        return [c for c in self.workers() if self._has_started(c)]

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
        for child in self.workers():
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
