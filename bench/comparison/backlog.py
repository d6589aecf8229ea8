"""A peer's worker on PostgreSQL, with an empty queue or a backlog."""

from collections.abc import Iterator
from contextlib import contextmanager

from bench.comparison.contestant import WORKER_TIMEOUT_S, duplicate_job, wait_for
from bench.comparison.program import PeerError, Program
from bench.harness.databases import Postgres
from bench.peers import Peer

CURRENT = "current"  # the database of the worker that is being measured


class Backlog:
    """Two template databases, which are installed for a workload and copied for each worker."""

    def __init__(self, peer: Peer, database: Postgres, jobs: int, workload: str = "plain") -> None:
        self._peer, self._database, self._jobs = peer, database, jobs
        self._empty, self._full = f"{peer.name} empty", f"{peer.name} full"
        database.create(CURRENT)
        with Program(peer, database.url(CURRENT), workload) as program:
            program.request("install")
        database.create(self._empty, CURRENT)
        with Program(peer, database.url(CURRENT), workload) as program:
            program.request("connect")
            program.request("enqueue_at", [0], [])
        duplicate_job(peer, database, CURRENT, jobs - 1)
        database.vacuum(CURRENT)
        database.create(self._full, CURRENT)

    @contextmanager
    def worker(self, workload: str, *, has_jobs: bool) -> Iterator[Program]:
        self._database.create(CURRENT, self._full if has_jobs else self._empty)
        with Program(self._peer, self._database.url(CURRENT), workload) as worker:
            worker.request("work")
            yield worker

    def rate(self, workload: str, seconds: float) -> float:
        """Return the jobs per second of a worker that has warmed up for at most a second."""
        with self.worker(workload, has_jobs=True) as worker:
            wait_for(worker, 1, WORKER_TIMEOUT_S)
            started_at, first = self._sample(worker, self._jobs * 0.1, 1)
            ended_at, last = self._sample(worker, self._jobs * 0.9, seconds)
        if last == first:
            raise PeerError(f"{self._peer} ran no job after its first {first}")
        return (last - first) / (ended_at - started_at)

    def _sample(self, worker: Program, jobs: float, at_most_s: float) -> tuple[float, int]:
        """Like `wait_for`, but ends when a job starts, because some workers pause between jobs."""
        now, handled = wait_for(worker, jobs, at_most_s)
        return (
            (now, handled) if handled >= jobs else wait_for(worker, handled + 1, WORKER_TIMEOUT_S)
        )
