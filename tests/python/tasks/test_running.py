"""How a worker runs tasks, and what it does with jobs that it cannot run."""

import asyncio
import logging
import re
import threading
from contextlib import closing, contextmanager
from datetime import timedelta
from uuid import UUID

import aiosqlite
import pytest
from pydantic import TypeAdapter, ValidationError

from alkstore import RawJson, Retry
from alkstore.tasks import App, current_job
from alkstore.tasks.core.schedules.periodic import stored_schedules
from alkstore.testing import _Jobs, adrain, drain
from tests.python.helpers.clock import Clock
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import LONG_S, execute


@contextmanager
def running(worker):
    thread = threading.Thread(target=worker.run, daemon=True)
    thread.start()
    try:
        yield
    finally:
        worker.stop.set()
        thread.join(60)
    assert not thread.is_alive()


def test_sync_and_async_tasks_share_a_queue_and_see_their_jobs(engine_app):
    results = {}

    @engine_app.task
    def plain():
        with engine_app.store.transaction() as tx:
            results[current_job().id] = current_job().ack(tx=tx)

    @engine_app.task
    async def awaited():
        results[current_job().id] = await current_job().ack()

    expected = {task.enqueue(): True for task in (plain, awaited, plain, awaited)}
    engine_app.worker(burst=True, concurrency=2).run()
    assert results == expected
    with pytest.raises(RuntimeError, match="outside a running task"):
        current_job()


def test_an_async_task_acks_in_its_own_transaction(sqlite_path):
    attempts = []

    async def pay():
        job = current_job()
        async with aiosqlite.connect(sqlite_path) as tx:
            attempts.append(await job.ack(tx=tx))
            if job.counted_attempt == 1:
                raise Retry(delay_s=0)  # rolls back the ack
            await tx.commit()

    with closing(App(sqlite_path)) as app:
        job_id = app.task(pay).enqueue()
        app.worker(burst=True).run()
        assert (attempts, app.store.queue("default").get_job(job_id)) == ([True, True], None)


def test_sql_can_enqueue_a_task(engine_app, engine):
    received = []

    @engine_app.task(name="welcome")
    def welcome(user: UUID | None = None):
        received.append(user)

    user = UUID(int=1)
    for rest in [
        "",
        ', "args": null',
        f', "args": ["{user}"]',
        f', "kwargs": {{"user": "{user}"}}',
    ]:
        values = f"""('default', '{{"task": "welcome"{rest}}}')"""
        call = "INSERT INTO alkstore_enqueue (queue, payload) VALUES"
        execute(
            engine_app.store,
            f"{call if engine == 'sqlite' else 'SELECT alkstore.enqueue'} {values}",
        )
    assert drain(engine_app) == 4
    assert received == [None, None, user, user]


@pytest.mark.parametrize(
    ("payload", "reason"),
    [
        ("[1]", "must be a JSON object"),
        ('{"args": [1]}', "must be a JSON object"),
        ('{"task": "add", "args": "[1]"}', '"args" of task .add. must be a JSON array'),
        ('{"task": "add", "kwargs": [1]}', '"kwargs" of task .add. must be a JSON object'),
        ('{"task": "add"}', "task 'add': missing a required argument: 'number'"),
        ('{"task": "add", "args": ["x"]}', "task 'add': number: Input should be a valid integer"),
    ],
)
def test_an_invalid_job_is_dead_lettered_with_the_reason(app, payload, reason):
    @app.task(name="add")
    def add(number: int):
        pytest.fail("the task ran")

    queue = app.store.queue("default")
    queue.enqueue(RawJson(payload))
    drain(app)
    [dead] = queue.dead_jobs()
    assert dead.attempts == 1
    assert re.search(reason, dead.last_error)


def test_an_unknown_task_is_retried_for_as_long_as_a_deploy_takes(engine_app, target, caplog):
    engine_app.task(lambda: None)
    queue, clock = engine_app.store.queue("default"), Clock(target)
    job_id = queue.enqueue({"task": "os.abort"})
    for wait_s, next_run_s in [(0, 60), (60, 660)]:
        clock.advance(wait_s)
        assert drain(engine_app) == 1
        job = queue.get_job(job_id)
        assert job.run_at - job.created_at == timedelta(seconds=next_run_s)
    assert "unknown task 'os.abort'" in job.retry_error
    assert "unknown task 'os.abort'" in caplog.text
    received = []
    engine_app.task(lambda: received.append(current_job().id), name="os.abort")
    clock.advance(600)
    drain(engine_app)
    assert received == [job_id]


def test_a_validation_error_in_the_task_is_an_ordinary_failure(app):
    job_id = app.task(lambda: TypeAdapter(int).validate_python("x")).enqueue()
    with pytest.raises(ValidationError):
        drain(app)
    assert app.store.queue("default").get_job(job_id).state == "pending"


