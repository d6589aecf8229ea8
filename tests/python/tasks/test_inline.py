"""Inline mode: a task has run when its enqueue call returns."""

import asyncio
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, closing, contextmanager
from contextvars import ContextVar
from unittest import mock

import aiosqlite
import psycopg
import pytest

from alkstore import Fail, InvalidOption, Snooze
from alkstore.tasks import App, current_job
from alkstore.testing import drain, enqueued, use_database
from tests.python.helpers.clock import Clock


@pytest.fixture
def app(engine_app):
    engine_app.inline = True
    return engine_app


@pytest.fixture
def ran():
    return []


@pytest.fixture
def note(app, ran):
    return app.task(lambda value: ran.append(value), name="note")


def test_a_task_has_its_job_middleware_and_result(app, ran):
    app.history(keep_s=60)
    app.limit("default", rate=1, per_s=3600, per_tenant=True)
    app.store.queue("default").tenant("7").set_limit(rate=1, per_s=3600)

    @app.use
    @contextmanager
    def middleware(context):
        yield
        ran.append("attempt" if context.job else "enqueue")

    @app.task(keep_result=True)
    def work() -> str:
        assert current_job().set_progress(1)
        return current_job().tenant

    for options in ({}, {"delay_s": 600}, {"debounce_s": 600, "unique_key": "k"}):
        task = work.using(tenant=7, **options)
        assert task.get_status(task.enqueue()).result == "7"
    assert ran == ["enqueue", "attempt"] * 3


def test_the_last_error_propagates_after_the_hook_and_the_parent(app, ran, note):
    app.on_dead(lambda dead: note.enqueue("dead"))

    @app.task(max_attempts=2, backoff_base_s=600)
    def broken(error: str):
        ran.append(current_job().counted_attempt)
        raise {"key": KeyError, "fail": Fail, "snooze": Snooze(0)}[error]

    with pytest.raises(KeyError):
        note.after([broken.prepare("key")], always=True).enqueue("parent")
    broken.enqueue("fail")
    broken.enqueue("snooze")
    assert ran == [1, 2, "parent", "dead", 1, "dead", 1]
    assert enqueued(broken) == [{"error": "snooze"}]


def test_errors_can_be_only_logged():
    with closing(App(":memory:", inline=True, inline_raises=False)) as app:
        broken = app.task(lambda: 1 / 0, name="broken")
        assert broken.get_status(broken.enqueue()).state == "dead"
        with use_database(app, ":memory:"):
            assert broken.get_status(broken.enqueue()).state == "dead"
    with pytest.raises(InvalidOption, match="inline must be True or False"):
        App(inline="false")


def test_older_and_blocked_jobs_stay_in_the_queue(app, ran, note, caplog):
    app.inline = False
    note.using(serial_key="k").enqueue("old")
    with mock.patch.object(app, "inline", True):
        note.enqueue("new")
        note.using(serial_key="k").enqueue("behind")
        app.store.queue("default").pause()
        note.enqueue("paused")
        app.store.queue("default").resume()
    assert (ran, app.inline) == (["new"], False)
    assert caplog.text.count("did not run inline") == 2
    assert drain(app) == 3


def count_calls(app, action):
    engine = app.store._engine
    with mock.patch.object(engine, "execute", wraps=engine.execute) as execute:
        action()
    return execute.call_count


def test_older_jobs_are_not_claimed_and_cost_no_calls(app, ran, note):
    queue = app.store.queue("default")
    older = queue.enqueue_batch(range(200))
    # enqueue, get_job, claim_job, heartbeat and ack
    assert count_calls(app, lambda: note.enqueue("new")) == 5
    assert ran == ["new"]
    assert [(job.id, job.attempt) for job in queue.claim_batch("w", 300)] == [(n, 1) for n in older]


def test_only_the_notice_of_the_calls_own_job_is_claimed(app, ran):
    app.on_dead(notice_queue="alerts")(lambda dead: ran.append("dead"))
    other, alerts = app.store.queue("other"), app.store.queue("alerts")
    other.set_dead_notice("alerts")

    @app.task
    def broken():
        alerts.enqueue({"job_id": "not a number"})
        other.enqueue(0)
        other.claim_one("w").fail()
        raise Fail

    broken.enqueue()
    assert (ran, [job.attempt for job in alerts.claim_batch("w", 9)]) == (["dead"], [1, 1])


def test_a_role_needs_only_the_grants_of_a_producer_and_worker(roles, ran):
    for url in (roles.pg_url, roles.create("producer", "worker")):  # the owner stores the settings
        with closing(App(url, inline=True, inline_raises=False)) as app:
            app.on_dead(lambda dead: ran.append("dead"))
            app.task(lambda: 1 / 0, name="broken").enqueue()
    assert ran == ["dead"] * 2


def test_a_task_can_outlast_its_visibility_timeout(app, ran, installed_target):
    clock, queue = Clock(installed_target), app.store.queue("default")

    @app.task
    def slow():
        clock.advance(3600)
        ran.append(queue.claim_one("another worker"))

    assert queue.get_job(slow.enqueue()) is None
    assert ran == [None]


