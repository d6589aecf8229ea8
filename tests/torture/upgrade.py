"""Upgrade a database full of jobs while workers from an earlier release are using it.

    python -m tests.torture.upgrade sqlite|postgres [--from VERSION] [--jobs 100000] [--processes 8]

By default the previous release is tested. Each worker enqueues, claims and acks with that
release's binding, and has jobs in flight during the upgrade. Afterward the workers are replaced one
at a time. No job may be lost or acked twice, no call may fail, and rows that no worker touches must
not change.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, NamedTuple

import alkstore
from alkstore._engines.target import is_postgres
from tests.harness.features import use_every_feature
from tests.harness.releases import ROOT, releases, unpacked
from tests.harness.server import Server
from tests.model.drivers import JOB_COLUMNS, Postgres, Sqlite

# Creates the requested number of live jobs, a fifth in each of five conditions, as well as dead
# jobs, schedules and locks.
FILL_SCRIPT = """
import sys, alkstore
payloads = ["x" * 100] * (int(sys.argv[2]) // 5)
with alkstore.open(sys.argv[1]) as store:
    def claimed(name, timeout_s=9999):
        queue = store.queue(name, visibility_timeout_s=timeout_s)
        queue.enqueue_batch(payloads)
        return queue.claim_batch("host", len(payloads))
    store.queue("ready").enqueue_batch(payloads)
    store.queue("delayed").enqueue_batch(payloads, delay_s=9999)
    store.queue("expired").enqueue_batch(payloads, expires_s=1)
    claimed("processing")
    claimed("lapsed", timeout_s=1)
    dead = claimed("dead")
    with store.transaction() as tx:
        for job in dead:
            job.fail("no such address", tx=tx)
    for name in ("hourly", "nightly"):
        store.schedule(name, "@every 1h", "fired", 1)
        store.acquire_lock(name, "host", 9999)
"""

# Processes jobs until stdin is closed, then prints its results as JSON.
WORKER_SCRIPT = """
import json, sys, threading, time
import alkstore

enqueued, held, acked, refused, errors, calls = [], [], [], [], [], []
ended = threading.Event()
threading.Thread(target=lambda: (sys.stdin.read(), ended.set())).start()

def timed(call, *arguments):
    begin = time.time()
    try:
        return call(*arguments)
    except Exception as error:
        errors.append(repr(error))
    finally:
        calls.append((time.time() - begin, begin))

def settle(job):
    accepted = timed(job.ack)
    if accepted is not None:
        (acked if accepted else refused).append(job.id)

with alkstore.open(sys.argv[1]) as store:
    queue = store.queue("work")
    while not ended.is_set():
        if job_id := timed(queue.enqueue, 1):
            enqueued.append(job_id)
        if job := timed(queue.claim_one, "worker"):
            held.append(job)
        if len(held) > 5:
            settle(held.pop(0))
        if len(enqueued) == 1:
            print("started", flush=True)
        time.sleep(0.03)  # Without this, 0.1.0 starves some SQLite writers even with no upgrade.
    for job in held:
        settle(job)
print(json.dumps([enqueued, acked, refused, errors, calls]))
"""


class Outcome(NamedTuple):
    """The result of one upgrade. Every field after `acked` must be zero or empty."""

    kept: int  # Rows of FILL_SCRIPT that stayed the same.
    acked: int
    changed: int
    lost: int
    twice: int
    refused: int
    errors: list[str]


class WorkerProcess:
    """A worker process that imports alkstore from the directory `package`."""

    def __init__(self, package: Path, url: str, stack: ExitStack) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-c", WORKER_SCRIPT, url],
            env=environment_for(package),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        stack.enter_context(self._process)
        stack.callback(self._process.kill)
        assert self._process.stdout is not None
        assert self._process.stdout.readline() == "started\n"

    def stop(self) -> list[list[Any]]:
        results: list[list[Any]] = json.loads(self._process.communicate()[0])
        return results


def environment_for(package: Path) -> dict[str, str]:
    return {**os.environ, "PYTHONPATH": str(package)}


def untouched_rows(url: str) -> set[str]:
    """Return the rows that no worker touches, using only columns that every release has."""
    columns = ", ".join(JOB_COLUMNS[: JOB_COLUMNS.index("condition")])
    driver_class, views = (Postgres, "alkstore.") if is_postgres(url) else (Sqlite, "alkstore_")
    with closing(driver_class(url)) as connection:
        rows = [
            *connection.run(f"SELECT {columns} FROM {views}jobs WHERE queue <> 'work'"),
            *connection.run(f"SELECT name, queue, next_run_at FROM {views}schedules"),
            *connection.run(f"SELECT name, owner, expires_at FROM {views}locks"),
        ]
    return set(map(repr, rows))  # a payload can be a dict


def upgrade(url: str, release: str, jobs: int, processes: int) -> tuple[Outcome, float]:
    """Run the scenario. Return its outcome and the seconds of the slowest call during install."""
    old_package = unpacked(release)

    def run(*command: str) -> None:
        subprocess.run(
            [sys.executable, *command],
            env=environment_for(old_package),
            check=True,
            capture_output=True,
        )

    run("-m", "alkstore", "install", url)
    use_every_feature(url)
    of_features = untouched_rows(url)
    run("-c", FILL_SCRIPT, url, str(jobs))
    before = untouched_rows(url)
    with ExitStack() as stack:
        old = [WorkerProcess(old_package, url, stack) for _ in range(processes)]
        begin = time.time()
        assert alkstore.install(url)
        end = time.time()
        new, results = [], []
        for process in old:
            new.append(WorkerProcess(ROOT / "python", url, stack))
            results.append(process.stop())
        results += [process.stop() for process in new]
    enqueued, acked, refused, errors, calls = (
        [item for items in lists for item in items] for lists in zip(*results, strict=True)
    )
    with alkstore.open(url) as store:
        left = [job.id for job in store.queue("work").claim_batch("last", len(enqueued))]
    after = untouched_rows(url)
    outcome = Outcome(
        kept=len(before & after - of_features),
        acked=len(acked),
        changed=len(before ^ after),
        lost=len({*enqueued} - {*acked, *left}),
        twice=len(acked) + len(left) - len({*acked, *left}),
        refused=len(refused),
        errors=errors,
    )
    return outcome, max(
        (
            duration_s
            for duration_s, started_at in calls
            if started_at < end and started_at + duration_s > begin
        ),
        default=0.0,
    )


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("engine", choices=["sqlite", "postgres"])
    parser.add_argument("--from", dest="releases", action="append", choices=releases())
    parser.add_argument("--jobs", type=int, default=100_000)
    parser.add_argument("--processes", type=int, default=8)
    options = parser.parse_args()
    passed = True
    for release in options.releases or releases()[-1:]:
        with ExitStack() as stack:
            url = f"{stack.enter_context(tempfile.TemporaryDirectory())}/app.db"
            if options.engine == "postgres":
                url = stack.enter_context(Server(durable=True)).url
            outcome, longest_s = upgrade(url, release, options.jobs, options.processes)
        passed &= not any(outcome[2:])
        print(f"from {release}: the longest call during the upgrade took {longest_s:.2f} s")
        print(f"  {outcome}", flush=True)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
