"""What the main workloads send to PostgreSQL. Timers are off, so speed has no effect."""

import logging
import re
import time
from contextlib import closing
from functools import partial
from itertools import count, pairwise
from math import inf
from statistics import median
from urllib.parse import urlsplit

import pytest

import alkstore
from alkstore.tasks import App
from alkstore.worker import completer
from alkstore.worker.dispatcher import Dispatcher
from alkstore.worker.in_flight import InFlight
from tests.harness.proxy import Proxy
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S

JOBS = 1000
IN_THE_BACKGROUND = re.compile(rb"mute|wake_channel|_lock\b|schedule")


@pytest.fixture
def messages():
    return []


@pytest.fixture
def app(pg_url, messages, monkeypatch):
    def observe(message):
        if b"alkstore." in message.sql and not IN_THE_BACKGROUND.search(message.sql):
            messages.append(message)

    monkeypatch.setattr(completer, "_BATCH_WINDOW_S", LONG_S)
    monkeypatch.setattr(completer, "_BUSY_WINDOW_S", LONG_S)
    monkeypatch.setattr("alkstore._consume.tenant_listing._FIND_TENANTS_S", LONG_S)
    monkeypatch.setattr("alkstore._consume.failures._LATE_REPLY_S", LONG_S)
    monkeypatch.setattr(InFlight, "starts_in", lambda self, seconds: 10**6)
    monkeypatch.setattr(InFlight, "_stale_at", lambda self: inf)
    # Each round then settles all jobs of the one before, whichever thread is faster.
    monkeypatch.setattr(InFlight, "_overlap", lambda self: 0)
    monkeypatch.setattr(
        InFlight, "capacity", lambda self, **_: 0 if self._prefetched or self._running else 100
    )
    with (
        Proxy("127.0.0.1", urlsplit(pg_url).port, observer=observe) as proxy,
        closing(App(proxy.url(pg_url), name="counts")) as app,
    ):
        yield app


def statements_and_commits(messages):
    return sum(m.request is None for m in messages), sum(m.ends_transaction for m in messages)


@pytest.mark.parametrize(
    ("features", "expected"),
    [("", 10), ("result", 10), ("retries", 10), ("retries log", 10), ("tenants result", 10)],
)
def test_the_statements_of_a_worker_for_1000_tasks(app, messages, caplog, features, expected):
    caplog.set_level(logging.INFO if "log" in features else logging.WARNING, "alkstore")
    calls, marks, stop = count(), [], alkstore.StopToken()
    app.history("default", keep_s=600)
    app.limit("default", concurrency=50, per_tenant=True)

    @app.task(name="job", keep_result="result" in features)
    def job(n: int) -> int | None:
        if (call := next(calls)) in (150, 150 + JOBS):
            marks.append(len(messages))
        if call == 150 + JOBS:
            stop.set()
        if "retries" in features and n % 10 == 0:
            raise alkstore.Retry("later", delay_s=LONG_S)
        return n if "result" in features else None

    for tenant in range(10):
        task = job.using(tenant=tenant) if "tenants" in features else job
        task.enqueue_batch(task.prepare(n) for n in range(200))
    quiet = {"check_in": False, "sweep_s": None, "heartbeat": False, "stop_cancelled": False}
    app.worker(stop=stop, poll_s=LONG_S, scheduler=False, **quiet).run()
    assert statements_and_commits(messages[slice(*marks)]) == pytest.approx(
        (expected, expected), abs=3
    )


def test_an_enqueue_is_one_statement_however_many_tasks_it_has(app, messages):
    @app.task(name="job")
    def job(n: int) -> None: ...

    def await_enqueues(number):
        """The proxy reports a message only after it has forwarded it."""
        enqueues = partial(filter, lambda message: b"alkstore.enqueue" in message.sql, messages)
        until(lambda: min(statements_and_commits([*enqueues()])) >= number)

    job.enqueue(0)
    await_enqueues(1)
    messages.clear()
    job.enqueue(1)
    job.enqueue_batch(job.prepare(n) for n in range(JOBS))
    await_enqueues(2)
    assert statements_and_commits(messages) == (2, 2)


def test_a_job_that_cannot_be_prefetched_takes_one_pass_of_the_dispatcher(pg_url, monkeypatch):
    passes, marks, run_round = count(), [], Dispatcher._run_round
    monkeypatch.setattr(Dispatcher, "_run_round", lambda *args: (next(passes), run_round(*args)))

    def handler(job):
        marks.append(next(passes))
        time.sleep(0.005)  # the dispatcher has time for a second pass

    with alkstore.open(pg_url) as store:
        store.queue("q", max_attempts=1).enqueue_batch(range(60))
        alkstore.Worker(store, {"q": handler}, burst=True).run()
    assert median(later - earlier - 1 for earlier, later in pairwise(marks)) == 1
