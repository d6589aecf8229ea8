"""A tuned peer on either engine: its worker in a backlog, and its single enqueues."""

import time
from typing import NamedTuple

from bench.comparison.program import PeerError, Program
from bench.harness.databases import Database
from bench.peers import Peer

WORKER_TIMEOUT_S = 20
FILL_TIMEOUT_S = 300

DUPLICATE_JOB = """
    WITH RECURSIVE number(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM number WHERE n < {jobs})
    INSERT INTO {table} ({columns})
    SELECT {columns} FROM (SELECT * FROM {table} LIMIT 1) AS one, number"""


class Size(NamedTuple):
    seconds: float  # of one measurement
    jobs: int  # in the backlog


def wait_for(worker: Program, jobs: float, at_most_s: float) -> tuple[float, int]:
    """Wait until the worker has handled so many jobs. Return the time and the actual number."""
    deadline = time.monotonic() + at_most_s
    while True:
        handled, now = worker.request("handled"), time.monotonic()
        if handled >= jobs or now >= deadline:
            return now, handled
        time.sleep(0.02)


def duplicate_job(peer: Peer, database: Database, name: str, jobs: int) -> None:
    """Add so many copies of a job to the peer's table."""
    with database.connect(name) as connection:
        found = connection.execute(database.COLUMNS.format(peer.table)).fetchall()
        columns = ", ".join(f'"{column}"' for (column,) in found)
        connection.execute(DUPLICATE_JOB.format(table=peer.table, columns=columns, jobs=jobs))


class Contestant:
    """A peer with its template databases, which are filled once and copied for each measurement."""

    def __init__(self, peer: Peer, database: Database, size: Size) -> None:
        self.peer, self._database, self._size = peer, database, size
        self._one_job, self._backlog, self._current = (
            f"{peer.name.replace(' ', '_')}_{name}" for name in ("one_job", "backlog", "current")
        )
        database.create(self._one_job)
        with Program(peer, database.url(self._one_job)) as program:
            program.request("install")
            program.request("connect")
            program.request("enqueue_at", [0], [])
        database.create(self._backlog, self._one_job)
        if peer.table:
            duplicate_job(peer, database, self._backlog, size.jobs)
        else:
            with Program(peer, database.url(self._backlog)) as program:
                program.request("fill", size.jobs, timeout_s=FILL_TIMEOUT_S)
        database.vacuum(self._backlog)

    def enqueue_rate(self) -> float:
        """Return the single enqueues per second of one client."""
        with self._on_copy(self._one_job) as producer:
            producer.request("connect")
            return float(producer.request("enqueue_singly", self._size.seconds))

    def throughput(self) -> float:
        """Return the jobs per second of a worker in the backlog, after a warm-up."""
        seconds, jobs = self._size
        with self._on_copy(self._backlog) as worker:
            worker.request("ping")
            launch = time.monotonic(), 0
            worker.request("work")
            wait_for(worker, 1, WORKER_TIMEOUT_S)
            started_at, first = wait_for(worker, jobs * 0.1, seconds / 3)
            if first >= jobs * 0.9:  # a small backlog can be gone after the warm-up
                started_at, first = launch
            ended_at, last = wait_for(worker, jobs * 0.9, seconds)
            if last == first:
                ended_at, last = wait_for(worker, first + 1, WORKER_TIMEOUT_S)
        if last == first:
            raise PeerError(f"no job ran in {ended_at - started_at:.1f} s, after {first} jobs")
        return (last - first) / (ended_at - started_at)

    def _on_copy(self, template: str) -> Program:
        self._database.create(self._current, template)
        return Program(self.peer, self._database.url(self._current))
