"""Worker prefetching and batched acks, and the number of database calls that they make."""

import pytest

from alkstore import JobHandle, Store
from alkstore.worker import completer
from alkstore.worker.in_flight import InFlight
from tests.python.helpers.consumers import ignore_other_transactions
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    LONG_S,
    Calls,
    Gate,
    count,
    is_gone,
    is_waiting_for_jobs,
    running,
)


class Rounds:
    """Counts how often a worker has checked its capacity for more jobs."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.number = 0
        capacity = InFlight.capacity

        def counted(in_flight: InFlight, **options: bool) -> int:
            self.number += 1
            return capacity(in_flight, **options)

        monkeypatch.setattr(InFlight, "capacity", counted)

    def pass_by(self, number: int) -> None:
        end = self.number + number
        until(lambda: self.number >= end)


def test_without_prefetch_no_job_waits_in_a_worker(store: Store, engine: str) -> None:
    queue = store.queue("q")
    jobs = queue.enqueue_batch(range(30))
    most = 0

    def handle(job: JobHandle) -> None:
        nonlocal most
        most = max(most, count(store, engine, "state = 'processing'"))

    with running(store, {"q": handle}, concurrency=1, prefetch=0):
        until(lambda: is_gone(queue, *jobs))
    # One finished job can be waiting for its ack while the next one runs.
    assert most <= 2


def test_jobs_with_a_serial_key_are_not_prefetched(store: Store, engine: str) -> None:
    """A prefetched job would block its serial_key while the worker is busy."""
    queue = store.queue("q")
    jobs = [queue.enqueue(n, serial_key=f"{n}") for n in range(30)]
    most = 0

    def handle(job: JobHandle) -> None:
        nonlocal most
        assert job.serial_key == str(job.payload)
        most = max(most, count(store, engine, "state = 'processing'"))

    with running(store, {"q": handle}, concurrency=1):
        until(lambda: is_gone(queue, *jobs))
    assert most <= 2  # one finished job can be waiting for its ack


def test_an_ack_is_sent_with_the_next_claim(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        completer, "_BATCH_WINDOW_S", LONG_S
    )  # otherwise an ack is sent separately if the claim is late
    calls = Calls(store, monkeypatch)
    queue = store.queue("q")
    jobs = queue.enqueue_batch(range(20))
    with running(store, {"q": lambda job: None}, prefetch=0):
        until(lambda: is_gone(queue, *jobs))
    assert (calls.number["acked with a claim"], calls.number["ack"]) == (20, 0)


def test_an_overdue_ack_is_also_sent_with_the_next_claim(
    store: Store, gate: Gate, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Simulates a series of fast handlers that keep the dispatcher from getting the GIL."""
    stale_in_s = InFlight.stale_in_s

    def before_a_wait(in_flight: InFlight) -> float:
        if in_flight.running():
            gate.open()
            until(lambda: not in_flight.running())
        return stale_in_s(in_flight)

    monkeypatch.setattr(InFlight, "stale_in_s", before_a_wait)
    monkeypatch.setattr(completer, "_BATCH_WINDOW_S", 0)
    calls = Calls(store, monkeypatch)
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    with running(store, {"q": gate}, prefetch=0):
        until(lambda: is_gone(queue, job_id))
    assert (calls.number["acked with a claim"], calls.number["ack"]) == (1, 0)


@pytest.mark.slow
def test_an_idle_worker_makes_no_calls(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    """The only exception is the check-in every ten seconds."""
    ignore_other_transactions(monkeypatch)
    calls, rounds = Calls(store, monkeypatch), Rounds(monkeypatch)
    queue = store.queue("q")
    with running(store, {"q": lambda job: None}, poll_s=600):
        job_id = queue.enqueue(1)
        until(lambda: is_gone(queue, job_id) and is_waiting_for_jobs(store, {"q"}))
        rounds.pass_by(3)  # a round may be in progress, and is followed by another
        before = calls.number.total()
        rounds.pass_by(3)
        assert calls.number.total() == before