def test_attempts_are_logged_and_the_traceback_is_stored(app, caplog):
    @app.task(name="flaky", backoff_base_s=0, max_attempts=2)
    def flaky(failures: int):
        if current_job().counted_attempt <= failures:
            raise ValueError("no route")

    queue = app.store.queue("default")
    flaky.enqueue(1)
    queue.claim_one("test").release()
    with caplog.at_level(logging.DEBUG, "alkstore.tasks"):
        app.worker(burst=True).run()
    lines = [(r.levelname, r.getMessage()) for r in caplog.records if r.name == "alkstore.tasks"]
    assert [(level, re.sub(r"\d+\.\d+ s", "T", text)) for level, text in lines] == [
        ("DEBUG", "task flaky (job 1, attempt 1) started"),
        (
            "WARNING",
            "task flaky (job 1, attempt 1) failed with ValueError after T in queue 'default': "
            "ValueError: no route "
            "(job 1 in queue 'default', attempt 1: the handler raised an exception)",
        ),
        ("DEBUG", "task flaky (job 1, attempt 2) started"),
        ("INFO", "task flaky (job 1, attempt 2) succeeded in T"),
    ]
    flaky.enqueue(2)
    app.worker(burst=True).run()
    first_line, _, rest = queue.dead_jobs()[0].last_error.partition("\n")
    assert first_line == "ValueError: no route"
    assert "in flaky" in rest


def test_a_task_has_its_own_time_limit(app):
    @app.task(timeout_s=0.01, max_attempts=1)
    async def hang():
        await asyncio.Event().wait()

    hang.enqueue()
    app.worker(burst=True, timeout_s=LONG_S).run()
    assert "longer than 0.01 s" in app.store.queue("default").dead_jobs()[0].last_error


@pytest.mark.slow
def test_cancelling_stops_a_running_coroutine(app):
    events = []

    @app.task(visibility_timeout_s=3)
    async def hang():
        events.append("started")
        try:
            await asyncio.Event().wait()
        finally:
            events.append("stopped")

    job_id = hang.enqueue()
    with running(app.worker()):
        until(lambda: events)
        assert hang.cancel(job_id)
        until(lambda: "stopped" in events)


def test_a_worker_can_serve_a_queue_that_no_task_declares(app):
    received = []
    task = app.task(lambda: received.append(current_job().queue))
    task.enqueue()
    task.using(queue="tenant 7").enqueue()
    app.worker(["tenant 7"], burst=True).run()
    assert received == ["tenant 7"]


def test_a_worker_runs_periodic_tasks_with_their_options(app):
    priorities = []
    app.task(lambda: priorities.append(current_job().priority), schedule="@every 1s", priority=7)
    app.worker(burst=True, scheduler=False).run()
    assert execute(app.store, "SELECT name FROM alkstore_schedules") == []
    with running(app.worker()):
        assert until(lambda: priorities)[0] == 7


def test_a_worker_for_some_queues_removes_the_apps_obsolete_schedules_in_all_queues(target):
    for schedule, expected in (("@every 1h", 1), (None, 0)):
        with closing(App(target, name="shop")) as app:
            app.task(lambda: None, name="report", queue="reports", schedule=schedule)
            app.task(lambda: None, name="send", queue="emails")
            app.worker(["emails"], burst=True).run()
            assert len(stored_schedules(app.store)[1]) == expected


def test_adrain_runs_async_tasks_in_the_callers_loop(app):
    loops = []

    @app.task
    async def task():
        loops.append(asyncio.get_running_loop())

    async def main():
        await task.aenqueue()
        assert await adrain(app) == 1
        assert loops == [asyncio.get_running_loop()]

    asyncio.run(main())


def test_drain_in_a_running_loop_names_adrain_and_uses_no_attempt(engine_app):
    @engine_app.task(max_attempts=1)
    async def welcome() -> None: ...

    async def main():
        welcome.enqueue()
        with pytest.raises(RuntimeError, match=r"use `await adrain\(app\)`"):
            drain(engine_app)
        assert await adrain(engine_app) == 1

    asyncio.run(main())


def test_fast_forward_does_not_skip_over_a_job_that_has_just_become_due(
    engine_app, target, monkeypatch
):
    def ready_then_tick(self):
        yield from ready(self)
        clock.advance(1)

    clock, ready, ran = Clock(target), _Jobs._ready, []
    note = engine_app.task(lambda delay_s: ran.append(delay_s), name="note")
    for delay_s in (3600, 1):
        note.using(delay_s=delay_s).enqueue(delay_s)
    monkeypatch.setattr(_Jobs, "_ready", ready_then_tick)
    drain(engine_app, fast_forward=True)
    assert ran == [1, 3600]
