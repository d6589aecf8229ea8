"""Poison jobs, which kill the worker's process, and their effect on other jobs."""

import pytest

from alkstore import JobHandle, Store
from alkstore.worker import dispatcher
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, Gate, count, is_gone, record, running
from tests.torture.poison import survivors


@pytest.mark.slow
def test_a_poison_job_moves_no_other_job_to_the_dead_letter_queue(target: str) -> None:
    told = survivors(target, jobs=80, poison=1, processes=1, visibility_timeout_s=1)
    assert told == "1 of 1 poison jobs dead, 0 others"


def test_a_job_that_must_run_alone_waits_for_running_jobs(store: Store, gate: Gate) -> None:
    queue, alone = store.queue("q"), Gate()
    lapsed = store.queue("q", visibility_timeout_s=1, max_attempts=2).enqueue(1)
    assert queue.claim_one("gone")
    until(lambda: record(queue, lapsed).condition == "lapsed")
    first = queue.enqueue(1, priority=1)

    def handle(job: JobHandle) -> None:
        (alone if job.alone else gate)(job)

    with running(store, {"q": handle}, concurrency=4):
        until(lambda: gate.begun == [first])
        behind = queue.enqueue_batch([1] * 3)
        gate.open()
        until(lambda: alone.begun == [lapsed])
        assert gate.begun == [first]
        alone.open()
        until(lambda: is_gone(queue, first, lapsed, *behind))
    assert gate.begun[0] == first
    assert sorted(gate.begun) == [first, *behind]


@pytest.mark.slow
def test_jobs_that_must_run_alone_wait_for_a_long_job_only_once(
    store: Store, gate: Gate, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(dispatcher, "_ALONE_WAIT_S", 0.1)
    queue = store.queue("q", visibility_timeout_s=1, max_attempts=2)
    store.queue("long").enqueue(1)

    def handle(job: JobHandle) -> None:
        assert job.alone
        monkeypatch.setattr(dispatcher, "_ALONE_WAIT_S", LONG_S)

    with running(store, {"long": gate, "q": handle}, concurrency=4):
        until(lambda: len(gate.begun) == 1)
        with store.transaction() as tx:
            lapsing = queue.enqueue_batch([1] * 5, tx=tx)
            assert len(queue.claim_batch("gone", 5, tx=tx)) == 5
        until(lambda: is_gone(queue, *lapsing))
        gate.open()


@pytest.mark.slow
def test_single_attempt_jobs_are_not_prefetched(store: Store, engine: str) -> None:
    queue = store.queue("q", max_attempts=1)
    before = store.queue("q").enqueue_batch([1] * 30)
    most = 0

    def handle(job: JobHandle) -> None:
        nonlocal most
        most = max(most, count(store, engine, "max_attempts = 1 AND state = 'processing'"))

    with running(store, {"q": handle}):
        until(lambda: is_gone(queue, *before))  # the worker learns that the jobs are fast
        once = queue.enqueue_batch([1] * 30)
        until(lambda: is_gone(queue, *once))
    # One finished job can be waiting for its ack while the next one runs.
    assert most <= 2
