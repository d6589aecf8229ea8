"""Payloads near SQLite's length limit, which these tests lower from a billion bytes."""

import json
import sqlite3
import threading
from contextlib import closing

import pytest

import alkstore
from alkstore import StopToken
from alkstore.testing import drain
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import is_gone, running

LONGEST = 100_000
FITS = '"' * 45_000  # 90,000 bytes as JSON, and 180,000 when that is escaped again
UNREADABLE = "x" * 200_000
REASON = "the payload could not be read, and may be too large: DataError: string or blob too big"


@pytest.fixture
def store(sqlite_path):
    with alkstore.open(sqlite_path) as store:
        yield store


def lower_the_limit(store):
    with store.transaction() as tx:
        tx.connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, LONGEST)


def by_worker(store, last):
    seen = []
    with running(store, {"q": lambda job: seen.append(job.payload)}):
        until(lambda: is_gone(store.queue("q"), last))
    return seen


def by_consume(store, last):
    seen, stop = [], StopToken()
    timer = threading.Timer(60, stop.set)  # a blocked queue fails the test instead of hanging it
    timer.start()
    for job in store.queue("q").consume("w", batch=10, stop=stop):
        seen.append(job.payload)
        if job.id == last:
            stop.set()
    timer.cancel()
    return seen


def by_claim_one(store, last):
    return [job.payload for job in iter(lambda: store.queue("q").claim_one("w"), None)]


def by_claim_batch(store, last):
    return [job.payload for job in store.queue("q").claim_batch("w", 10)]


def by_claim_in_a_transaction(store, last):
    with store.transaction() as tx:
        return [job.payload for job in store.queue("q").claim_batch("w", 10, tx=tx)]


def by_drain(store, last):
    seen = []
    drain(store, {"q": lambda job: seen.append(job.payload)})
    return seen


@pytest.mark.parametrize(
    "take",
    [by_worker, by_consume, by_claim_one, by_claim_batch, by_claim_in_a_transaction, by_drain],
)
def test_large_jobs_are_delivered_or_dead_with_the_reason(store, sqlite_path, take):
    queue = store.queue("q", max_attempts=1)
    first, *_, last = queue.enqueue_batch([UNREADABLE, FITS, "small", FITS, FITS])
    lower_the_limit(store)
    assert take(store, last) == [FITS, "small", FITS, FITS]
    with alkstore.open(sqlite_path) as other:
        dead = [(job.id, job.last_error, job.payload) for job in other.queue("q").dead_jobs()]
    assert dead == [(first, REASON, UNREADABLE)]


def test_claim_one_does_not_spend_every_attempt_of_an_unreadable_job(store, sqlite_path):
    queue = store.queue("q", max_attempts=1000, backoff_base_s=0)
    job_id = queue.enqueue(UNREADABLE)
    lower_the_limit(store)
    assert queue.claim_one("w") is None
    with alkstore.open(sqlite_path) as other:
        job = other.queue("q").get_job(job_id)
    assert (job.state, job.attempts, job.retry_error) == ("pending", 2, REASON)


def test_jobs_and_events_are_read_without_being_escaped(store):
    queue, stream = store.queue("q"), store.stream("s")
    job_ids = queue.enqueue_batch([FITS] * 3)
    stream.subscribe("c")
    stream.publish_batch([FITS] * 3)
    lower_the_limit(store)
    assert queue.get_job(job_ids[0]).payload == FITS
    for job in queue.claim_batch("w", 3):
        job.fail()
    for found in (queue.dead_jobs(), stream.read("c"), stream.read_after(0)):
        assert [one.payload for one in found] == [FITS] * 3


def test_the_json_of_a_claim_leaves_out_a_job_that_cannot_fit(store, sqlite_path):
    _, fits, small = store.queue("q").enqueue_batch([FITS, "x" * 90_000, "small"])
    with closing(sqlite3.connect(sqlite_path, isolation_level=None)) as connection:
        [(view,)] = connection.execute(
            "SELECT sql FROM sqlite_schema WHERE name = 'alkstore_claimed_json'"
        )
        connection.execute("DROP VIEW alkstore_claimed_json")
        connection.execute(view.replace("499000000", "49000").replace("999000000", "99000"))
        connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, LONGEST)
        [(jobs,)] = connection.execute("""
            INSERT INTO alkstore_claim(queue, worker_id, n) VALUES ('q', 'w', 3)
            RETURNING (SELECT jobs FROM alkstore_claimed_json)""")
        assert [job["job_id"] for job in json.loads(jobs)] == [fits, small]
        attempts = connection.execute("SELECT attempts FROM alkstore_jobs").fetchall()
    assert attempts == [(1,)] * 3


def test_the_brief_view_leaves_out_a_payload_of_more_than_2000_bytes(store):
    store.queue("q").enqueue_batch(["x" * 1998, "x" * 1999])
    with store.transaction() as tx:
        store.queue("q").claim_batch("w", 2, tx=tx)
        rows = tx.connection.execute("SELECT job_id, length(payload) FROM alkstore_claimed_brief")
        assert sorted(rows) == [(1, 2000), (2, None)]
