"""Fairness and progress when many processes compete for one SQLite file's write lock."""

import itertools
import multiprocessing
import time
from contextlib import closing
from multiprocessing.synchronize import Barrier
from pathlib import Path

import pytest

import alkstore
from tests.python.helpers.shared_sqlite import connect, rows
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

FORK = multiprocessing.get_context("fork")
PATIENCE_S = 600  # SQLite does not grant the write lock in arrival order


def enqueue_and_drain(path: Path, journal_mode: str, worker: int, together: Barrier) -> None:
    """Enqueue 150 jobs, and process the jobs of any process until all 600 are done."""
    with alkstore.open(":memory:") as store, closing(connect(path, timeout=PATIENCE_S)) as own:
        assert rows(own, "PRAGMA journal_mode") == [(journal_mode,)]
        own.execute("PRAGMA synchronous = OFF")
        queue = store.queue("q")
        together.wait()
        numbers = iter(range(worker * 150, worker * 150 + 150))
        while rows(own, "SELECT count(*) FROM done") < [(600,)]:
            for number in itertools.islice(numbers, 10):
                queue.enqueue(number, tx=own)
            for handle in queue.claim_batch(f"w{worker}", 10, tx=own):
                own.execute("BEGIN IMMEDIATE")
                own.execute("INSERT INTO done VALUES (?, ?)", (handle.payload, handle.attempt))
                assert handle.ack(tx=own)
                own.execute("COMMIT")


def claim_all(path: Path, worker: int, together: Barrier) -> None:
    with alkstore.open(path, busy_timeout_s=PATIENCE_S, synchronous="normal") as store:
        queue = store.queue("q")
        together.wait()
        while queue.claim_one(f"w{worker}"):
            pass


def test_none_of_eight_claiming_processes_is_starved(
    tmp_path: Path,
) -> None:
    path = tmp_path / "app.db"
    together = FORK.Barrier(8, timeout=PATIENCE_S)
    processes = [
        FORK.Process(target=claim_all, args=(path, n, together), daemon=True) for n in range(8)
    ]
    with alkstore.open(path) as store:
        store.queue("q").enqueue_batch(range(8000))
    for process in processes:
        process.start()
    for process in processes:
        process.join(PATIENCE_S)
    with closing(connect(path)) as reader:
        shares = rows(reader, "SELECT count(*) FROM alkstore_jobs GROUP BY worker_id")
    assert len(shares) == 8
    assert min(shares) >= (200,)


@pytest.mark.parametrize("journal_mode", ["wal", "delete"])
def test_four_processes_finish_despite_a_long_write_and_a_long_read(
    tmp_path: Path, journal_mode: str
) -> None:
    path = tmp_path / "app.db"
    alkstore.install(path)
    with closing(connect(path, timeout=PATIENCE_S)) as writer, closing(connect(path)) as reader:
        rows(writer, f"PRAGMA journal_mode = {journal_mode}")
        writer.execute("CREATE TABLE done (number INTEGER PRIMARY KEY, attempt INTEGER)")
        together = FORK.Barrier(5, timeout=PATIENCE_S)
        processes = [
            FORK.Process(
                target=enqueue_and_drain, args=(path, journal_mode, n, together), daemon=True
            )
            for n in range(4)
        ]
        for process in processes:
            process.start()
        together.wait()
        until(lambda: rows(writer, "SELECT count(*) FROM done") >= [(100,)])
        writer.execute("BEGIN IMMEDIATE")
        [done] = rows(writer, "SELECT count(*) FROM done")
        cursor = reader.execute("SELECT * FROM done")
        cursor.fetchone()
        time.sleep(3)
        assert rows(writer, "SELECT count(*) FROM done") == [done]
        if journal_mode == "delete":
            cursor.close()  # an open read blocks every commit
        writer.execute("COMMIT")
        for process in processes:
            process.join(PATIENCE_S)
        assert [process.exitcode for process in processes] == [0] * 4  # no process raised Busy
        cursor.close()
        assert rows(reader, "SELECT * FROM done") == [(number, 1) for number in range(600)]
        assert rows(reader, "SELECT * FROM alkstore_jobs") == []
        assert rows(reader, "PRAGMA integrity_check") == [("ok",)]
