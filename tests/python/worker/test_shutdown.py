"""Worker shutdown: what triggers it, how long it takes, and what happens to in-flight jobs."""

import signal
import threading
import time
from multiprocessing.connection import Listener

import pytest

import alkstore
from alkstore import JobHandle, StopToken, Store, StoreClosed, Worker
from alkstore.worker import dispatcher
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    LONG_S,
    Gate,
    Running,
    count,
    handlers_alive,
    is_gone,
    record,
    running,
    until_heartbeat,
    warnings,
)
from tests.python.worker.heartbeat_handlers import async_heartbeat_on_request, heartbeat_on_request


def test_graceful_shutdown_finishes_running_jobs_and_releases_the_rest(
    store: Store, engine: str, gate: Gate
) -> None:
    queue = store.queue("q", visibility_timeout_s=300)
    warm = queue.enqueue_batch(range(20))
    finished: list[int] = []

    def handle(job: JobHandle) -> None:
        if job.id not in warm:
            gate(job)
        finished.append(job.id)

    with running(store, {"q": handle}, concurrency=2) as worker:
        until(lambda: is_gone(queue, *warm))
        jobs = queue.enqueue_batch(range(50))
        until(lambda: len(gate.begun) == 2)
        worker.stop.set()
        until(lambda: count(store, engine, "state = 'processing'") == 2)
        assert count(store, engine, "state = 'pending'") == 48
        gate.open()
        worker.join()
    assert sorted(gate.begun) == jobs[:2]
    assert is_gone(queue, *jobs[:2])
    assert sorted(finished[20:]) == jobs[:2]
    # The prefetched jobs have not used an attempt.
    assert count(store, engine, "attempts <> released") == 0
    assert count(store, engine, "retry_error IS NOT NULL") == 0


def lease_s(queue: alkstore.Queue, job_id: int) -> float:
    return record(queue, job_id).claim_expires_at.timestamp() - time.time()


def test_a_shutdown_shortens_the_leases_of_jobs_without_a_serial_key_or_lock(
    store: Store, gate: Gate
) -> None:
    queue = store.queue("q", visibility_timeout_s=3000)
    keyed, locking = queue.enqueue("keyed", serial_key="k"), queue.enqueue("locks")
    plain, brief = queue.enqueue("plain"), store.queue("q", visibility_timeout_s=100).enqueue(0)
    may_unlock, may_lock = threading.Event(), threading.Event()
    handles: dict[int, JobHandle] = {}

    def handle(job: JobHandle) -> None:
        handles[job.id] = job
        if job.id == locking:
            with store.lock("first", ttl_s=600):
                gate.begun.append(0)
                may_unlock.wait(LONG_S)
            may_lock.wait(LONG_S)
            store.acquire_lock("second", "me", ttl_s=600)
        gate(job)

    with running(store, {"q": handle}, concurrency=4, drain_s=200) as worker:
        until(lambda: len(gate.begun) == 4)
        worker.stop.set()
        until(lambda: lease_s(queue, plain) <= 211)
        assert lease_s(queue, plain) > 101 > lease_s(queue, brief)
        assert min(lease_s(queue, keyed), lease_s(queue, locking)) > 2000
        may_unlock.set()
        until(lambda: lease_s(queue, locking) <= 211)
        may_lock.set()
        until(lambda: lease_s(queue, locking) > 2000)
        assert handles[keyed].heartbeat()
        assert lease_s(queue, keyed) > 2000
        gate.open()
    assert is_gone(queue, keyed, locking, plain, brief)


