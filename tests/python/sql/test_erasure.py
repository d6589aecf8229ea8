"""[erase-tenant] Nothing of a tenant remains in any table, whatever other sessions do meanwhile."""

import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import psycopg
import pytest

from tests.python.helpers.erasure import dump, populate, search, step
from tests.python.helpers.tiers import on_postgres
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running

pytestmark = pytest.mark.slow

ACME = "q/tenant=acme"
# These hold only a position, or are empty between calls.
NOT_POPULATED = ("_sweep_mark", "_deletion_scan", "_turn", "alkstore_enqueue")
# These hold only the names of base queues.
BASE_ONLY = ("_task_activity", "_backlog_sample")


@pytest.mark.parametrize(("tenant", "n"), [("acme", 1000), ('acme%_*"\\\n\x1fé/tenant=x', 1)])
def test_no_table_keeps_the_name_or_a_payload(store, target, tenant, n):
    for other in (f"{tenant}2", f"b/tenant={tenant}"):
        populate(store, other, f"kept {len(other)}")
    outbox = store.outbox(f"o/tenant={tenant}")
    outbox.enqueue("kept")
    outbox.pause()
    named, kept = search(target, "acme"), search(target, "kept")
    populate(store, tenant, "secret")
    # A new table with a queue's name fails here until `populate` fills it.
    filled = {table for table, _ in {*search(target, "acme")} - {*named}}
    assert filled >= {
        table
        for table, columns, _ in dump(target)
        if {"queue", "tenant"} & {*columns} and not table.endswith(NOT_POPULATED + BASE_ONLY)
    }
    while not (result := step(store, tenant, n))[1]:
        assert result[0] == n
    assert search(target, "secret") == []
    for text, before in (("acme", named), ("kept", kept)):
        assert search(target, text) == [row for row in before if row[0] != "__alkstore_fired"]


def test_the_positions_of_unfinished_calls_are_erased(store, target, clock):
    store.queue("q").set_history(60)
    queue = store.queue(ACME)
    queue.enqueue_batch(range(2001))
    while jobs := queue.claim_batch("w", 1000):
        queue.ack_batch(jobs)
    purge = store._calls.erase("purge_history", 1, queue="q", older_than_s=9)
    assert store._engine.execute(purge) == (0, False)
    clock.advance(61)
    store._engine.execute(store._calls.sweep_expired("q", 1))
    assert step(store, "acme", 1) == (1, False)
    assert store.erase_tenant("acme") == 1999
    assert search(target, "acme") == []


@pytest.mark.parametrize("engine", ["sqlite"])
def test_the_file_is_clean_after_the_commands_of_the_guide(store, target):
    populate(store, "globex", "top-secret")
    store.erase_tenant("globex")
    with closing(sqlite3.connect(target)) as connection:
        connection.executescript("VACUUM; PRAGMA wal_checkpoint(TRUNCATE)")
    for file in Path(target).parent.iterdir():
        assert b"top-secret" not in file.read_bytes()
        assert b"globex" not in file.read_bytes()


@on_postgres
def test_a_step_neither_waits_nor_is_done_while_rows_are_locked(store, target):
    populate(store, "acme", "secret")
    tables = ["_schedule", "_attempt", "_dead_job", "_job", "_keyed_job", "_batch", "_ended_batch"]
    tables += [
        "_child",
        "_idempotency_key",
        "_receipt",
        "_activity",
        "_queue_setting",
        "_paused_queue",
    ]
    with psycopg.connect(target) as other:
        for table in reversed(tables):
            other.execute(f"SAVEPOINT {table}; SELECT 1 FROM alkstore.{table} FOR UPDATE")
        for table in tables:
            assert not step(store, "acme")[1], table
            other.execute(f"ROLLBACK TO {table}")
    assert step(store, "acme")[1]
    assert search(target, "acme") == search(target, "secret") == []


@on_postgres
def test_a_step_skips_a_locked_status_record(store, target):
    queue = store.queue(ACME)
    store.queue("q").set_history(60)
    queue.cancel(queue.enqueue(0))
    with psycopg.connect(target) as other:
        other.execute("SELECT 1 FROM alkstore._status FOR UPDATE")
        assert step(store, "acme") == (0, False)
    assert step(store, "acme") == (1, True)


