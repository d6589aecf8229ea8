"""Queue.consume on both engines: the jobs that it yields, and when it wakes up.

The poll interval is NEVER_S, so a job that arrives during a test was not found by polling.
"""

import subprocess
import sys
import threading
import time
from collections import Counter
from contextlib import ExitStack, closing, suppress
from datetime import timedelta
from typing import Any

import pytest

import alkstore
from alkstore import JobHandle, Queue, Store
from alkstore.stop import Wakeup
from tests.python.helpers.consumers import (
    SOON,
    Consumer,
    ConsumerSpy,
    ignore_other_transactions,
    states,
    until_idle,
)
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import record


@pytest.fixture
def queue(store: Store) -> Queue:
    return store.queue("q")


def enqueue_elsewhere(target: str, *payloads: int, queue: str = "q") -> None:
    """Enqueue the payloads from another process."""
    program = "import sys, alkstore; store = alkstore.open(sys.argv[1])\nwith store:"
    program += " store.queue(sys.argv[2]).enqueue_batch(map(int, sys.argv[3:]))"
    command = [sys.executable, "-c", program, target, queue, *map(str, payloads)]
    subprocess.run(command, check=True)


# -- yielded jobs ----------------------------------------------------------------------------------


def test_consume_yields_claimed_jobs_in_priority_order(queue: Queue) -> None:
    queue.enqueue("second")
    queue.enqueue("first", priority=1)
    given = []
    jobs: Any = queue.consume("worker 1")
    with closing(jobs):
        for job in jobs:
            found = record(queue, job.id)
            assert (found.state, found.worker_id) == ("processing", "worker 1")
            given.append((job.payload, job.attempt, job.ack()))
            if len(given) == 2:
                break
    assert given == [("first", 1, True), ("second", 1, True)]


@pytest.mark.parametrize("batch", [1, 3, 100])
def test_consume_claims_in_batches_and_yields_single_jobs(
    queue: Queue, seen: ConsumerSpy, batch: int
) -> None:
    queue.enqueue_batch(range(7))
    with Consumer(queue, batch=batch) as consumer:
        until(lambda: seen.waiting(1))
        assert consumer.payloads == list(range(7))
    whole, rest = divmod(7, batch)
    found = [("w", batch)] * whole + [("w", rest)] * (rest > 0) + [("w", 0)]
    assert seen.looks[: len(found)] == found


def test_iterating_does_not_ack_a_job(queue: Queue, store: Store, engine: str) -> None:
    queue.enqueue_batch([1, 2, 3])
    jobs: Any = queue.consume("w")
    assert next(jobs).payload == 1
    assert next(jobs).payload == 2
    jobs.close()
    assert states(store, engine) == [(1, "processing", 1), (2, "processing", 1), (3, "pending", 0)]


# -- wake-ups --------------------------------------------------------------------------------------


def test_an_enqueue_on_the_same_store_wakes_the_consumer(
    queue: Queue, target: str, seen: ConsumerSpy
) -> None:
    with Consumer(queue) as consumer:
        for number in range(3):
            until_idle(seen, target)
            queue.enqueue(number)
            consumer.expect(*range(number + 1))


@pytest.mark.slow
def test_an_enqueue_in_another_process_wakes_the_consumer(
    queue: Queue, target: str, seen: ConsumerSpy
) -> None:
    with Consumer(queue) as consumer:
        until_idle(seen, target)
        enqueue_elsewhere(target, 1, 2)
        consumer.expect(1, 2)


def test_an_enqueue_wakes_the_consumer_only_at_commit(
    queue: Queue, target: str, store: Store, seen: ConsumerSpy
) -> None:
    with Consumer(queue) as consumer:
        until_idle(seen, target)
        with alkstore.open(target) as other:
            with suppress(ZeroDivisionError), other.transaction() as tx:
                other.queue("q").enqueue("rolled back", tx=tx)
                raise ZeroDivisionError
            with other.transaction() as tx:
                other.queue("q").enqueue("committed", tx=tx)
                assert consumer.jobs == []
            consumer.expect("committed")


