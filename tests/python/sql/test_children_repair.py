"""Batches after the installer has replaced a lost table, and after a SQLite dump."""

import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

import alkstore
from tests.python.sql.lost_tables import lose

pytestmark = pytest.mark.slow


def create_batch(target: str, always: bool = True) -> None:
    """Job 1 waits for job 2, and job 3 has been cancelled."""
    alkstore.install(target)
    with alkstore.open(target) as store:
        queue = store.queue("q")
        queue.enqueue_batch([1, 2, 3])
        assert queue.add_children(1, "q", [2, 3], always=always)
        assert queue.cancel(3)
        assert queue.get_progress(1) == (1, 0, 1)


def assert_the_batch_runs(target: str) -> None:
    with alkstore.open(target) as store:
        queue = store.queue("q")
        assert [job.id for job in queue.claim_batch("w", 9) if job.ack()] == [2]
        (parent,) = queue.claim_batch("w", 9)
        assert parent.children() == [(3, "q", "cancelled")]
        assert parent.ack()
        assert queue.get_children(1) == []


def test_a_parent_runs_if_its_children_are_lost(engine: str, target: str) -> None:
    create_batch(target)
    with alkstore.open(target) as store:  # On PostgreSQL, this claim parks the parent again.
        assert [job.id for job in store.queue("q").claim_batch("w", 9) if job.release()] == [2]
    lose(engine, target, "_child", "__alkstore_child")
    with alkstore.open(target) as store:
        assert [job.id for job in store.queue("q").claim_batch("w", 9) if job.ack()] == [1, 2]


def test_no_children_remain_if_the_jobs_are_lost(engine: str, target: str) -> None:
    create_batch(target)
    lose(engine, target, "_job", "__alkstore_job_2")
    with alkstore.open(target) as store:
        assert store.queue("q").get_children(1) == []


def test_a_sqlite_batch_survives_the_loss_of_the_keys(tmp_path: Path) -> None:
    target = str(tmp_path / "app.db")
    create_batch(target)
    lose("sqlite", target, "", "__alkstore_key")
    assert_the_batch_runs(target)


def test_a_sqlite_batch_survives_a_dump(tmp_path: Path) -> None:
    source, copy = str(tmp_path / "app.db"), str(tmp_path / "copy.db")
    create_batch(source)
    dump = subprocess.check_output(["sqlite3", source, ".dump"])
    subprocess.run(["sqlite3", "-bail", copy], input=dump, check=True)
    assert_the_batch_runs(copy)


@pytest.mark.parametrize("table", ["_batch", "_ended_batch"])
def test_a_batch_survives_the_loss_of_the_counts(engine: str, target: str, table: str) -> None:
    create_batch(target)
    lose(engine, target, table, f"__alkstore{table}")
    assert_the_batch_runs(target)


def test_a_repair_does_not_let_the_sqlite_parent_of_a_failed_child_run(tmp_path: Path) -> None:
    target = str(tmp_path / "app.db")
    create_batch(target, always=False)
    lose("sqlite", target, "", "__alkstore_batch")
    with alkstore.open(target) as store:
        assert [job.id for job in store.queue("q").claim_batch("w", 9) if job.ack()] == [2]
    lose("sqlite", target, "", "__alkstore_key")
    with alkstore.open(target) as store:
        assert store.queue("q").claim_one("w") is None
        assert store.queue("q").get_job(1).last_error == "job 3 is cancelled"


def test_a_cancelled_sqlite_parent_stays_blocked_after_data_loss(tmp_path: Path) -> None:
    target = str(tmp_path / "app.db")
    create_batch(target)
    with closing(sqlite3.connect(target)) as database, database:
        database.execute("INSERT INTO alkstore_cancel_batch VALUES ('q', 1, 1)")
    lose("sqlite", target, "", "__alkstore_key")
    with alkstore.open(target) as store:
        assert store.queue("q").claim_one("w") is None


def test_a_dead_sqlite_child_can_rejoin_after_the_loss_of_the_keys(tmp_path: Path) -> None:
    target = str(tmp_path / "app.db")
    create_batch(target)
    with alkstore.open(target) as store:
        assert store.queue("q").claim_one("w").fail("no")
    lose("sqlite", target, "", "__alkstore_key")
    with alkstore.open(target) as store:
        assert store.queue("q").revive([2])
    assert_the_batch_runs(target)
