"""The exercises that each peer runs in the comparison."""

import json
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from statistics import median
from typing import NamedTuple

from bench.comparison import metrics
from bench.comparison.program import PeerError, Program, request_all
from bench.comparison.redis import Redis
from bench.harness.databases import Database, Sqlite
from bench.harness.latency import HANDLERS, distant
from bench.peers import Peer

WORKER_TIMEOUT_S = 20
FILL_TIMEOUT_S = 300

# Both statements need a table whose first column is a generated ID.
DUPLICATE_JOB = """
    WITH RECURSIVE number(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM number WHERE n < {rows})
    INSERT INTO {table} ({columns})
    SELECT {columns} FROM (SELECT * FROM {table} LIMIT 1) AS one, number"""
REPLACE_JOBS = """
    WITH old AS (DELETE FROM {table} RETURNING *)
    INSERT INTO {table} ({columns}) SELECT {columns} FROM old"""

Measurements = Iterator[tuple[metrics.Metric, float]]


class Size(NamedTuple):
    seconds: float  # of one measurement
    jobs: int  # in the normal backlog
    large_backlog: int
    wake_ups: int


class Work(NamedTuple):
    rate: float  # jobs per second
    cpu_us: float  # for each job
    memory_mb: float  # the peak of the first worker


def order(size: int) -> dict[str, object]:
    """Return a typical argument, whose JSON has about `size` bytes."""
    lines: list[object] = []
    while size > 0:
        n, tags = len(lines), ["new", "sale"]
        line = {"id": n, "sku": f"SKU-{n:06}", "price": n + 0.5, "tags": tags, "note": None}
        lines.append(line)
        size -= len(json.dumps(line)) + len(", ")
    return {"type": "order.created", "customer": {"id": 5}, "lines": lines}


def wait_for(workers: list[Program], jobs: float, at_most_s: float) -> tuple[float, int]:
    """Wait until the workers have handled so many jobs. Return the time and the actual number."""
    deadline = time.monotonic() + at_most_s
    while True:
        handled, now = sum(request_all(workers, "handled")), time.monotonic()
        if handled >= jobs or now >= deadline:
            return now, handled
        time.sleep(0.02)


def execute_on_jobs(peer: Peer, database: Database, name: str, sql: str, rows: int = 0) -> None:
    """Run one of the statements above on the peer's table."""
    with database.connect(name) as connection:
        found = connection.execute(database.COLUMNS.format(peer.table)).fetchall()
        columns = ", ".join(f'"{column}"' for (column,) in found)
        connection.execute(sql.format(table=peer.table, columns=columns, rows=rows))


