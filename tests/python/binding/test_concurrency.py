"""With many processes and threads, each job goes to exactly one worker and none is left over."""

import multiprocessing
import threading
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import contextmanager
from multiprocessing.synchronize import Barrier, Event
from typing import Any

import pytest

import alkstore
from alkstore import Store

pytestmark = pytest.mark.slow

PROCESSES = multiprocessing.get_context("forkserver")
PROCESSES.set_forkserver_preload([__name__])  # children start with the imports loaded
PATIENCE_S = 600  # on a busy machine, process starts and SQLite's write lock are slow


class Meeting:
    """Synchronization objects shared by the processes of a crowd() pool."""

    start: Barrier
    no_more: Event  # nothing more will be enqueued


def _join(start: Barrier, no_more: Event) -> None:
    Meeting.start, Meeting.no_more = start, no_more


@contextmanager
def crowd(size: int) -> Iterator[tuple[ProcessPoolExecutor, Event]]:
    """A process pool whose tasks start together by waiting at the Meeting.start barrier."""
    no_more = PROCESSES.Event()
    meeting = (PROCESSES.Barrier(size, timeout=PATIENCE_S), no_more)
    with ProcessPoolExecutor(size, PROCESSES, initializer=_join, initargs=meeting) as pool:
        yield pool, no_more


def results(futures: list[Future[list[Any]]]) -> Counter[Any]:
    return Counter(item for future in futures for item in future.result())


# -- tasks for the child processes -----------------------------------------------------------------


def drain(target: str, worker_id: str, n: int) -> list[tuple[int, int]]:
    """Claim and ack in batches of n until no jobs remain. Return each job's (payload, attempt)."""
    done = []
    with alkstore.open(target, busy_timeout_s=PATIENCE_S) as store:
        queue = store.queue("q")
        Meeting.start.wait()
        while True:
            last_look = Meeting.no_more.is_set()
            handles = queue.claim_batch(worker_id, n)
            assert len(handles) <= n
            assert queue.ack_batch(handles) == len(handles)
            done += [(handle.payload, handle.attempt) for handle in handles]
            if not handles:
                if last_look:
                    return done
                Meeting.no_more.wait(0.01)


def fill(target: str, numbers: range) -> None:
    with alkstore.open(target, busy_timeout_s=PATIENCE_S) as store:
        queue = store.queue("q")
        Meeting.start.wait()
        for number in numbers:
            queue.enqueue(number)


def install(target: str) -> list[int]:
    Meeting.start.wait()
    alkstore.install(target)
    with alkstore.open(target, busy_timeout_s=PATIENCE_S) as store:
        return [store.queue("q").enqueue(1)]


# -- tests ----------------------------------------------------------------------------------------


def test_workers_drain_while_others_enqueue(target: str) -> None:
    with alkstore.open(target) as store:
        store.queue("q").enqueue_batch(range(1000))
    with crowd(6) as (pool, no_more):
        workers = [pool.submit(drain, target, f"worker {n}", 7) for n in range(4)]
        fillers = [pool.submit(fill, target, range(first, first + 500)) for first in (1000, 1500)]
        for filler in fillers:
            filler.result()
        no_more.set()
    assert results(workers) == Counter((number, 1) for number in range(2000))
    with alkstore.open(target) as store:
        assert store.queue("q").next_due() is None


@pytest.mark.parametrize("engine", ["sqlite", "postgres"])
def test_many_processes_can_install_and_open_concurrently(
    engine: str, request: pytest.FixtureRequest
) -> None:
    empty = "sqlite_path" if engine == "sqlite" else "empty_pg_url"
    target = str(request.getfixturevalue(empty))
    with crowd(8) as (pool, _):
        ids = [pool.submit(install, target) for _ in range(8)]
    assert results(ids) == Counter(range(1, 9))


def test_threads_share_a_store(store: Store) -> None:
    queue = store.queue("q")
    done: list[int] = []
    start = threading.Barrier(8, timeout=60)

    def work(number: int) -> None:
        start.wait()
        for step in range(10):
            queue.enqueue(10 * number + step)
        while handle := queue.claim_one(f"thread {number}"):
            assert handle.ack()
            done.append(handle.payload)

    with ThreadPoolExecutor(8) as pool:
        for task in [pool.submit(work, number) for number in range(8)]:
            task.result()
    assert sorted(done) == list(range(80))
