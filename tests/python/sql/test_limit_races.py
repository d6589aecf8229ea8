"""Limits hold when many sessions claim at once, and when a worker is killed."""

import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from itertools import cycle
from threading import Barrier

import psycopg
import pytest

import alkstore
from tests.model.drivers import Postgres, Row, Sqlite
from tests.python.helpers.clock import Clock
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

CLAIMERS = 8
ROUNDS = 12
SESSIONS = pytest.mark.parametrize(
    ("engine", "isolation"),
    [("sqlite", None), ("postgres", "read committed"), ("postgres", "repeatable read")],
)

# Claims two jobs, and one more in a transaction that it never commits.
DOOMED_WORKER = """
import sys, alkstore
with alkstore.open(sys.argv[1]) as store:
    queue = store.queue("q")
    committed = queue.claim_batch("doomed", 2)
    with store.transaction() as tx:
        print(len(committed), len(queue.claim_batch("doomed", 2, tx=tx)), flush=True)
        sys.stdin.read()
"""


@pytest.fixture
def database(engine: str, request: pytest.FixtureRequest) -> str:
    """Like `target`, but never a router, because these tests control their own transactions."""
    database = str(request.getfixturevalue("sqlite_path" if engine == "sqlite" else "pg_url"))
    if engine == "sqlite":
        alkstore.open(database).close()
    return database


def connect(database: str) -> Postgres | Sqlite:
    if database.startswith("postgresql:"):
        return Postgres(database)
    return Sqlite(database, timeout=60, check_same_thread=False)


@pytest.fixture
def driver(database: str) -> Iterator[Postgres | Sqlite]:
    with closing(connect(database)) as driver:
        yield driver


def fill(driver: Postgres | Sqlite, queue: str = "q") -> None:
    driver.enqueue_batch(queue, ["0"] * 100, {"visibility_timeout_s": 10, "max_attempts": 100})


@contextmanager
def claimers(
    database: str, isolation: str | None, queues: Sequence[str] = ("q",)
) -> Iterator[Callable[[], list[Row]]]:
    """Yield a function that makes eight sessions claim at once, and returns all their jobs."""
    together = Barrier(CLAIMERS, timeout=60)

    def claim(session: Postgres | Sqlite, queue: str) -> list[Row]:
        together.wait()
        try:
            return session.claim(queue, "w", 2)
        except psycopg.errors.SerializationFailure:
            assert isolation == "repeatable read"
            return []

    def claim_all() -> list[Row]:
        jobs = [job for claimed in pool.map(claim, sessions, cycle(queues)) for job in claimed]
        # On a busy machine, claims may have timed out and left some of the allowance unused.
        return jobs + sessions[0].claim("q", "w", 100)

    with ExitStack() as stack:
        sessions = [stack.enter_context(closing(connect(database))) for _ in range(CLAIMERS)]
        pool = stack.enter_context(ThreadPoolExecutor(CLAIMERS))
        for session in sessions if isolation else ():
            session.run(f"SET default_transaction_isolation = '{isolation}'")
        yield claim_all


@SESSIONS
def test_eight_claimers_fill_exactly_the_free_slots(
    database: str, driver: Postgres | Sqlite, isolation: str | None
) -> None:
    """[limit-concurrency]"""
    clock = Clock(database)
    fill(driver)
    driver.set_limit("q", 3, None, None)
    endings = [("ack",), ("release",), ("release", 5), ("retry", None, 0), ("fail", None), None]
    with claimers(database, isolation) as claim_all:
        for ending in endings * (ROUNDS // len(endings)):
            jobs = claim_all()
            assert len(jobs) == 3
            if ending is None:
                clock.advance(11)  # The claims lapse.
                continue
            for job_id, _, _, attempt, *_ in jobs:
                assert driver.settle(ending[0], "q", job_id, attempt, *ending[1:])


@SESSIONS
def test_eight_claimers_get_exactly_the_rate(
    database: str, driver: Postgres | Sqlite, isolation: str | None
) -> None:
    """[limit-rate]"""
    clock = Clock(database)
    fill(driver)
    driver.set_limit("q", None, 7, 3)
    counts = []
    with claimers(database, isolation) as claim_all:
        for _ in range(ROUNDS):
            counts.append(len(claim_all()))
            clock.advance(1)
    assert counts == [3, 2, 2] * (ROUNDS // 3)


@SESSIONS
def test_claimers_of_different_tenants_get_exactly_the_shared_allowance(
    database: str, driver: Postgres | Sqlite, isolation: str | None
) -> None:
    """[shared-limit]"""
    clock = Clock(database)
    queues = ["q", *(f"q/tenant={number}" for number in range(5))]
    for queue in queues:
        fill(driver, queue)
    driver.set_limit("q/tenant=", 1, None, None)
    call = "SELECT alkstore.{}" if isolation else "INSERT INTO alkstore_{} VALUES"
    driver.run(call.format("set_shared_limit") + "('q', 5, 3, 1)")
    counts = []
    with claimers(database, isolation, queues) as claim_all:
        for seconds in (1, 1, 10) * (ROUNDS // 3):  # After the third round, all claims lapse.
            counts.append(len(claim_all()))
            clock.advance(seconds)
    assert counts == [3, 2, 0] * (ROUNDS // 3)


def test_the_slots_of_a_killed_worker_are_freed(database: str, driver: Postgres | Sqlite) -> None:
    """[limit-concurrency]"""
    clock = Clock(database)
    fill(driver)
    driver.set_limit("q", 3, None, None)
    with subprocess.Popen(
        [sys.executable, "-c", DOOMED_WORKER, database],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as worker:
        assert worker.stdout is not None
        try:
            assert worker.stdout.readline() == "2 1\n"
        finally:
            worker.kill()

    def claim() -> list[tuple[int, int]]:
        return [(job[0], job[3]) for job in driver.claim("q", "w", 100)]

    # The uncommitted claim's slot is free at once, and the others when their leases expire.
    assert until(claim) == [(3, 1)]
    assert driver.settle("heartbeat", "q", 3, 1, 60)
    clock.advance(10)
    assert claim() == []
    clock.advance(1)
    assert claim() == [(1, 2), (2, 2)]
