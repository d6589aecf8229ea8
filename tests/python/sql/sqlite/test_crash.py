"""Killing processes that use SQLite, or copying the file, never loses, duplicates or half-moves a
job.

The environment variable KILLS sets the number of kills, for example KILLS=200.
"""

import json
import multiprocessing
import os
import random
import signal
import sqlite3
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import dataclass
from multiprocessing.process import BaseProcess
from pathlib import Path
from subprocess import DEVNULL
from typing import Any

import pytest

import alkstore
from alkstore import JobHandle, Queue
from tests.python.sql.sqlite_crash import (
    Told,
    audit,
    begun,
    connect,
    payload,
    prepare,
    rows,
)

pytestmark = pytest.mark.slow

KILLS = int(os.environ.get("KILLS", "40"))

FORK = multiprocessing.get_context("fork")  # forking takes milliseconds; there can be hundreds


OPTIONS = {"max_attempts": 2, "visibility_timeout_s": 1}  # some leases expire, many jobs die


# -- the worker processes --------------------------------------------------------------------------


@dataclass
class Access:
    """A queue, the `tx` argument for autocommit calls, and a function that begins a transaction."""

    queue: Queue
    alone: sqlite3.Connection | None
    transaction: Callable[[], AbstractContextManager[sqlite3.Connection]]


@contextmanager
def access(path: Path, journal_mode: str) -> Iterator[Access]:
    """Use a store's connection in WAL mode, otherwise a plain one, since a store enables WAL."""
    if journal_mode == "wal":
        with alkstore.open(path, busy_timeout_s=60, synchronous="normal") as store:

            @contextmanager
            def transaction() -> Iterator[sqlite3.Connection]:
                with store.transaction() as tx:
                    yield tx.connection

            with transaction() as connection:
                connection.execute("PRAGMA wal_autocheckpoint = 30")  # checkpoint often
            yield Access(store.queue("q", **OPTIONS), None, transaction)
    else:
        with alkstore.open(":memory:") as store, closing(connect(path)) as own:
            yield Access(store.queue("q", **OPTIONS), own, lambda: begun(own))


class Worker:
    """Makes random calls, and reports each result after the call has returned."""

    def __init__(self, name: str, access: Access, tell: Callable[[str, Any], None]) -> None:
        self.name = name
        self.rng = random.Random(name)
        self.count = 0
        self.queue, self.alone, self.transaction = access.queue, access.alone, access.transaction
        self.tell = tell

    def step(self) -> None:
        self.rng.choices([self.enqueue, self.claim, self.sweep], [5, 5, 1])[0]()

    def enqueue(self) -> None:
        tokens = []
        for _ in range(self.rng.randint(1, 3)):
            self.count += 1
            tokens.append(f"{self.name}-{self.count}")
        expires_s = 1 if self.rng.random() < 0.1 else None
        with self.transaction() as connection:
            payloads = [payload(token) for token in tokens]
            ids = self.queue.enqueue_batch(payloads, expires_s=expires_s, tx=connection)
            placed = list(zip(ids, tokens, strict=True))
            connection.executemany("INSERT INTO business VALUES (?, ?)", placed)
        self.tell("business", placed)

    def claim(self) -> None:
        handles = self.queue.claim_batch(self.name, self.rng.randint(1, 4), tx=self.alone)
        self.tell("claims", [(handle.id, handle.attempt) for handle in handles])
        ends = [self.ack, self.retry, self.fail, self.release, self.heartbeat, self.cancel]
        for handle in handles:
            self.rng.choices([*ends, lambda handle: None], [5, 2, 2, 1, 1, 1, 1])[0](handle)

    def ack(self, handle: JobHandle) -> None:
        with self.transaction() as connection:
            if done := handle.ack(tx=connection):
                connection.execute("INSERT INTO settled VALUES (?)", (handle.id,))
        if done:
            self.tell("settled", [handle.id])

    def cancel(self, handle: JobHandle) -> None:
        with self.transaction() as connection:
            if done := self.queue.cancel(handle.id, tx=connection):
                connection.execute("INSERT INTO settled VALUES (?)", (handle.id,))
        if done:
            self.tell("settled", [handle.id])

    def retry(self, handle: JobHandle) -> None:
        handle.retry("again", delay_s=0, tx=self.alone)

    def fail(self, handle: JobHandle) -> None:
        if handle.fail("no use", tx=self.alone):
            self.tell("dead", [handle.id])

    def release(self, handle: JobHandle) -> None:
        handle.release(tx=self.alone)

    def heartbeat(self, handle: JobHandle) -> None:
        handle.heartbeat(tx=self.alone)

    def sweep(self) -> None:
        self.queue.sweep_expired(tx=self.alone)


def work(path: Path, journal_mode: str, journal: Path) -> None:
    """Work until the process is killed, and log each result to the journal file."""
    file = os.open(journal, os.O_WRONLY | os.O_APPEND)

    def tell(what: str, of: Any) -> None:
        os.write(file, (json.dumps([what, of]) + "\n").encode())

    with access(path, journal_mode) as mine:
        worker = Worker(journal.name, mine, tell)
        while True:
            worker.step()


# -- the audit ------------------------------------------------------------------------------------


