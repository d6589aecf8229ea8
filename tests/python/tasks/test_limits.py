"""`App.limit` declares a limit, and the app's worker stores it before it claims a job."""

import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import timedelta

import pytest

from alkstore import AlkstoreError, InvalidName, InvalidOption, Limit, StopToken
from alkstore.tasks import App, current_job
from tests.python.helpers.waiting import until


def declare(app, queue="sms", **limit):
    """Declare a limit and a task. The returned list gets `job.limited` of each run."""
    runs = []
    app.limit(queue, **limit)
    return app.task(lambda: runs.append(current_job().limited), queue=queue), runs


@pytest.mark.parametrize(
    ("limit", "message"),
    [
        ({"concurrency": 0}, "concurrency must be from 1 to 1000, not 0"),
        ({"concurrency": 1001}, "concurrency must be from 1 to 1000, not 1001"),
        ({"concurrency": True}, "concurrency must be an integer"),
        ({"rate": 0.5}, "rate must be an integer, not 0.5"),
        ({"rate": 1_000_001}, "rate must be from 1 to 1000000"),
        ({"rate": 1, "per_s": 0}, "per_s must be from 1 to 2147483647"),
        ({"rate": 1, "per_s": "1m"}, "per_s must be"),
        ({"concurrency": 1, "per_s": 60}, "there is no rate"),
        ({"shared": 10}, "shared must be True or False, not 10"),
        ({"shared": True, "per_tenant": True}, "declare two limits"),
    ],
)
def test_an_invalid_limit_fails_where_it_is_declared(limit, message):
    with pytest.raises(InvalidOption, match=message):
        App().limit("sms", **limit)


def test_declaring_checks_the_queue_and_opens_no_database(tmp_path):
    app = App(tmp_path / "app.db")
    app.limit("sms", rate=10)
    app.limit("sms", rate=10, per_s=1)
    with pytest.raises(InvalidOption, match="already declares"):
        app.limit("sms", concurrency=3)
    app.limit("sms", shared=True, rate=20)
    with pytest.raises(InvalidOption, match="queue 'sms' and its tenants together"):
        app.limit("sms", shared=True, rate=30)
    with pytest.raises(InvalidOption, match="declare it for 'sms'"):
        app.limit("sms/tenant=acme", shared=True, rate=1)
    with pytest.raises(InvalidName):
        app.limit("", rate=10)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
@pytest.mark.parametrize("scheduler", [True, False])
def test_the_first_job_is_limited(engine_app, scheduler):
    task, runs = declare(engine_app, concurrency=1000, rate=1_000_000, per_s=timedelta(minutes=1))
    task.enqueue()
    engine_app.worker(burst=True, scheduler=scheduler).run()
    assert runs == [True]
    assert engine_app.store.queue("sms").get_limit() == Limit(1000, 1_000_000, 60)


def test_only_a_declaration_without_values_removes_a_limit(engine_app):
    queues = [engine_app.store.queue(name) for name in ("sms", "undeclared")]
    for queue in queues:
        queue.set_limit(rate=5)
    declare(engine_app)
    engine_app.worker(burst=True).run()
    assert [queue.get_limit() for queue in queues] == [None, Limit(None, 5, 1)]


def test_a_shared_limit_covers_tenants_and_is_removed_separately(engine_app, caplog):
    task, runs = declare(engine_app, shared=True, concurrency=1)
    engine_app.limit("sms", rate=1000)
    engine_app.limit("removed", shared=True)
    removed = engine_app.store.queue("removed")
    assert removed.set_limit(rate=1)
    assert removed.set_shared_limit(rate=2)
    for tenant in ("a", "b", None):
        task.using(tenant=tenant).enqueue()
    engine_app.worker(burst=True, concurrency=3).run()
    assert (runs, caplog.messages) == ([True] * 3, [])
    assert engine_app.store.queue("sms").get_shared_limit() == Limit(1, None, None)
    assert (removed.get_limit(), removed.get_shared_limit()) == (Limit(None, 1, 1), None)


def test_a_limit_is_stored_for_a_queue_without_tasks(app):
    declare(app, rate=1)
    app.limit("smss", rate=2)
    app.worker(burst=True).run()
    assert [app.store.queue(name).get_limit().rate for name in ("sms", "smss")] == [1, 2]


@pytest.mark.slow
@pytest.mark.parametrize("shared", [False, True])
def test_a_worker_role_needs_the_limit_to_be_stored(roles, caplog, shared):
    with closing(App(roles.create("worker"))) as app, closing(App(roles.pg_url)) as owner:
        task, runs = declare(app, "ada's", concurrency=3, rate=10, shared=shared)
        owner.store.queue("ada's").enqueue({"task": task.name})
        with pytest.raises(AlkstoreError, match="grant_operator") as refused:
            app.worker(burst=True, scheduler=False).run()
        assert runs == []

        app.worker(["other"], burst=True, scheduler=False).run()
        assert caplog.messages == [str(refused.value)]

        roles.owner.execute(str(refused.value).partition("as an operator: ")[2])
        app.worker(burst=True, scheduler=False).run()
        assert runs == [True]


def test_a_role_that_cannot_read_limits_is_told_what_to_grant(roles):
    with closing(App(roles.create("producer"))) as app:
        declare(app, rate=10)
        with pytest.raises(AlkstoreError, match=r"cannot run jobs.*grant_worker"):
            app.worker(burst=True).run()


@pytest.mark.parametrize("is_stopped", [False, True])
def test_the_worker_waits_for_a_busy_database(sqlite_path, caplog, is_stopped):
    stop = StopToken()
    with closing(App(sqlite_path, busy_timeout_s=0.01)) as app, ThreadPoolExecutor(1) as pool:
        task, runs = declare(app, concurrency=1)
        task.enqueue()
        with closing(sqlite3.connect(sqlite_path, timeout=60)) as other:
            other.execute("BEGIN IMMEDIATE")
            worker = pool.submit(app.worker(burst=True, scheduler=False, stop=stop).run)
            until(lambda: "cannot register the worker" in caplog.text)
            if is_stopped:
                stop.set()
                worker.result(60)
        worker.result(60)
        assert runs == ([] if is_stopped else [True])