class Contestant:
    """A peer with its template databases, which are filled once and copied for each exercise."""

    def __init__(
        self, peer: Peer, database: Database | Redis, size: Size, exercises: list[Exercise]
    ) -> None:
        size = size._replace(jobs=min(size.jobs, peer.max_jobs or size.jobs))
        self.peer, self._database, self._size = peer, database, size
        self._one_job, self._backlog, self._large, self._queues, self._current = (
            f"{peer.name.replace(' ', '_')}_{name}"
            for name in ("one_job", "backlog", "large", "queues", "current")
        )
        database.create(self._one_job)
        with self._program(self._one_job) as program:
            program.request("install")
            program.request("connect")
            program.request("enqueue_at", [0], [])
        if exercises != [Contestant.dicts]:
            database.create(self._backlog, self._one_job)
            self._add_jobs(self._backlog, size.jobs)
        if peer.large_backlog and Contestant.large_backlog in exercises:
            database.create(self._large, self._one_job)
            self._add_jobs(self._large, size.large_backlog)
        if "queues" in peer.workloads and Contestant.many_queues in exercises:
            database.create(self._queues)
            with self._program(self._queues, "queues") as program:
                program.request("install")
                program.request("connect")
                program.request("fill", size.jobs, timeout_s=FILL_TIMEOUT_S)
            database.vacuum(self._queues)

    def takes_part(self, exercise: Exercise, round_number: int) -> bool:
        if self.peer.django:
            return exercise is Contestant.django_tasks
        if round_number == 0 or exercise in (Contestant.enqueue, Contestant.throughput):
            return True
        return not self.peer.slow and exercise is not Contestant.claimed_jobs

    def new_queue(self) -> str:
        """Return the name of a new database with one job. It replaces the previous one."""
        return self._copy(self._one_job)

    @contextmanager
    def old_snapshot(self, jobs: int) -> Iterator[str]:
        """Yield a database with a snapshot from before the peer's worker finished so many jobs."""
        name = self.new_queue()
        with self._database.connect(name) as holder, self._database.connect(name) as connection:
            if self.peer.package == "alkstore":
                # Claims pass over a finished job's lease only after its end. Most would have ended
                # by now, if the jobs had arrived one by one.
                connection.execute("UPDATE alkstore._job SET visibility_timeout_s = 5")
            self._add_jobs(name, jobs - 1)
            holder.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
            holder.execute("SELECT 1")
            deadline = time.monotonic() + FILL_TIMEOUT_S
            with self._program(name) as worker:
                worker.request("work")
                wait_for([worker], jobs, FILL_TIMEOUT_S)
                while connection.execute(f"SELECT 1 FROM {self.peer.table} LIMIT 1").fetchone():
                    if time.monotonic() > deadline:
                        raise PeerError(f"{jobs} jobs did not finish within {FILL_TIMEOUT_S} s")
                    time.sleep(0.05)
            self._database.vacuum(name)
            yield name

    def _program(self, name: str, workload: str = "plain") -> Program:
        return Program(self.peer, self._database.url(name), workload)

    def _copy(self, template: str) -> str:
        self._database.create(self._current, template)
        return self._current

    def _add_jobs(self, name: str, jobs: int) -> None:
        if self.peer.table:
            execute_on_jobs(self.peer, self._database, name, DUPLICATE_JOB, jobs)
        else:
            with self._program(name) as program:
                program.request("connect")
                program.request("fill", jobs, timeout_s=FILL_TIMEOUT_S)
        self._database.vacuum(name)

    def _work(self, name: str, workload: str = "plain", processes: int = 1, skip: int = 0) -> Work:
        """Measure workers after they have run `skip` jobs."""
        jobs, seconds = self._size.jobs, self._size.seconds
        with ExitStack() as stack:
            url = self._database.url(name)
            if workload == "waiting":
                url = stack.enter_context(distant(url))
            programs = (Program(self.peer, url, workload) for _ in range(processes))
            workers = [stack.enter_context(program) for program in programs]

            def cpu_s() -> float:
                return sum(worker.cpu_s() for worker in workers) + self._database.cpu_s()

            request_all(workers, "ping")  # so that the workers start together
            launch = time.monotonic(), 0, cpu_s()
            request_all(workers, "work")
            wait_for(workers, 1, WORKER_TIMEOUT_S)
            for worker in workers:  # only briefly: on SQLite, one worker can lock the other out
                wait_for([worker], 1, seconds / 4)
            wait_for(workers, skip, 10)
            wait_for(workers, skip + jobs * 0.1, seconds / 3)
            cpu_before_s = cpu_s()
            started_at, first = wait_for(workers, 0, 0)
            if first >= skip + jobs * 0.9:  # a small backlog can be gone after the warm-up
                started_at, first, cpu_before_s = launch
            ended_at, last = wait_for(workers, skip + jobs * 0.9, seconds)
            if last == first:
                ended_at, last = wait_for(workers, first + 1, WORKER_TIMEOUT_S)
            used_s, memory_mb = cpu_s() - cpu_before_s, workers[0].peak_memory_mb()
        if last == first:
            raise PeerError(f"no job ran in {ended_at - started_at:.1f} s, after {first} jobs")
        done = last - first
        return Work(done / (ended_at - started_at), 1e6 * used_s / done, memory_mb)

    # -- exercises --------------------------------------------------------------------------------

    def enqueue(self) -> Measurements:
        with self._program(self._copy(self._one_job)) as producer:
            has_batches = producer.request("connect")
            yield metrics.SINGLE, producer.request("enqueue_singly", self._size.seconds)
            if has_batches:
                yield metrics.BATCH, producer.request("enqueue_batches", self._size.seconds / 2)

    def dicts(self) -> Measurements:
        seconds = self._size.seconds / 2
        with self._program(self._copy(self._one_job), "dicts") as producer:
            producer.request("connect")
            yield metrics.SMALL_DICT, producer.request("enqueue_singly", seconds, order(1000))
            yield metrics.LARGE_DICT, producer.request("enqueue_singly", seconds, order(50_000))
        self.new_queue()  # so that writing these jobs to disk does not slow the next peer down

    def throughput(self) -> Measurements:
        work = self._work(self._copy(self._backlog))
        yield metrics.THROUGHPUT, work.rate
        yield metrics.CPU, work.cpu_us
        yield metrics.MEMORY, work.memory_mb

    def short_tasks(self, workload: str = "short") -> Measurements:
        if "waiting" in self.peer.workloads:
            work = self._work(self._copy(self._backlog), workload)
            yield metrics.SHORT_RATE, work.rate
            yield metrics.SHORT_CPU, work.cpu_us

    def distant_enqueue(self) -> Measurements:
        if isinstance(self._database, Sqlite):
            return
        direct = self._database.url(self._copy(self._one_job))
        with distant(direct) as url, Program(self.peer, url) as producer:
            producer.request("connect")
            yield metrics.DISTANT_ENQUEUE, producer.request("enqueue_singly", self._size.seconds)

    def distant_worker(self) -> Measurements:
        """The first jobs are skipped, because a worker may still be opening connections."""
        if "waiting" in self.peer.workloads and not isinstance(self._database, Sqlite):
            work = self._work(self._copy(self._backlog), "waiting", skip=4 * HANDLERS)
            yield metrics.DISTANT_WORKER, work.rate

    def claimed_jobs(self) -> Measurements:
        """Repeat the throughput run without timing it, because sampling slows the worker down."""
        if not self.peer.claimed:
            return
        name, peak = self._copy(self._backlog), 0
        with self._program(name) as worker, self._database.connect(name) as connection:
            worker.request("work")
            wait_for([worker], 1, WORKER_TIMEOUT_S)
            deadline = time.monotonic() + self._size.seconds
            while time.monotonic() < deadline:
                [(count,)] = connection.execute(f"SELECT count(*) FROM {self.peer.claimed}")
                peak = max(peak, count)
        yield metrics.CLAIMED, peak

    def two_workers(self) -> Measurements:
        yield metrics.TWO_WORKERS, self._work(self._copy(self._backlog), processes=2).rate

    def many_queues(self) -> Measurements:
        if "queues" in self.peer.workloads:
            yield metrics.QUEUES, self._work(self._copy(self._queues), "queues").rate

    def retries(self) -> Measurements:
        if "retries" in self.peer.workloads:
            yield metrics.RETRIES, self._work(self._copy(self._backlog), "retries").rate

    def large_backlog(self) -> Measurements:
        if self.peer.large_backlog:
            yield metrics.BACKLOG, self._work(self._large).rate

    def held_snapshot(self) -> Measurements:
        """Another session holds a snapshot from before a whole backlog of jobs was finished."""
        if isinstance(self._database, Sqlite | Redis):
            return  # they keep no old row versions
        name = self._copy(self._backlog)
        with self._database.connect(name) as holder:
            holder.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
            holder.execute("SELECT 1")
            if self.peer.table:
                execute_on_jobs(self.peer, self._database, name, REPLACE_JOBS)
                self._database.vacuum(name)
                yield metrics.SNAPSHOT, self._work(name).rate
            else:  # the peer's own worker has to create the dead rows, for up to ten seconds
                self._add_jobs(name, self._size.jobs)
                yield metrics.SNAPSHOT, self._work(name, skip=self._size.jobs).rate

    def wake_up(self) -> Measurements:
        """Measure from the start of the enqueue call to the start of the handler."""
        name, samples = self._copy(self._one_job), self._size.wake_ups
        with self._program(name) as worker, self._program(name) as producer:
            worker.request("work")
            producer.request("connect")
            wait_for([worker], 1, WORKER_TIMEOUT_S)
            producer.request("enqueue_slowly", 1 + samples, 0.15)
            if wait_for([worker], 2 + samples, WORKER_TIMEOUT_S)[1] < 2 + samples:
                raise PeerError(f"a job did not run within {WORKER_TIMEOUT_S} s")
            yield metrics.WAKE_UP, 1000 * median(worker.request("latencies")[-samples:])

    def durable_wake_up(self) -> Measurements:
        """Compare with a Redis that flushes every write, as PostgreSQL flushes every commit."""
        with ExitStack() as stack:
            if isinstance(self._database, Redis):
                stack.enter_context(self._database.flushing_every_write())
            elif (self.peer.package, self.peer.engine) != ("alkstore", "PostgreSQL"):
                return
            [(_, latency_ms)] = self.wake_up()
        yield metrics.DURABLE_WAKE_UP, latency_ms

    def django_tasks(self) -> Measurements:
        """The first tasks are skipped, because they run beside the worker's startup."""
        if self.peer.django:
            yield metrics.DJANGO_ENQUEUE, dict(self.enqueue())[metrics.SINGLE]
            work = self._work(self._copy(self._backlog), skip=self._size.jobs // 100)
            yield metrics.DJANGO_THROUGHPUT, work.rate
            yield metrics.DJANGO_CPU, work.cpu_us


Exercise = Callable[[Contestant], Measurements]
EXERCISES: list[Exercise] = [
    Contestant.enqueue,
    Contestant.throughput,
    Contestant.short_tasks,
    Contestant.claimed_jobs,
    Contestant.two_workers,
    Contestant.many_queues,
    Contestant.retries,
    Contestant.held_snapshot,
    Contestant.large_backlog,
    Contestant.wake_up,
    Contestant.durable_wake_up,
    Contestant.distant_enqueue,
    Contestant.distant_worker,
    Contestant.django_tasks,
    Contestant.dicts,
]
