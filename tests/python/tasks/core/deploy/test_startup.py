"""Workers and stream consumers retry transient errors at startup, until they are stopped."""

import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from itertools import count

import psycopg
import pytest

import alkstore
from alkstore import Busy, StopToken, Unavailable
from alkstore._engines.retries import Backoff
from alkstore.tasks import App, Daily
from alkstore.tasks.core.deploy import startup
from alkstore.tasks.core.schedules.periodic import stored_schedules
from tests.python.helpers.consumers import StreamConsumerThread
from tests.python.helpers.waiting import until


@contextmanager
def write_lock(path):
    with closing(sqlite3.connect(path, timeout=60)) as other:
        other.execute("BEGIN IMMEDIATE")
        yield


def declare(app, schedule="@every 5m", name="refresh"):
    """Declare a periodic task. The returned list gets an item for each run."""
    runs = []
    return app.task(lambda: runs.append(1), name=name, schedule=schedule), runs


@pytest.mark.slow
@pytest.mark.parametrize("error", [Busy, Unavailable])
@pytest.mark.sampled
def test_each_call_before_the_first_claim_is_retried(target, monkeypatch, error):
    monkeypatch.setattr(Backoff, "next_s", lambda _: 0)
    started = []

    def start(worker, stop, _):
        with worker._started(stop):
            started.append(failing)

    monkeypatch.setattr("alkstore.worker.worker._supervise", start)
    with closing(App(target, name="shop")) as old, closing(App(target, name="shop")) as new:
        declare(old, name="retired")
        declare(old, Daily("03:00", "UTC"), "moved")
        old.limit("default")
        declare(new, Daily("04:00", "UTC"), "moved")
        declare(new, Daily("05:00", "UTC"), "added")
        new.limit("default", concurrency=3)
        execute = new.store._engine.execute

        def fail_once(call):
            if next(calls) == failing:
                raise error("injected")
            return execute(call)

        monkeypatch.setattr(new.store._engine, "execute", fail_once)
        for failing in count():
            old.worker(burst=True).run()
            calls = count()
            new.worker(burst=True).run()
            assert started[-2:] == [failing, failing]
            assert sorted(stored_schedules(old.store)[1]) == ["shop:added", "shop:moved"]
            assert old.store.queue("default").get_limit().concurrency == 3
            if next(calls) <= failing:
                break
    assert failing > 5


def test_a_conflict_with_another_workers_schedule_is_retried(pg_url, monkeypatch, caplog):
    monkeypatch.setenv("PGOPTIONS", r"-c default_transaction_isolation=repeatable\ read")
    waiting = "SELECT count(*) FROM pg_locks WHERE locktype = 'transactionid' AND NOT granted"
    with closing(App(pg_url)) as app, ThreadPoolExecutor(1) as pool:
        task, runs = declare(app)
        app.worker(burst=True).run()
        task.enqueue()
        with psycopg.connect(pg_url) as other:
            other.execute(
                "SELECT alkstore.schedule(name, '@every 9m', queue, payload) "
                "FROM alkstore.schedules"
            )
            worker = pool.submit(app.worker(burst=True).run)
            until(lambda: other.execute(waiting).fetchone() == (1,))
        worker.result(60)
    assert runs == [1]
    assert "cannot register the periodic tasks: could not serialize" in caplog.text


@pytest.mark.parametrize("burst", [True, False])
def test_a_stop_request_ends_the_retries(sqlite_path, caplog, burst):
    stop = StopToken()
    with closing(App(sqlite_path, busy_timeout_s=0.01)) as app, ThreadPoolExecutor(1) as pool:
        task, runs = declare(app)
        task.enqueue()
        with write_lock(sqlite_path):
            worker = pool.submit(app.worker(burst=burst, stop=stop).run)
            until(lambda: "cannot register the worker" in caplog.text or worker.done())
            stop.set()
            worker.result(60)
    assert runs == []


def test_other_errors_are_not_retried(monkeypatch):
    monkeypatch.setattr(startup, "register", lambda *_, **__: 1 / 0)
    with closing(App(":memory:")) as app:
        declare(app)
        with pytest.raises(ZeroDivisionError):
            app.worker(burst=True).run()


def test_a_stream_consumer_waits_for_a_busy_database(sqlite_path, caplog):
    with alkstore.open(sqlite_path, busy_timeout_s=0.01) as store:
        stream = store.stream("orders")
        stream.publish(1)
        with write_lock(sqlite_path):
            consumer = StreamConsumerThread(stream)
            until(lambda: "trying again" in caplog.text)
        with consumer:
            consumer.expect(1)
