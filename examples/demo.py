"""Compute file checksums with four worker processes, and recover from two failures.

    make demo
    make demo DIR=/usr/share/doc ALKSTORE_URL=postgresql://localhost/app

The demo enqueues one job for each file under DIR (default: Python's standard library). It uses a
temporary SQLite database unless ALKSTORE_URL is set. Two things go wrong on purpose:

- One file is deleted before it is read. Its job is retried, then moved to the dead-letter queue.
- One worker hangs and is killed. The other workers take over its jobs when their leases expire.

The exit status is 1 if a job was lost, or if a checksum is missing, duplicated or wrong. Press
Ctrl-C to stop early. The demo removes its jobs and its table when it exits.
"""

import hashlib
import itertools
import multiprocessing
import os
import secrets
import signal
import sqlite3
import sys
import sysconfig
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from multiprocessing.synchronize import Event
from pathlib import Path
from typing import Any

import alkstore

VISIBILITY_TIMEOUT_S = 3  # short, so that the killed worker's jobs are recovered quickly
SPAWN = multiprocessing.get_context("spawn")  # workers must not inherit database connections


def main() -> int:
    tree = Path(os.environ.get("DIR") or sysconfig.get_path("stdlib"))
    if not (files := files_under(tree)):
        raise SystemExit(f"demo: no files found under {tree}")
    sys.stdout.reconfigure(errors="backslashreplace")  # file names may not be valid UTF-8
    with tempfile.TemporaryDirectory(prefix="alkstore-demo-") as temp_dir:
        target = os.environ.get("ALKSTORE_URL") or str(Path(temp_dir, "demo.db"))
        missing_file = Path(temp_dir, "deleted-file")
        missing_file.touch()
        try:
            alkstore.install(target)  # does nothing if already installed
            with alkstore.open(target, busy_timeout_s=60) as store, closing(Demo(store)) as demo:
                print(f"Computing checksums of {len(files):,} files in {tree}, one job per file.")
                print("One extra job reads a deleted file and is expected to fail.", flush=True)
                demo.enqueue([missing_file, *files])
                missing_file.unlink()
                demo.run_workers(target)
                return demo.report()
        except alkstore.AlkstoreError as error:
            raise SystemExit(f"demo: {error}") from error


def files_under(tree: Path) -> list[Path]:
    """List the regular files, skipping bytecode caches and third-party packages."""
    paths = []
    for folder, subfolders, names in os.walk(tree):
        subfolders[:] = set(subfolders) - {"__pycache__", "site-packages", "dist-packages"}
        paths += [Path(folder, name) for name in names]
    return sorted(path for path in paths if path.is_file() and not path.is_symlink())


def work(target: str, queue_name: str, number: int, stuck: Event) -> None:
    """Run a worker until SIGTERM. Worker 1 hangs on purpose from its 20th job on."""
    stop = alkstore.StopToken.on_signals(signal.SIGTERM)
    jobs = itertools.count(1)
    with alkstore.open(target, busy_timeout_s=60) as store:
        if number != 1:  # let worker 1 go first, or the others might finish before it hangs
            for _ in range(600):
                if stuck.wait(timeout=0.1) or stop.is_set():
                    break

        def handle(job: alkstore.JobHandle) -> None:
            if number == 1 and next(jobs) >= 20:
                stuck.set()
                multiprocessing.parent_process().join()
            record_checksum(job, store)

        alkstore.Worker(store, {queue_name: handle}, concurrency=2, stop=stop).run()


def record_checksum(job: alkstore.JobHandle, store: alkstore.Store) -> None:
    """Record a file's SHA-256 and line count, or record the failure and retry the job."""
    digest, lines = hashlib.sha256(), 0
    try:
        with open(job.payload, "rb") as file:
            while chunk := file.read(1 << 20):
                digest.update(chunk)
                lines += chunk.count(b"\n")
    except OSError as error:
        result, finish = (None, None), partial(job.retry, error.strerror)
    else:
        result, finish = (digest.hexdigest(), lines), job.ack
    with store.transaction() as tx:  # the ack and the result commit atomically
        if finish(tx=tx):  # False if the lease has expired: another worker will run the job
            placeholder = "?" if isinstance(tx.connection, sqlite3.Connection) else "%s"
            insert = f"INSERT INTO {job.queue} VALUES ({', '.join([placeholder] * 5)})"
            tx.connection.execute(insert, (job.id, job.attempt, *result, time.time()))


