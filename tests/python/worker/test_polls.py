"""A poll of `next_due` neither delays outcomes nor loses a wake-up notification."""

import time
from contextlib import contextmanager

import pytest

from alkstore._consume.claimers import Claimers
from alkstore._engines.notifier import Notifier
from alkstore.stop import Wakeup
from tests.python.helpers.clock import START
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, Calls, is_gone, is_waiting_for_jobs, running


@pytest.fixture
def notifier(store, monkeypatch):
    """The store's notifier, which sends only the wake-ups that a test or a consumer asks for."""
    monkeypatch.setattr(Notifier, "_run", lambda _: None)
    return store._engine.notifier


@contextmanager
def subscribed(store):
    claimers = Claimers(store, ["q"], Wakeup(), "w", LONG_S)
    with store._engine.claiming_session("w") as session, claimers.subscribed():
        yield claimers, session


def test_outcomes_are_sent_when_polls_follow_each_other_without_a_pause(store):
    handlers = {f"q{number}": lambda job: None for number in range(10)}
    queue = store.queue("q0")
    job_id = queue.enqueue(1)

    def handle(job):
        until(lambda: is_waiting_for_jobs(store, {"q0"}))  # it claims for its other handler

    with running(store, {**handlers, "q0": handle}, concurrency=2, poll_s=1e-6):
        until(lambda: is_gone(queue, job_id))


def test_a_consumer_without_capacity_wakes_another_for_a_polled_job(store, notifier, monkeypatch):
    monkeypatch.setattr("alkstore._consume.polls._MAX_UNPOLLED", 0)
    store.queue("q").enqueue(1)
    with subscribed(store) as (claimers, session), notifier.subscribe("q", Wakeup()) as other:
        assert claimers.poller.poll(
            session, claimers.queues.due(time.monotonic()), will_write=False
        )
        other.arm()
        claimers.queues.defer()  # other queues took all of the capacity
        assert other.woken


def test_a_consumer_that_passed_on_a_wake_up_gets_the_next_one(store, notifier):
    with subscribed(store) as (claimers, session):
        [queue_state] = claimers.queues.due(time.monotonic())
        assert claimers.claim(session, queue_state, 1) == []
        notifier.wake("q")
        claimers.queues.defer()
        while claimers.poller.poll(
            session, claimers.queues.due(time.monotonic()), will_write=False
        ):
            assert claimers.claim(session, queue_state, 1) == []
        notifier.wake("q")
        assert claimers.queues.due(time.monotonic()) == [queue_state]


def test_all_jobs_run_after_a_test_has_advanced_the_clock(store, clock, notifier, monkeypatch):
    calls = Calls(store, monkeypatch)
    clock.advance(int(time.time() - START.timestamp()))
    queue = store.queue("q")
    job_ids = queue.enqueue_batch(range(3), delay_s=2 * LONG_S)
    with running(store, {"q": lambda job: None}, poll_s=LONG_S):
        until(lambda: calls.number["poll"])
        clock.advance(3 * LONG_S)
        notifier.wake("q")
        until(lambda: is_gone(queue, *job_ids))
