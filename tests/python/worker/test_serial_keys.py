"""How a worker moves on to a key's next job, and its option `prefetch_keys`."""

from collections import defaultdict
from contextlib import closing
from math import inf

import pytest

from alkstore import InvalidOption, Retry, Worker
from alkstore.tasks import App
from alkstore.worker import completer, dispatcher
from alkstore.worker.in_flight import InFlight
from tests.python.helpers.clock import Clock
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import (
    LONG_S,
    Calls,
    is_gone,
    keep_prefetched_jobs,
    record,
    running,
)


@pytest.fixture
def always_prefetch(monkeypatch):
    monkeypatch.setattr(InFlight, "_prefetch_target", lambda in_flight: 100)
    keep_prefetched_jobs(monkeypatch)


def test_the_ack_of_a_long_job_claims_the_next_job_of_its_key(store, gate, monkeypatch):
    monkeypatch.setattr(completer, "_BATCH_WINDOW_S", LONG_S)
    queue, calls = store.queue("q"), Calls(store, monkeypatch)
    jobs = queue.enqueue_batch([1, 2], serial_key="k")
    with running(store, {"q": gate}, concurrency=4, poll_s=LONG_S):
        until(lambda: gate.begun and calls.number["poll"])
        gate.open()
        until(lambda: is_gone(queue, *jobs))
    assert calls.number["acked with a claim"] == 2


def test_no_empty_claim_delays_the_ack_of_a_short_job(store, engine, monkeypatch):
    if engine == "sqlite":
        pytest.skip("SQLite has no round trips")
    monkeypatch.setattr(completer, "_BATCH_WINDOW_S", LONG_S)
    monkeypatch.setattr(dispatcher, "_HANDOFF_ROUNDS", inf)
    monkeypatch.setattr(dispatcher, "_MAX_HANDOFF_S", LONG_S)
    queue, calls, rounds = store.queue("q"), Calls(store, monkeypatch), []
    jobs = queue.enqueue_batch(range(6), serial_key="k")

    def handle(job):
        record(queue, job.id)  # gives the dispatcher the time for another claim
        rounds.append(calls.number["round"] - calls.number["acked with a claim"])

    with running(store, {"q": handle}, concurrency=4):
        until(lambda: is_gone(queue, *jobs))
    assert len(set(rounds[1:])) == 1  # the first job shows that the jobs are short


@pytest.mark.parametrize("source", ["queue", "tenant", "outbox"])
@pytest.mark.sampled
def test_prefetched_keys_are_released_at_shutdown(store, gate, always_prefetch, source):
    served = store.outbox("q") if source == "outbox" else store.queue("q")
    queue = served.tenant("acme") if source == "tenant" else served
    first, *prefetched, blocked = [queue.enqueue(1, serial_key=key) for key in "abcb"]
    with running(store, {served: gate}, prefetch_keys=True, tenants=True) as worker:
        until(lambda: gate.begun and all(record(queue, id).attempts for id in prefetched))
        worker.stop.set()
        until(lambda: all(record(queue, id).released for id in prefetched))
        gate.open()
    assert gate.begun == [first]
    assert record(queue, blocked).attempts == 0


@pytest.mark.parametrize("reason", ["default", "one attempt", "rate"])
def test_keys_that_must_not_wait_are_not_prefetched(store, gate, always_prefetch, reason):
    queue = store.queue("q", max_attempts=1 if reason == "one attempt" else 3)
    if reason == "rate":
        queue.set_limit(rate=5)
    _, second = [queue.enqueue(1, serial_key=key) for key in "ab"]
    with running(store, {"q": gate}, **({} if reason == "default" else {"prefetch_keys": True})):
        until(lambda: gate.begun)
        assert record(queue, second).attempts == 0
        gate.open()
        until(lambda: is_gone(queue, second))