def test_the_jobs_of_a_call_run_in_claim_order(app, ran, note, installed_target):
    Clock(installed_target)
    calls = [
        note.using(delay_s=60, priority=9).prepare("delayed"),
        note.after([note.prepare("child")]).prepare("parent"),
        note.using(serial_key="k").prepare("first of key"),
        note.prepare("plain"),
        note.using(serial_key="k", priority=2).prepare("second of key"),
        note.using(priority=-1).prepare("low"),
        note.using(priority=1).prepare("high"),
    ]
    note.after(calls).enqueue("end")
    assert ran == [
        *("high", "first of key", "second of key", "plain"),
        *("child", "parent", "low", "delayed", "end"),
    ]


@pytest.mark.parametrize("engine", ["sqlite"])
@pytest.mark.parametrize("options", [{}, {"delay_s": 60}, {"serial_key": "k"}])
def test_the_calls_for_a_batch_grow_linearly(app, note, options):
    def calls(n):
        parents = [note.after([note.using(**options).prepare(0)]).prepare(0) for _ in range(n)]
        return count_calls(app, lambda: note.after(parents).enqueue(0))

    assert calls(30) <= 3 * calls(10)


def test_tasks_enqueue_other_tasks(app, ran, note):
    broken = app.task(lambda: 1 / 0, name="broken")

    @app.task
    def outer():
        note.using(serial_key="k").enqueue("same key")
        note.enqueue("inner")
        broken.enqueue()
        app.continue_with([note.prepare("continuation")])
        ran.append("outer")

    with pytest.raises(ZeroDivisionError):
        note.after([outer.using(serial_key="k").prepare()]).enqueue("parent")
    assert (ran[:2], set(ran[2:])) == (["inner", "outer"], {"same key", "continuation", "parent"})
    assert ran.index("continuation") < ran.index("parent")


def test_inner_calls_claim_each_job_of_a_bulk_enqueue_once(app, ran, note):
    outer = app.task(lambda n: note.enqueue([n, current_job().attempt]), name="outer")
    outer.enqueue_batch(outer.prepare(n) for n in range(5))
    assert ran == [[n, 1] for n in range(5)]


def test_an_endless_chain_is_stopped(app, ran, monkeypatch):
    monkeypatch.setattr("alkstore.tasks.core.inline.mode._MAX_GENERATIONS", 30)

    @app.task
    def poll():
        ran.append(1)
        poll.using(delay_s=60).enqueue()

    with pytest.raises(RuntimeError, match="enqueues itself forever"):
        poll.enqueue()
    assert len(ran) == 30


@pytest.mark.slow
def test_tasks_join_the_callers_transaction(app, ran, note, engine, installed_target):
    app.history(keep_s=60)

    @app.task
    def sync_task():
        async_task.enqueue()
        app.continue_with([note.prepare(3)])

    @app.task
    async def async_task():
        assert await current_job().set_progress(1)
        await note.aenqueue(1)
        await app.acontinue_with([note.prepare(2)])

    async def in_async_transaction():
        connect = aiosqlite.connect if engine == "sqlite" else psycopg.AsyncConnection.connect
        tx = await connect(installed_target)
        try:
            return await sync_task.using(tx=tx).aenqueue()
        finally:
            await tx.close()

    connect = sqlite3.connect if engine == "sqlite" else psycopg.connect
    with closing(connect(installed_target)) as tx:
        job_id = sync_task.using(tx=tx).enqueue()
    assert note.get_status(job_id).state == "unknown"
    assert note.get_status(asyncio.run(in_async_transaction())).state == "unknown"
    with app.store.transaction() as tx:
        job_id = sync_task.using(tx=tx).enqueue()
    assert note.get_status(job_id).state == "succeeded"
    autocommit = {"isolation_level": None} if engine == "sqlite" else {"autocommit": True}
    with closing(connect(installed_target, **autocommit)) as tx:
        sync_task.using(tx=tx).enqueue()
    assert ran == [1, 2, 3] * 4


def test_async_code_can_enqueue_and_cancel(app, ran):
    started = asyncio.Event()

    @app.task
    async def nest(depth: int):
        ran.append(asyncio.get_running_loop())
        if depth:
            nest.enqueue(depth - 1)

    @app.task
    async def hang():
        started.set()
        await asyncio.Event().wait()

    async def main():
        await nest.aenqueue(2)
        assert (ran[0], len(ran)) == (asyncio.get_running_loop(), 3)
        call = asyncio.create_task(hang.aenqueue())
        await started.wait()
        call.cancel()
        with pytest.raises(asyncio.CancelledError):
            await call

    asyncio.run(main())
    assert enqueued(hang) == [{}]


def test_threads_run_their_own_jobs_and_share_the_lifespan(app, ran):
    client, barrier, threads = ContextVar("client"), threading.Barrier(4), {}

    @app.lifespan
    @asynccontextmanager
    async def lifespan():
        ran.append("open")
        client.set("client")
        yield
        ran.append("close")

    @app.task(max_attempts=1)
    def work(n: int):
        threads[n] = threading.get_ident(), client.get()
        if n < 4:
            barrier.wait(30)

    def call(n):
        work.using(serial_key="k" if n > 12 else None).enqueue(n)
        assert threads[n] == (threading.get_ident(), "client")

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(call, range(4)))
        assert ran == ["open", "close"]
        list(pool.map(call, range(4, 24)))
