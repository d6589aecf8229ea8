"""A worker process of the network scenario.

    python -m tests.torture.network_worker NAME URL FOLDER

It uses only the public API, so it also runs with the package of an earlier release. A job's payload
is the plan for its handler:

    plan     the outcome of each attempt; later attempts ack
    sleep_s  how long the handler takes
    gate     if present, the handler writes its worker's name to GATE.started, and waits for the
             file GATE.open, the file that opens all gates, or a later attempt in its process
"""

import asyncio
import logging
import os
import random
import signal
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from inspect import signature
from pathlib import Path
from typing import Any, NamedTuple

import psycopg

import alkstore
from tests.torture.journal import Journal

SHARED_QUEUES = ("ordinary", "once", "serial", "limited")
OUTBOX = "mail"
LONG_QUEUE = "long"  # Its jobs run until the end, so that every heartbeat is a large batch.
LONG_JOBS = 400
CHILDREN = 2
PROBE = "SELECT 'probe'"
ALL_GATES = "all"


class Role(NamedTuple):
    worker_id: str
    options: dict[str, Any]


# Each worker also serves a queue of its own, which has the worker's name.
WORKERS = {
    "twin1": Role("id-twins", {"concurrency": 6}),
    "twin2": Role("id-twins", {"concurrency": 6}),
    "distant": Role("id-distant", {"concurrency": 4}),
    # After a stall, each long job briefly has two handlers. Other jobs must still find a free one.
    "coroutines": Role("id-coroutines", {"concurrency": 2 * LONG_JOBS + 20}),
    "processes": Role("id-processes", {"processes": CHILDREN, "max_jobs_per_process": 20}),
}


class Handlers:
    current: Handlers  # in a child process

    def __init__(self, folder: Path, worker: str, actor: str) -> None:
        self.folder, self.worker = folder, worker
        self.journal = Journal(folder, actor)
        self.latest_attempts: dict[int, int] = {}

    def in_thread(self, job: Any) -> None:
        for pause_s in self.steps(job):
            time.sleep(pause_s)

    async def in_coroutine(self, job: Any) -> None:
        for pause_s in self.steps(job):
            await asyncio.sleep(pause_s)

    def is_open(self, gate: str) -> bool:
        return any((self.folder / f"{name}.open").exists() for name in (gate, ALL_GATES))

    def steps(self, job: Any) -> Iterator[float]:
        """Run a job, and yield the number of seconds whenever the handler has to sleep."""
        payload = job.payload
        with self.journal.call("run", worker=self.worker, job=job.id, attempt=job.attempt) as run:
            if gate := payload.get("gate"):
                (self.folder / f"{gate}.started").write_text(self.worker)
                self.latest_attempts[job.id] = max(job.attempt, self.latest_attempts.get(job.id, 0))
                while self.latest_attempts[job.id] == job.attempt and not self.is_open(gate):
                    yield payload["sleep_s"]
            else:
                yield payload["sleep_s"]
            run["result"] = outcome = next(iter(payload["plan"][job.attempt - 1 :]), "ack")
        match outcome:
            case "retry":
                raise alkstore.Retry("planned", job.id % 2)
            case "raise":
                raise ValueError("planned")
            case "snooze":
                raise alkstore.Snooze(job.id % 2)


def start_child(folder: Path, worker: str) -> None:
    Handlers.current = Handlers(folder, worker, f"{worker}.{os.getpid()}")
    is_replacement = len(list(folder.glob(f"{worker}.*.jsonl"))) > CHILDREN
    with Handlers.current.journal.call("fault", kind="slow replacement child") as fault:
        time.sleep(random.uniform(0.3, 1.5))
        fault["result"] = is_replacement


def in_child(job: Any) -> None:
    Handlers.current.in_thread(job)


def probe(url: str, journal: Journal) -> None:
    """Journal evidence that this process gets CPU time and can reach the database."""
    parent = os.getppid()
    while True:
        with (
            suppress(psycopg.OperationalError),
            psycopg.connect(url, autocommit=True, prepare_threshold=None) as connection,
        ):
            while os.getppid() == parent:
                with journal.call("probe") as outcome:
                    # The scheduler favours a thread that only sleeps, so use some CPU time too.
                    busy_until = time.thread_time() + 0.002
                    while time.thread_time() < busy_until:
                        pass
                    connection.execute(PROBE)
                    outcome["result"] = True
                time.sleep(0.1)
        if os.getppid() != parent:
            os._exit(1)  # The test was killed.
        time.sleep(0.1)


def open_store(url: str) -> Any:
    while True:
        with suppress(alkstore.Unavailable):  # Connecting can time out on a starved machine.
            return alkstore.open(url)
        time.sleep(0.1)


def main(name: str, url: str, folder: Path) -> None:
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(message)s")
    stop = alkstore.StopToken.on_signals(signal.SIGTERM)
    worker_id, options = WORKERS[name]
    handlers = Handlers(folder, name, name)
    threading.Thread(target=probe, args=(url, handlers.journal), daemon=True).start()
    handler: Any = handlers.in_thread
    queues: list[Any] = [name, *SHARED_QUEUES]
    if "tenants" in signature(alkstore.Worker).parameters:
        options = options | {"tenants": True}
    if name == "coroutines":
        handler = handlers.in_coroutine
        queues.append(LONG_QUEUE)
    elif name == "twin2" and "prefetch_keys" in signature(alkstore.Worker).parameters:
        options = options | {"prefetch_keys": True}  # earlier releases lack it
    elif name == "processes":
        handler = in_child
        options = options | {"initializer": partial(start_child, folder, name)}
    with handlers.journal.call("start", worker_id=worker_id) as outcome:
        store = open_store(url)
        outcome["result"] = alkstore.__version__
    with store:
        served = dict.fromkeys([*queues, store.outbox(OUTBOX)], handler)
        worker = alkstore.Worker(
            store, served, worker_id=worker_id, stop=stop, poll_s=0.3, **options
        )
        (folder / f"{name}.ready").touch()
        worker.run()


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], Path(sys.argv[3]))