class Demo:
    """One run of the demo. Its queue and its results table share a random name."""

    def __init__(self, store: alkstore.Store) -> None:
        self.store = store
        self.queue = store.queue(
            f"alkstore_demo_{secrets.token_hex(4)}",
            visibility_timeout_s=VISIBILITY_TIMEOUT_S,
            backoff_base_s=1,
            dead_letter_retention_s=0,
        )
        self.paths: dict[int, Path] = {}  # by job ID
        self.started_at = time.time()

    def enqueue(self, paths: list[Path]) -> None:
        columns = "job_id bigint, attempt bigint, sha256 text, lines bigint, at double precision"
        table = f"CREATE TABLE {self.queue.name} ({columns}, PRIMARY KEY (job_id, attempt))"
        with self.store.transaction() as tx:
            tx.connection.execute(table)
            job_ids = self.queue.enqueue_batch((str(path) for path in paths), tx=tx)
        self.paths = dict(zip(job_ids, paths, strict=True))

    def remaining_jobs(self) -> dict[int, alkstore.JobRecord]:
        with self.store.transaction() as tx:
            jobs = [self.queue.get_job(job_id, tx=tx) for job_id in self.paths]
        return {job.id: job for job in jobs if job is not None}

    def read(self, columns: str) -> list[tuple[Any, ...]]:
        with self.store.transaction() as tx:
            return list(tx.connection.execute(f"SELECT {columns} FROM {self.queue.name}"))

    def run_workers(self, target: str) -> None:
        """Start four workers, kill the one that hangs, and wait until all jobs have finished."""
        stop = alkstore.StopToken.on_signals()  # Ctrl-C does not interrupt a database call
        stuck = SPAWN.Event()
        first, *others = workers = [
            SPAWN.Process(target=work, args=(target, self.queue.name, number, stuck))
            for number in range(1, 5)
        ]
        try:
            with ctrl_c_ignored():  # the workers inherit this; only the parent handles Ctrl-C
                for worker in workers:
                    worker.start()
            with progress(len(self.paths) - 1) as show:  # the deleted file never completes
                done = 0
                while self.queue.next_due():  # includes running jobs and pending retries
                    if stop.wait(0.1):
                        raise KeyboardInterrupt
                    before, [(done,)] = done, self.read("count(sha256)")
                    if done > before:
                        show(done)
                    if stuck.is_set() and done > len(self.paths) / 3 and first.is_alive():
                        first.kill()
                        first.join()
                        print("Killed worker 1. The others will take over its jobs.", flush=True)
                for worker in others:
                    worker.terminate()
                    worker.join()
        finally:
            for worker in workers:
                worker.kill()
                worker.join()

    def report(self) -> int:
        """Verify every job, print a summary and return the exit status."""
        rows = self.read("job_id, attempt, sha256, at")
        outcomes: dict[int, dict[int, str | None]] = defaultdict(dict)
        for job_id, attempt, sha256, _ in rows:
            outcomes[job_id][attempt] = sha256
        remaining = self.remaining_jobs()
        retries, recovered, dead, problems = 0, 0, [], []
        for job_id, path in self.paths.items():
            job = remaining.get(job_id)
            last_attempt = job.attempts if job else max(outcomes[job_id], default=0)
            digests = [sha256 for sha256 in outcomes[job_id].values() if sha256]
            retries += len(outcomes[job_id].keys() - {last_attempt})
            recovered += len(outcomes[job_id]) < last_attempt  # an attempt recorded nothing
            if job and job.state == "dead" and not digests:
                dead.append(f"{path}: {job.last_error}")
            elif job or len(digests) != 1:
                state = job.state if job else "deleted"
                problems.append(f"{path}: job is {state} and has {len(digests)} checksums")
            elif digests != [digest_of(path)]:
                problems.append(f"{path}: the checksum does not match the file")
        first_attempts = [at for _, attempt, sha256, at in rows if attempt == 1 and sha256]
        rate = len(first_attempts) / (max(first_attempts, default=time.time()) - self.started_at)
        print(f"Files processed  {sum(sha256 is not None for _, _, sha256, _ in rows):,}")
        print(f"Retries          {retries:,}")
        print(f"Dead jobs        {len(dead):,}", *dead, sep="\n                 ")
        print(f"Recovered jobs   {recovered:,}")
        print(f"Jobs per second  {rate:,.0f} (first attempts; each reads a file and commits)")
        print(f"Problems         {len(problems):,}", *problems, sep="\n                 ")
        return 1 if problems else 0

    def close(self) -> None:
        with self.store.transaction() as tx:
            tx.connection.execute(f"DROP TABLE IF EXISTS {self.queue.name}")
        while remaining := self.remaining_jobs():
            for job_id in remaining:
                self.queue.cancel(job_id)  # has no effect on dead jobs, which the sweep deletes
            self.queue.sweep_expired()
            time.sleep(0.1)


def digest_of(path: Path) -> str | None:
    with suppress(OSError), path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
    return None


@contextmanager
def ctrl_c_ignored() -> Iterator[None]:
    """Ignore Ctrl-C in the block. Processes started in the block ignore it permanently."""
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


@contextmanager
def progress(total: int) -> Iterator[Callable[[int], None]]:
    """Show a progress bar on a terminal, or print plain lines if the output is redirected."""
    if sys.stdout.isatty():
        from rich.progress import Progress

        with Progress() as bar:
            task = bar.add_task("Files", total=total)
            yield lambda done: bar.update(task, completed=done)
    else:
        yield lambda done: print(f"Processed {done:,} of {total:,}", flush=True)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("demo: interrupted", file=sys.stderr)
        sys.exit(128 + signal.SIGINT)
