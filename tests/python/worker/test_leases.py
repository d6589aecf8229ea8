"""The database decides whether a claim is valid, and an unstarted job keeps its attempts."""

import asyncio

import psycopg
import pytest

from alkstore import StopToken, Worker
from alkstore._consume.claimed_job import send_heartbeats
from alkstore._consume.claimers import Claimers
from alkstore.worker import dispatcher
from alkstore.worker.in_flight import InFlight
from tests.python.helpers.tiers import on_postgres
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, is_gone, record, running, warnings


@pytest.fixture
def delay_first_claim(monkeypatch):
    """Make the first claim seem to have been sent long ago, and then call a function."""

    def delay(then=lambda: None):
        jobs = Claimers.jobs

        def late(claimers, reply):
            monkeypatch.setattr(Claimers, "jobs", jobs)
            then()
            return jobs(claimers, reply._replace(requested_at=reply.requested_at - LONG_S))

        monkeypatch.setattr(Claimers, "jobs", late)

    return delay


def run_one_job(store, consumer):
    """Return the first job that a consumer starts."""
    stop, jobs = StopToken(), []
    if consumer == "consume":
        return next(iter(store.queue("q").consume("w")))
    handlers = {"q": lambda job: (jobs.append(job), stop.set())}
    Worker(store, handlers, heartbeat=consumer == "worker", stop=stop).run()
    return jobs[0]


CONSUMERS = pytest.mark.parametrize("consumer", ["worker", "worker without heartbeats", "consume"])


@CONSUMERS
def test_a_delayed_claim_is_confirmed_and_its_job_runs(store, delay_first_claim, consumer):
    job_id = store.queue("q").enqueue(1, max_attempts=1)
    delay_first_claim()
    job = run_one_job(store, consumer)
    assert (job.id, job.attempt) == (job_id, 1)


@on_postgres
def test_a_confirmation_that_meets_another_heartbeat_is_repeated(
    store, target, delay_first_claim, monkeypatch, caplog
):
    def confirm(*arguments):
        locked = send_heartbeats(*arguments)
        other.rollback()
        return locked

    job_id = store.queue("q").enqueue(1)
    monkeypatch.setattr(dispatcher, "send_heartbeats", confirm)
    monkeypatch.setattr(dispatcher, "_CONFIRM_S", LONG_S)
    with psycopg.connect(target) as other:
        heartbeat = "SELECT alkstore.heartbeat('q', %s, 1)"
        delay_first_claim(then=lambda: other.execute(heartbeat, [job_id]))
        job = run_one_job(store, "worker without heartbeats")
    assert (job.id, job.attempt, warnings(caplog)) == (job_id, 1, [])


@pytest.mark.slow
@CONSUMERS
@pytest.mark.sampled
def test_a_claim_that_lapsed_before_its_job_started_is_not_counted(
    store, clock, delay_first_claim, consumer
):
    job_id = store.queue("q").enqueue(1, max_attempts=1)
    delay_first_claim(then=lambda: clock.advance(LONG_S))
    job = run_one_job(store, consumer)
    assert (job.id, job.attempt, job.counted_attempt) == (job_id, 2, 1)


@pytest.mark.slow
@pytest.mark.parametrize("options", [{"serial_key": "k"}, {"max_attempts": 1}])
def test_a_job_that_cannot_be_prefetched_does_not_pause_a_busy_worker(
    store, gate, monkeypatch, options
):
    monkeypatch.setattr(InFlight, "_prefetch_target", lambda in_flight: 100)
    monkeypatch.setattr(dispatcher, "_ALONE_WAIT_S", LONG_S)
    queue, ran = store.queue("q"), []
    store.queue("long").enqueue(1)
    with running(store, {"long": gate, "q": ran.append}, concurrency=2):
        until(lambda: gate.begun)
        jobs = [*queue.enqueue_batch(range(5)), queue.enqueue(0, **options)]
        jobs += queue.enqueue_batch(range(5))
        until(lambda: is_gone(queue, *jobs))
        gate.open()
    assert [(job.id, job.counted_attempt) for job in ran] == [(job_id, 1) for job_id in jobs]


@pytest.mark.slow
def test_a_worker_stops_waiting_for_a_job_that_another_runs_alone(store, clock, gate, monkeypatch):
    monkeypatch.setattr(dispatcher, "_ALONE_WAIT_S", LONG_S)
    stops, run_round = [], store._calls.run_round

    def watched(execute, work):
        result = run_round(execute, work)
        stops.extend(filter(None, result.stopped_by.values()))
        return result

    monkeypatch.setattr(store._calls, "run_round", watched)
    queue, other = store.queue("q", visibility_timeout_s=5, max_attempts=2), store.queue("other")
    queue.enqueue("poison")
    queue.claim_one("crashes")
    store.queue("long").enqueue(1)
    with running(store, {"long": gate, "q": print, "other": print}, concurrency=2, poll_s=0.1):
        until(lambda: gate.begun)
        clock.advance(6)
        until(lambda: "alone" in stops)
        waiting, before = other.enqueue(2), len(stops)
        until(lambda: len(stops) >= before + 2)
        assert record(other, waiting).attempts == 0
        assert until(lambda: queue.claim_one("idle")).alone  # the worker's claims lock it briefly
        until(lambda: is_gone(other, waiting))
        gate.open()


def test_a_job_starts_if_the_heartbeat_thread_confirms_it_first(
    store, delay_first_claim, monkeypatch
):
    job_id, unconfirmed = store.queue("q").enqueue(1), InFlight.unconfirmed

    def after_the_heartbeat(in_flight):
        until(lambda: not unconfirmed(in_flight))
        return []

    monkeypatch.setattr(InFlight, "unconfirmed", after_the_heartbeat)
    delay_first_claim()
    with running(store, {"q": lambda job: None}):
        until(lambda: is_gone(store.queue("q"), job_id))


def test_a_handler_that_is_stopped_after_its_claim_lapsed_has_used_the_attempt(
    store, clock, monkeypatch
):
    """Otherwise a job that always loses its claim would run forever."""
    monkeypatch.setattr(dispatcher, "_CANCEL_CHECK_S", 0.05)
    queue, attempts = store.queue("q"), []
    job_id = queue.enqueue(1, max_attempts=1)

    async def hang(job):
        attempts.append(job.attempt)
        await asyncio.Event().wait()

    with running(store, {"q": hang}, stop_cancelled=True, poll_s=0.05, drain_s=0):
        until(lambda: attempts)

        def lapses():  # a heartbeat that is under way may renew the claim once more
            clock.advance(LONG_S)
            return record(queue, job_id).state == "dead" or len(attempts) > 1

        until(lapses)
    assert attempts == [1]