def drain(path: Path, journal_mode: str) -> None:
    """Check that all remaining jobs can be processed."""
    with access(path, journal_mode) as mine, closing(connect(path)) as connection:
        while due := rows(connection, "SELECT next_due - unixepoch() FROM alkstore_next_due"):
            time.sleep(max(0, due[0][0]))  # leases of killed workers expire within two seconds
            with mine.transaction() as tx:
                handles = mine.queue.claim_batch("drain", 100, tx=tx)
                acked = [(handle.id,) for handle in handles if handle.ack(tx=tx)]
                tx.executemany("INSERT INTO settled VALUES (?)", acked)
                mine.queue.sweep_expired(tx=tx)
        assert rows(connection, "SELECT DISTINCT state FROM alkstore_jobs") == [("dead",)]


# -- kills ----------------------------------------------------------------------------------------


def size(*paths: Path) -> int:
    return sum(path.stat().st_size for path in paths)


def until_more_is_written(journals: list[Path], than: int = 0) -> None:
    give_up_at = time.monotonic() + 60
    while size(*journals) <= than:
        assert time.monotonic() < give_up_at
        time.sleep(0.001)


def copy_as_a_power_cut_leaves_it(path: Path, to: Path) -> None:
    """Copy a database that is being written to, in a state that a power failure could leave.

    A power failure is instant and a copy is not, so the caller holds a read transaction open. In
    WAL mode, that keeps the WAL from being reset. The WAL is copied after the main file and only
    grows, so it contains any page that a checkpoint has half written to the main file meanwhile.
    With a rollback journal, the transaction blocks writes to the main file, and the journal is
    copied in whatever state it is in. The -shm file does not survive a power failure.
    """
    for file in to.parent.glob(f"{to.name}*"):
        file.unlink()
    # Copy in another process, because closing a file releases all of a process's locks on it.
    wal = "-wal" if Path(f"{path}-wal").exists() else "-journal"
    script = 'cp "$1" "$2"; if [ -e "$1$3" ]; then cp "$1$3" "$2$3" || [ ! -e "$1$3" ]; fi'
    subprocess.run(["sh", "-c", script, "sh", path, to, wal], check=True, stderr=DEVNULL)


@contextmanager
def three_at_work(
    path: Path, journal_mode: str, name: Path
) -> Iterator[tuple[list[Path], list[BaseProcess]]]:
    """Start three workers, and yield their journals and processes. Kill them on exit."""
    journals = [name.with_suffix(f".{n}") for n in range(3)]
    for journal in journals:
        journal.touch()
    processes = [FORK.Process(target=work, args=(path, journal_mode, j)) for j in journals]
    try:
        for process in processes:
            process.start()
        until_more_is_written(journals)
        yield journals, list(processes)
    finally:
        for process in processes:
            process.kill()
            process.join()


def kill(process: BaseProcess) -> None:
    process.kill()
    process.join()
    assert process.exitcode == -signal.SIGKILL  # it was running until the kill


@pytest.mark.parametrize("journal_mode", ["wal", "delete"])
def test_killed_processes_leave_every_job_in_one_place(tmp_path: Path, journal_mode: str) -> None:
    path, copied = tmp_path / "app.db", tmp_path / "copy.db"
    prepare(path, journal_mode)
    rng = random.Random(journal_mode)
    told = Told()
    for number in range(KILLS // 2):
        name = tmp_path / f"round {number}"
        with three_at_work(path, journal_mode, name) as (journals, processes):
            with closing(connect(path)) as reader:
                reader.execute("BEGIN")
                rows(reader, "SELECT * FROM sqlite_schema")
                told_before = told.and_by(journals)
                copy_as_a_power_cut_leaves_it(path, copied)
            until_more_is_written(journals, than=size(*journals) + rng.randrange(2000))
            time.sleep(rng.uniform(0, 0.01))  # kill at any point, including during a call
            kill(processes.pop(rng.randrange(3)))
            until_more_is_written(journals, than=size(*journals))  # the others are not blocked
            for process in processes:
                kill(process)
        told = told.and_by(journals)
        audit(path, told)
        audit(copied, told_before)
    drain(path, journal_mode)
    audit(path, told)
    print(f"{KILLS // 2} times 3 processes killed: {len(told.business)} jobs")


# -- backups --------------------------------------------------------------------------------------


@pytest.mark.parametrize("journal_mode", ["wal", "delete"])
def test_a_backup_taken_under_load_is_consistent(tmp_path: Path, journal_mode: str) -> None:
    path, vacuumed, backed_up = (tmp_path / name for name in ("app.db", "vacuumed.db", "backup.db"))
    prepare(path, journal_mode)
    with three_at_work(path, journal_mode, tmp_path / "backup") as (journals, processes):
        for _ in range(5):
            until_more_is_written(journals, than=size(*journals))
            told = Told().and_by(journals)
            with closing(connect(path)) as own, closing(connect(backed_up)) as to:
                own.execute("VACUUM INTO ?", (str(vacuumed),))
                own.backup(to)
            audit(vacuumed, told)
            audit(backed_up, told)
            vacuumed.unlink()
        for process in processes:
            kill(process)