@pytest.mark.slow
@pytest.mark.parametrize("call", ["release", "retry"])
def test_a_release_or_retry_wakes_the_consumer(
    queue: Queue, target: str, seen: ConsumerSpy, call: str
) -> None:
    queue.enqueue(1)
    job = queue.claim_one("other")
    assert job is not None
    with Consumer(queue) as consumer:
        until_idle(seen, target)
        assert job.release() if call == "release" else job.retry(delay_s=0)
        until(lambda: [job.attempt for job in consumer.jobs] == [2])


@pytest.mark.slow
def test_a_delayed_job_is_claimed_when_it_is_due(
    queue: Queue, target: str, seen: ConsumerSpy
) -> None:
    queue.enqueue("there before", delay_s=1)
    with Consumer(queue) as consumer:
        until_idle(seen, target)
        consumer.expect("there before")
        until_idle(seen, target)
        queue.enqueue("later", delay_s=4)
        queue.enqueue("sooner", delay_s=1)
        consumer.expect("there before", "sooner", "later")
    for job in consumer.jobs:
        assert job.run_at <= job.claimed_at <= job.run_at + SOON


@pytest.mark.slow
def test_a_job_is_claimed_again_when_its_lease_expires(
    store: Store, target: str, seen: ConsumerSpy
) -> None:
    queue = store.queue("q", visibility_timeout_s=1)
    queue.enqueue(1)
    lost = queue.claim_one("crashed")
    assert lost is not None
    with Consumer(queue) as consumer:
        until_idle(seen, target)
        until(lambda: [job.attempt for job in consumer.jobs] == [2])
    late = consumer.jobs[0].claimed_at - lost.claim_expires_at
    assert timedelta(seconds=1) <= late <= SOON


@pytest.mark.usefixtures("silent")  # a commit before the claim would cause a second wake-up
def test_an_enqueue_does_not_wake_consumers_of_other_queues(
    store: Store, target: str, seen: ConsumerSpy
) -> None:
    with Consumer(store.queue("q"), "for q") as q, Consumer(store.queue("p"), "for p") as p:
        until_idle(seen, target, 2)
        seen.clear()
        store.queue("p").enqueue(1)
        p.expect(1)
        store.queue("q").enqueue(2)
        q.expect(2)
        store.queue("p").enqueue(3)
        p.expect(1, 3)
        until_idle(seen, target, 2)
        assert [look for look in seen.looks if look[1]] == [
            ("for p", 1),
            ("for q", 1),
            ("for p", 1),
        ]
        assert Counter(worker for worker, _ in seen.looks)["for q"] <= 3


NAMES = ["Q", "é" * 100, "x" * 63, "x" * 63 + "1", "x" * 63 + "2", "x" * 255, "\"'%I$$;--"]


@pytest.mark.slow
def test_wake_ups_work_for_long_and_unusual_queue_names(
    store: Store, target: str, seen: ConsumerSpy
) -> None:
    with ExitStack() as stack:
        consumers = [stack.enter_context(Consumer(store.queue(name))) for name in NAMES]
        until_idle(seen, target, len(NAMES))
        for name, consumer in zip(NAMES, consumers, strict=True):
            store.queue(name).enqueue(name)
            consumer.expect(name)


def test_a_job_enqueued_while_the_consumer_is_busy_is_not_missed(
    queue: Queue, target: str, seen: ConsumerSpy
) -> None:
    def work(job: JobHandle) -> None:
        if job.payload < 5:
            queue.enqueue(job.payload + 1)
        job.ack()

    with Consumer(queue, work=work) as consumer:
        until_idle(seen, target)
        queue.enqueue(1)
        consumer.expect(1, 2, 3, 4, 5)


