"""Consumers log the cause when the application's own code blocks them or loses their claims."""

import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import psycopg
import pytest

import alkstore
from alkstore._consume.claimed_job import ClaimedJob, send_heartbeats
from tests.python.helpers.waiting import until


@pytest.mark.slow
def test_a_stream_loop_that_does_not_commit_is_told_so(engine, installed_target, caplog):
    stop = alkstore.StopToken()
    if engine == "sqlite":
        own = sqlite3.connect(installed_target, check_same_thread=False)
    else:
        own = psycopg.connect(installed_target)

    def consume():
        for event in orders.consume("c", stop=stop, poll_s=0.05):
            orders.save_offset("c", event.offset, after=event.after, tx=own)

    with closing(own), alkstore.open(installed_target, busy_timeout_s=0.2) as store:
        orders = store.stream("orders")
        orders.publish(1)
        with ThreadPoolExecutor(1) as pool:
            loop = pool.submit(consume)
            try:
                until(lambda: "commit it before the next iteration" in caplog.text)
            finally:
                stop.set()
                own.commit()
        loop.result()
        assert orders.read("c") == []


@pytest.mark.parametrize(
    ("call", "age_s", "warnings"),
    [("checkpoint", 250, 1), ("checkpoint", 100, 0), ("ack", 250, 0), ("prefetched", 250, 0)],
)
def test_a_lock_that_endangers_a_claim_is_logged_once(pg_url, caplog, call, age_s, warnings):
    with alkstore.open(pg_url) as store, store._engine.session("w") as session:
        store.queue("emails").enqueue(None)
        job = store.queue("emails").claim_one("w")
        claimed = ClaimedJob(job, time.monotonic() - age_s)
        if call != "prefetched":
            claimed.started_at = time.monotonic()
        with store.transaction() as tx:
            assert job.ack(tx=tx) if call == "ack" else job.set_progress(1, tx=tx)
            for _ in range(2):
                send_heartbeats(store._engine, session, [claimed])
    assert caplog.text.count("blocks its heartbeats") == warnings


@pytest.mark.slow
def test_a_queue_loop_that_outlasts_its_claim_is_told_so(store, caplog):
    queue = store.queue("emails", visibility_timeout_s=1, max_attempts=100)
    job_id = queue.enqueue(None)
    with closing(queue.consume("w")) as jobs:
        job, received_at = next(jobs), time.monotonic()
        until(lambda: time.monotonic() > received_at + 1)
        until(lambda: queue.get_job(job_id).condition == "lapsed")
        assert not job.ack()
    assert caplog.text.count("consume() sends no heartbeats") == 1


def test_a_cancellation_is_not_taken_for_a_slow_loop(store, caplog):
    queue = store.queue("emails")
    job_id = queue.enqueue(None)
    with closing(queue.consume("w")) as jobs:
        job = next(jobs)
        assert queue.cancel(job_id)
        assert not job.ack()
    assert "heartbeats" not in caplog.text
