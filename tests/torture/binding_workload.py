"""The workload that uses the binding: Worker, Outbox.run, Queue.consume and `alkstore work`.

One Worker uses threads, and another uses child processes.
Each handler run is journaled when it starts and when it ends. Its behavior is chosen at random.
"""

import logging
import os
import random
import signal
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from traceback import format_exception_only
from typing import Any

import alkstore
from alkstore import JobHandle, StopToken, Store
from tests.harness.processes import command_line
from tests.model.binding_driver import job_row
from tests.model.drivers import CLAIM_COLUMNS
from tests.torture.database import OUTBOX_QUEUE, PROCESS_QUEUE, classify_errors
from tests.torture.journal import Aborted, Journal

DRAIN_S = 1
CRASHED = 77  # The exit status of a process whose handler crashed on purpose.
CHILD_TIMEOUT_S = 2  # The time limit of handlers in child processes.
BEHAVIOR_WEIGHTS = {
    "succeed": 60, "book": 12, "settle": 8, "raise": 6, "retry": 8, "fail": 4, "block": 2,
    "snooze": 4, "hang": 1, "crash": 0.3,
}  # fmt: skip


class BindingProcess:
    """One workload process. Its role is the name of the method that runs its consumer loop."""

    def __init__(self, url: str, folder: Path, name: str, actor: str | None = None) -> None:
        self.url = url
        self.folder = folder
        self.name = name
        self.journal = Journal(folder, actor or name)
        self.rng = random.Random(f"{folder.name} {self.journal.actor}")
        self.hang_slots = threading.Semaphore(2)  # Limited, so that other handlers keep running.
        self.poll_s = self.rng.choice((0.5, 5))

    def open(self) -> Store:
        """Open the store, retrying while the server recovers."""
        while True:
            try:
                return alkstore.open(self.url, busy_timeout_s=self.rng.choice((0.5, 5)))
            except alkstore.Unavailable, alkstore.Busy:
                time.sleep(0.1)

    def call(self, name: str, action: Callable[[], Any], job: JobHandle, *more: Any) -> Any:
        arguments = {"queue": job.queue, "claim": (job.id, job.attempt), "more": more}
        with self.journal.call(name, **arguments) as outcome, classify_errors():
            outcome["result"] = result = action()
        return result

    # -- The handler

    def handle(self, job: JobHandle) -> None:
        """Run a job and journal how the worker is expected to settle it.

        The result "held" means that the handler has made the settling call itself.
        """
        raised: Exception | None = None
        with self.journal.call("run", worker=self.name, row=as_row(job)) as outcome:
            try:
                outcome["result"] = self.act(job)
            except Exception as error:
                outcome["result"], raised = expected_settlement(error), error
        if raised is not None:
            raise raised

    def act(self, job: JobHandle) -> list[Any]:
        time.sleep(self.rng.choice((0, 0, 0, 0.01, 0.1, 0.4)))
        text = f"{self.name}-{job.id}-{job.attempt}"
        [behavior] = self.rng.choices(list(BEHAVIOR_WEIGHTS), list(BEHAVIOR_WEIGHTS.values()))
        match behavior:
            case "book":
                # Commit a row in `booked` atomically with the ack.
                with self.store.transaction() as tx:
                    if not self.call(
                        "book", lambda: self.ack_with_result(job, tx.connection, tx), job
                    ):
                        raise alkstore.Fail(text)
            case "settle":
                self.settle(job, text)
                return ["held"]
            case "raise":
                raise ValueError(text)
            case "retry":
                raise alkstore.Retry(
                    self.rng.choice((None, text)), self.rng.choice((None, 0, 0, 2))
                )
            case "snooze":
                raise alkstore.Snooze(self.rng.choice((0, 1, 2)))
            case "fail":
                raise alkstore.Fail(self.rng.choice((None, text)))
            case "block" | "hang" if job.queue == OUTBOX_QUEUE:
                # Keep it short: Outbox.run waits for handlers longer than this test does.
                time.sleep(0.5)
            case "block":
                time.sleep(3 * DRAIN_S)
            case "hang" if self.hang_slots.acquire(blocking=False):
                time.sleep(200)  # Longer than any timeout in this test.
            case "crash":
                os._exit(CRASHED)
        return ["ack"]

    def ack_with_result(self, job: JobHandle, connection: Any, tx: alkstore.Transaction) -> bool:
        token = job.payload["token"]
        connection.execute(f"INSERT INTO booked VALUES ('{token}', {job.attempt})")
        return job.ack(tx=tx)

    def settle(self, job: JobHandle, text: str) -> None:
        call, *more = self.rng.choice(
            (
                ("ack",), ("ack",), ("release", None), ("release", 1), ("heartbeat", None),
                ("heartbeat", 9), ("fail", text), ("retry", text, 0), ("retry", None, None),
            )
        )  # fmt: skip
        self.call(call, lambda: getattr(job, call)(*more), job, *more)
        if call == "heartbeat":
            self.call("ack", job.ack, job)

    # -- Roles

    def serve(self) -> None:
        """Serve two queues, their tenants and an outbox with one Worker."""
        alkstore.Worker(
            self.store,
            {"served": self.handle, "busy": self.handle, self.store.outbox("sent"): self.handle},
            concurrency=4,
            tenants=True,
            prefetch_keys=self.rng.random() < 0.5,
            stop=self.stop,
            poll_s=self.poll_s,
            drain_s=DRAIN_S,
            worker_id=self.name,
        ).run()

    def spawn(self) -> None:
        """Serve a queue with a Worker that has child processes."""
        alkstore.Worker(
            self.store,
            {PROCESS_QUEUE: ChildProcess.handle_job},
            processes=2,
            max_jobs_per_process=self.rng.choice((None, 10)),
            initializer=partial(ChildProcess.initialize, self.url, self.folder, self.name),
            timeout_s=CHILD_TIMEOUT_S,
            stop=self.stop,
            poll_s=self.poll_s,
            drain_s=DRAIN_S,
            worker_id=self.name,
        ).run()

    def send(self) -> None:
        outbox = self.store.outbox("sent")
        outbox.run(self.handle, stop=self.stop, concurrency=2, worker_id=self.name)

    def consume(self) -> None:
        """Iterate over Queue.consume, which leaves settling to the caller."""
        queue = self.store.queue("consumed")
        batch = self.rng.choice((1, 4))
        for job in queue.consume(self.name, batch=batch, stop=self.stop, poll_s=self.poll_s):
            with self.journal.call("run", worker=self.name, row=as_row(job)) as outcome:
                time.sleep(self.rng.choice((0, 0, 0, 0.01, 0.1)))
                if self.rng.random() < 0.003:
                    os._exit(CRASHED)
                outcome["result"] = ["held"]
            with suppress(Aborted, alkstore.Unavailable):  # On an error the claim lapses.
                self.settle(job, f"{self.name}-{job.id}-{job.attempt}")

    def command(self) -> None:
        """Replace this process with `alkstore work`."""
        os.environ["TORTURE_JOURNAL"] = str(self.folder / f"{self.name}.jsonl")
        os.environ["TORTURE_WORKER"] = self.name
        command = f"exec {sys.executable} -I -S {Path(__file__).with_name('exec_handler.py')}"
        arguments = {
            "exec": command, "concurrency": 3, "poll-s": self.poll_s, "drain-s": DRAIN_S,
            "worker-id": self.name, "url": self.url,
        }  # fmt: skip
        options = [f"--{name}={value}" for name, value in arguments.items()]
        os.execv(sys.executable, [sys.executable, "-m", "alkstore", "work", "commanded", *options])

    def work(self, role: str) -> None:
        self.stop = StopToken.on_signals(signal.SIGTERM)
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # The parent process handles shutdown.
        if role == "command":
            self.command()
        # The supervisor waits for this line, which `alkstore work` logs too.
        logging.info("worker %s: processing", self.name)
        with self.open() as self.store:
            getattr(self, role)()