@pytest.mark.slow
def test_polling_finds_a_job_whose_notification_was_lost(
    queue: Queue, target: str, seen: ConsumerSpy, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    with Consumer(queue, poll_s=0.3) as consumer:
        until_idle(seen, target)
        monkeypatch.setattr(store._engine.notifier, "wake", lambda queue: None)
        queue.enqueue(1)
        consumer.expect(1)
        began = time.monotonic()
        seen.clear()
        until(lambda: len(seen.looks) >= 5)  # the first may have started before `began`
        assert time.monotonic() - began >= 0.85


# -- several consumers ----------------------------------------------------------------------------


def test_a_consumer_that_finds_a_job_wakes_the_next_consumer(
    queue: Queue, target: str, seen: ConsumerSpy
) -> None:
    # One commit sends one notification. No job finishes until every consumer has one.
    everybody = threading.Barrier(4)

    def work(job: JobHandle) -> None:
        everybody.wait(60)
        job.ack()

    with ExitStack() as stack:
        consumers = [
            stack.enter_context(Consumer(queue, f"w{number}", work=work)) for number in range(4)
        ]
        until_idle(seen, target, 4)
        queue.enqueue_batch([1, 2, 3, 4])
        until(lambda: all(consumer.jobs for consumer in consumers))
    assert sorted(consumer.payloads for consumer in consumers) == [[1], [2], [3], [4]]


@pytest.mark.slow
def test_each_job_goes_to_exactly_one_consumer(
    queue: Queue, target: str, seen: ConsumerSpy
) -> None:
    with ExitStack() as stack:
        consumers = [
            stack.enter_context(Consumer(queue, f"w{n}", batch=1 + n % 2)) for n in range(4)
        ]
        until_idle(seen, target, 4)
        for first in range(0, 100, 20):
            queue.enqueue_batch(range(first, first + 20))
        until(lambda: sum(len(consumer.jobs) for consumer in consumers) >= 100)
        until_idle(seen, target, 4)
    given = Counter(payload for consumer in consumers for payload in consumer.payloads)
    assert given == Counter(range(100))


@pytest.mark.usefixtures("silent")  # a commit before the claim would cause a second wake-up
def test_a_notification_wakes_only_one_consumer(
    queue: Queue, engine: str, target: str, seen: ConsumerSpy, monkeypatch: pytest.MonkeyPatch
) -> None:
    ignore_other_transactions(monkeypatch)
    at_work, go_on = threading.Event(), threading.Event()

    def work(job: JobHandle) -> None:
        at_work.set()
        assert go_on.wait(60)
        job.ack()

    with ExitStack() as stack:
        for number in range(5):
            stack.enter_context(Consumer(queue, f"w{number}", work=work))
        stack.callback(go_on.set)  # or the handler's timeout would hide a failed assertion
        until_idle(seen, target, 5)
        if engine == "sqlite":
            # A commit during the notifier's first poll is seen by that poll and by the next one.
            until(lambda: seen.polls >= 2)
        seen.clear()
        queue.enqueue(1)
        assert at_work.wait(60)
        # The consumer that found the job woke one other, which found nothing and woke no more.
        until(lambda: len(seen.looks) == 2)
        until_idle(seen, target, 4)
        # The claim wakes the other consumer before it returns, so either look can end first.
        (other, none), (finder, found) = sorted(seen.looks, key=lambda look: look[1])
        assert (found, none) == (1, 0)
        assert finder != other
        go_on.set()
        until_idle(seen, target, 5)
        assert seen.looks[2:] == [(finder, 0)]


def test_an_unsubscribing_consumer_passes_on_its_wake_up(store: Store) -> None:
    wakes, first, second = store._engine.notifier, Wakeup(), Wakeup()
    wakes._thread = threading.current_thread()  # a real thread would wake everyone when it starts
    with wakes.subscribe("q", second) as left_behind, wakes.subscribe("p", Wakeup()) as other:
        other.arm()
        with wakes.subscribe("q", first) as leaving:
            leaving.arm()
            left_behind.arm()
            wakes.wake("q")
            assert (leaving.woken, left_behind.woken, other.woken) == (True, False, False)
        until(lambda: left_behind.woken)
        assert second.wait(60)
        assert not other.woken


@pytest.mark.slow
def test_a_delayed_job_is_claimed_on_time_after_the_notified_consumer_stops(
    queue: Queue, target: str, seen: ConsumerSpy
) -> None:
    with ExitStack() as stack:
        consumers = {
            name: stack.enter_context(Consumer(queue, name)) for name in ("one", "another")
        }
        until_idle(seen, target, 2)
        seen.clear()
        queue.enqueue(1, delay_s=3)  # leaves at least two seconds for one consumer to stop
        if target.startswith("postgresql:"):
            until(lambda: seen.looks)
        until_idle(seen, target, 2)
        knows = seen.looks[0][0] if seen.looks else "one"
        consumers.pop(knows).stop.set()
        ((_, other),) = consumers.items()
        other.expect(1)
        assert other.jobs[0].claimed_at - other.jobs[0].run_at <= SOON