@on_sqlite
@pytest.mark.parametrize("processes", [None, 1])
@pytest.mark.parametrize("handler", [heartbeat_on_request, async_heartbeat_on_request])
def test_a_handlers_own_heartbeats_keep_a_lease_short(store: Store, handler, processes) -> None:
    queue = store.queue("q", visibility_timeout_s=3000)

    def lease_after_heartbeat(extend_s: int | None) -> float:
        requests.send(extend_s)
        assert requests.recv() is True
        return lease_s(queue, job_id)

    with Listener(("127.0.0.1", 0)) as listener:
        job_id = queue.enqueue(listener.address)
        with (
            running(store, {"q": handler}, processes=processes, drain_s=1000) as worker,
            listener.accept() as requests,
        ):
            assert lease_after_heartbeat(None) > 2000
            worker.stop.set()
            until(lambda: lease_s(queue, job_id) <= 1011)
            assert lease_after_heartbeat(400) <= 401
            assert 500 < lease_after_heartbeat(None) <= 1011
            assert 500 < lease_after_heartbeat(5000) <= 1011
    assert is_gone(queue, job_id)


@pytest.mark.slow
def test_later_heartbeats_keep_a_lease_short(
    store: Store, gate: Gate, monkeypatch: pytest.MonkeyPatch
) -> None:
    queue, set_leases = store.queue("q"), store._calls.set_leases
    job_id, leases_s = queue.enqueue(1), []

    def read_and_set_leases(*arguments):
        # Through a router, the usual lease is visible during the call, which commits twice there.
        if len(leases_s) < 4:
            leases_s.append(lease_s(queue, job_id))
        return set_leases(*arguments)

    monkeypatch.setattr(dispatcher, "_CANCEL_CHECK_S", 0.01)
    monkeypatch.setattr(store._calls, "set_leases", read_and_set_leases)
    with running(store, {"q": gate}, drain_s=100, stop_cancelled=True) as worker:
        until(lambda: gate.begun)
        worker.stop.set()
        until(lambda: len(leases_s) == 4)
        gate.open()
    assert leases_s[0] > 111 >= max(leases_s[1:])
    assert is_gone(queue, job_id)


@pytest.mark.parametrize("engine", ["postgres"])
def test_a_locked_job_does_not_delay_the_shorter_leases_of_others(store: Store, gate: Gate) -> None:
    queue = store.queue("q")
    locked, other = queue.enqueue_batch([1, 2])
    with running(store, {"q": gate}, concurrency=2, drain_s=100) as worker:
        until(lambda: len(gate.begun) == 2)
        with store.transaction() as tx:
            tx.connection.execute("SELECT alkstore.heartbeat('q', %s, 1)", [locked])
            worker.stop.set()
            until(lambda: lease_s(queue, other) <= 111)
        until(lambda: lease_s(queue, locked) <= 111)
        gate.open()


def test_an_abandoned_job_is_released_until_its_lock_has_expired(store: Store, gate: Gate) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)

    def handle(job: JobHandle) -> None:
        with store.lock("index", ttl_s=600):
            gate(job)

    with running(store, {"q": handle}, drain_s=0):
        until(lambda: gate.begun)
    job = record(queue, job_id)
    assert (job.condition, job.released) == ("delayed", 1)
    assert 500 < job.run_at.timestamp() - time.time() <= 603
    gate.open()
    until(lambda: not handlers_alive())


@pytest.mark.slow
def test_the_drain_timeout_releases_running_jobs_without_an_error(
    store: Store, gate: Gate, caplog: pytest.LogCaptureFixture
) -> None:
    queue = store.queue("q", visibility_timeout_s=2)
    job_id = queue.enqueue(1)
    worker = Running(store, {"q": gate}, drain_s=3.5)
    until(lambda: gate.begun)
    began = time.monotonic()
    worker.stop.set()
    worker.join()
    assert time.monotonic() - began >= 3.5
    # Heartbeats continued: had the lease expired, the release would have been rejected.
    assert worker.error is None
    job = record(queue, job_id)
    assert (job.state, job.attempts, job.released, job.retry_error) == ("pending", 1, 1, None)
    again = queue.claim_one("another")
    assert again is not None
    gate.open()
    until(lambda: not handlers_alive())
    # The outcome of the abandoned handler is neither sent nor logged.
    assert warnings(caplog) == [
        f"job {job_id} in queue 'q': the handler is still running at shutdown; releasing the job"
    ]
    assert again.ack()