@on_postgres
@pytest.mark.parametrize("commits", [True, False])
def test_an_open_transaction_leaves_nothing(store, target, commits):
    store.queue("q").set_history(60)
    store.queue("q").set_dead_notice("alerts")
    queue = store.queue(ACME)
    with psycopg.connect(target) as other:
        for call in (
            *(f"{name}('{ACME}', {{job}}, 1)" for name in ("ack", "fail", "retry", "heartbeat")),
            *(f"set_{name}('{ACME}', {{job}}, 1, '7')" for name in ("progress", "result")),
            f"cancel('{ACME}', {{job}})",
            f"revive('{ACME}', {{dead}})",
            f"claim('{ACME}', 'w')",
            f"set_limit('{ACME}', 5)",
            "purge_history('q', 0)",
            "erase_tenant('acme', 1)",
        ):
            queue.set_limit(concurrency=9)
            dead, job, _ = queue.enqueue_batch(["secret"] * 3)
            queue.claim_batch("w", 2)[0].fail("secret")
            other.execute(f"SELECT alkstore.{call.format(job=job, dead=dead)}")
            assert not step(store, "acme")[1], call
            other.commit() if commits else other.rollback()
            assert step(store, "acme")[1], call
            assert search(target, "acme") == [], call


@on_postgres
@pytest.mark.parametrize("has_inherited", [True, False])
def test_a_claim_during_the_last_step_inherits_no_limit(store, target, has_inherited):
    store.queue("q/tenant=").set_limit(concurrency=9)
    store.queue(ACME).enqueue_batch(range(2))
    if has_inherited:
        store.queue(ACME).claim_batch("w", 1)
    waiters = "SELECT 1 FROM pg_locks WHERE pg_backend_pid() = ANY (pg_blocking_pids(pid))"
    with ThreadPoolExecutor() as pool, psycopg.connect(target) as eraser:
        eraser.execute("ALTER FUNCTION alkstore._wait_for_turn SET lock_timeout = '60s'")
        eraser.commit()
        assert eraser.execute("SELECT * FROM alkstore.erase_tenant('acme')").fetchone() == (2, True)
        claim = pool.submit(store.queue(ACME).claim_batch, "w", 1)
        until(lambda: claim.done() or eraser.execute(waiters).fetchone())
    assert claim.result() == []
    assert search(target, "acme") == []


@on_postgres
def test_the_children_of_a_locked_parent_stay(store, target):
    queue = store.queue(ACME)
    _, parent, child = queue.enqueue_batch(range(3))
    queue.add_children(parent, ACME, [child])
    with psycopg.connect(target) as other:
        other.execute(f"SELECT alkstore.add_children('{ACME}', {parent}, 'q', '{{}}')")
        assert step(store, "acme") == (1, False)
    assert step(store, "acme") == (2, True)


@on_postgres
def test_a_purge_skips_locked_records_and_is_not_done(store, target):
    queue = store.queue("q")
    queue.set_history(60)
    queue.enqueue_batch(range(3))
    queue.ack_batch(queue.claim_batch("w", 3))
    purge = store._calls.erase("purge_history", 9, queue="q", older_than_s=0)
    with psycopg.connect(target) as other:
        other.execute("SELECT 1 FROM alkstore._attempt WHERE job_id = 1 FOR UPDATE")
        assert store._engine.execute(purge) == (2, False)
    assert store._engine.execute(purge) == (1, True)


def test_a_busy_worker_leaves_nothing_and_finishes_the_parents_of_others(store, target, caplog):
    started, finished = [], []

    def work(job):
        started.append(job.id)
        if job.id % 3 == 0:
            job.fail("secret")

    for name in ("q", "alerts"):
        store.queue(name).set_history(600)
    store.queue("q").set_dead_notice("alerts")
    store.queue("q").set_shared_limit(concurrency=6)
    store.queue("q/tenant=").set_limit(concurrency=8)
    for i in range(30):
        parents = store.queue("p" if i % 2 else ACME)
        parent = parents.enqueue(0)
        children = store.queue(ACME).enqueue_batch(["secret"] * 10, serial_key=f"key {i % 7}")
        parents.add_children(parent, ACME, children, always=True)
    handlers = {"q": work, "p": finished.append, "alerts": lambda job: None}
    with running(store, handlers, concurrency=8, tenants=True):
        until(lambda: len(started) > 10)
        while not step(store, "acme", 7)[1]:
            pass
        until(lambda: len(finished) == 15)
    assert search(target, "acme") == search(target, "secret") == []
    assert "deadlock" not in caplog.text