class ChildProcess:
    """The state of a Worker's child process. Its journal is named WORKER.PID."""

    process: BindingProcess

    @classmethod
    def initialize(cls, url: str, folder: Path, name: str) -> None:
        cls.process = BindingProcess(url, folder, name, actor=f"{name}.{os.getpid()}")
        cls.process.store = cls.process.open()

    @classmethod
    def handle_job(cls, job: JobHandle) -> None:
        cls.process.handle(job)


def live_children(folder: Path) -> dict[int, str]:
    """Return the journal name of each child process that has run a job and is alive, by ID."""
    children = {}
    for journal in folder.glob("spawn*.*.jsonl"):
        pid = int(journal.stem.partition(".")[2])
        # The command line guards against a reused process ID.
        if "processes.child" in command_line(pid) and journal.stat().st_size:
            children[pid] = journal.stem
    return children


def as_row(job: JobHandle) -> dict[str, Any]:
    return dict(zip(CLAIM_COLUMNS, job_row(job), strict=True))


def expected_settlement(error: Exception) -> list[Any]:
    """Return the call that a Worker makes when a handler raises `error`."""
    if isinstance(error, alkstore.Fail):
        return ["fail", str(error) or None]
    if isinstance(error, alkstore.Snooze):
        return ["release", error.delay_s]
    if isinstance(error, alkstore.Retry):
        return ["retry", str(error) or None, error.delay_s]
    return ["retry", "".join(format_exception_only(error)).strip(), None]


def set_up_process(folder: Path, name: str) -> None:
    """Redirect stderr to the log file, and name the connections for the fault injector."""
    log = os.open(folder / f"{name}.log", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    os.dup2(log, sys.stderr.fileno())
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(message)s")
    os.environ["PGAPPNAME"] = "torture"


def run(role: str, url: str, folder: Path, name: str) -> None:
    """Run one workload process until SIGTERM."""
    set_up_process(folder, name)
    BindingProcess(url, folder, name).work(role)