@on_sqlite
def test_a_drain_timeout_of_zero_releases_running_jobs_immediately(
    store: Store, gate: Gate
) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    worker = Running(store, {"q": gate}, drain_s=0)
    until(lambda: gate.begun)
    worker.stop.set()
    worker.join()
    assert record(queue, job_id).state == "pending"


@pytest.mark.slow
@on_sqlite
def test_shutdown_without_a_drain_timeout_waits_for_the_handler(store: Store, gate: Gate) -> None:
    queue = store.queue("q", visibility_timeout_s=2)
    job_id = queue.enqueue(1)
    with running(store, {"q": gate}, drain_s=None) as worker:
        until(lambda: gate.begun)
        worker.stop.set()
        until_heartbeat(queue, job_id)
        gate.open()
    assert is_gone(queue, job_id)


@on_sqlite
def test_a_worker_claims_nothing_if_the_stop_token_is_already_set(store: Store) -> None:
    queue = store.queue("q")
    job_id = queue.enqueue(1)
    stop = StopToken()
    stop.set()
    Worker(store, {"q": print}, stop=stop).run()
    assert record(queue, job_id).attempts == 0


def test_a_handler_can_start_a_graceful_shutdown(store: Store, engine: str) -> None:
    queue = store.queue("q")
    jobs = queue.enqueue_batch(range(3))
    stop = StopToken()
    Worker(store, {"q": lambda job: stop.set()}, stop=stop).run()
    assert is_gone(queue, jobs[0])
    assert count(store, engine, "state = 'pending'") == 2


def test_jobs_claimed_during_shutdown_are_released_without_starting(
    store: Store, engine: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    store.queue("q").enqueue_batch(range(3))
    stop, claim, started = StopToken(), store._calls.run_round, []

    def stop_and_claim(*arguments):
        stop.set()
        return claim(*arguments)

    monkeypatch.setattr(store._calls, "run_round", stop_and_claim)
    Worker(store, {"q": started.append}, concurrency=3, stop=stop).run()
    assert started == []
    assert count(store, engine, "state = 'pending' AND attempts = 1 AND released = 1") == 3


def test_a_worker_can_run_again_and_leaves_no_threads(store: Store) -> None:
    queue = store.queue("q")
    stop: StopToken
    worker = Worker(store, {"q": lambda job: worker.stop.set()}, concurrency=4)
    for _ in range(2):
        worker.stop = stop = StopToken()
        job_id = queue.enqueue(1)
        worker.run()
        assert stop.is_set()
        assert is_gone(queue, job_id)
        until(lambda: not handlers_alive() and "notifier" not in thread_names())


def thread_names() -> list[str]:
    return [thread.name for thread in threading.enumerate()]


@pytest.mark.slow
def test_ctrl_c_releases_everything(store: Store, engine: str) -> None:
    queue = store.queue("q")
    queue.enqueue_batch(range(20))
    go_on = threading.Event()

    def handle(job: JobHandle) -> None:
        if job.payload == 10:
            signal.raise_signal(signal.SIGINT)
            assert go_on.wait(LONG_S)

    try:
        with pytest.raises(KeyboardInterrupt):
            Worker(store, {"q": handle}).run()
        assert count(store, engine, "state = 'processing'") == 0
        assert count(store, engine, "state = 'pending'") >= 10
        assert count(store, engine, "attempts <> released") == 0
    finally:
        go_on.set()
    until(lambda: not handlers_alive())


def test_closing_the_store_ends_the_worker_with_store_closed(target: str, gate: Gate) -> None:
    store = alkstore.open(target)
    store.queue("q").enqueue(1)
    idle = Running(store, {"p": gate}, poll_s=600)
    busy = Running(store, {"q": gate}, poll_s=600)
    until(lambda: gate.begun)
    store.close()
    for worker in (idle, busy):
        worker.join()
        assert isinstance(worker.error, StoreClosed)
    gate.open()
    until(lambda: not handlers_alive() and "notifier" not in thread_names())