def test_prefetched_keys_stay_in_order_with_two_workers_and_retries(store):
    queue, done = store.queue("q"), defaultdict(list)
    jobs = {str(key): queue.enqueue_batch(range(5), serial_key=str(key)) for key in range(20)}

    def handle(job):
        if job.payload == 2 and job.counted_attempt == 1:
            raise Retry("again", delay_s=0)
        done[job.serial_key].append(job.id)

    options = {"concurrency": 2, "prefetch_keys": True, "poll_s": 0.1}
    with running(store, {"q": handle}, **options), running(store, {"q": handle}, **options):
        until(lambda: is_gone(queue, *(ids[-1] for ids in jobs.values())))
    assert done == jobs


def test_prefetch_keys_needs_prefetching(store):
    with pytest.raises(InvalidOption, match="prefetch_keys conflicts with prefetch=0"):
        Worker(store, {"q": print}, prefetch=0, prefetch_keys=True)


@pytest.mark.slow
@pytest.mark.parametrize("is_noticed", [False, True], ids=["unnoticed", "after a heartbeat"])
@pytest.mark.sampled
def test_cancelling_a_prefetched_job_frees_its_key(
    store, gate, always_prefetch, monkeypatch, is_noticed
):
    queue, claims, add = store.queue("q"), {}, InFlight.add

    def note(in_flight, jobs, round_s=None):
        claims.update({claimed.job.id: claimed for claimed in jobs})
        add(in_flight, jobs, round_s)

    monkeypatch.setattr(InFlight, "add", note)
    first, cancelled, *later = [queue.enqueue(1, serial_key=key) for key in "abbb"]
    with running(store, {"q": gate}, prefetch_keys=True, poll_s=0.1):
        until(lambda: gate.begun and cancelled in claims)
        assert queue.cancel(cancelled)
        if is_noticed:
            claims[cancelled].heartbeat_at = 0
            until(lambda: claims[cancelled].lost)
        gate.open()
        until(lambda: is_gone(queue, first, *later))
    assert gate.begun == ([first, *later] if is_noticed else [first, cancelled, *later])


@pytest.mark.slow
def test_a_change_runs_after_the_prefetched_job_that_it_could_not_replace(
    store, target, gate, always_prefetch
):
    queue, clock, versions = store.queue("q"), Clock(target), []

    def handle(job):
        gate(job)
        versions.extend(job.payload["args"])

    with closing(App(target)) as app:

        @app.task(name="index", queue="q")
        def index(version: int):
            pass

        change = index.using(unique_key="document", debounce_s=5).enqueue
        index.enqueue(0)
        prefetched = change(1)
        clock.advance(6)
        with running(store, {"q": handle}, prefetch_keys=True, poll_s=0.1):
            until(lambda: gate.begun and record(queue, prefetched).attempts)
            last = change(2)
            clock.advance(6)
            assert queue.claim_one("another worker") is None
            change(3)
            gate.open()
            until(lambda: is_gone(queue, prefetched))
            clock.advance(6)
            until(lambda: 3 in versions and is_gone(queue, last))
    assert versions == [0, 1, 3]


def test_tenants_with_the_same_prefetched_keys_keep_their_own_order(store, always_prefetch):
    base, done = store.queue("q"), defaultdict(list)
    blocked, limited = base.tenant("blocked"), base.tenant("limited")
    _, waiting = blocked.enqueue_batch([1, 2], serial_key="a")
    assert blocked.claim_one("another worker")
    limited.set_limit(concurrency=1)
    jobs = {
        (queue.name, key): queue.enqueue_batch(range(3), serial_key=key)
        for queue in (base, base.tenant("acme"), limited)
        for key in "abc"
    }

    def handle(job):
        done[job.queue, job.serial_key].append(job.id)

    with running(store, {"q": handle}, concurrency=2, prefetch_keys=True, tenants=True, poll_s=0.1):
        until(lambda: all(is_gone(store.queue(name), ids[-1]) for (name, _), ids in jobs.items()))
    assert done == jobs
    assert record(blocked, waiting).attempts == 0
