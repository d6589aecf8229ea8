"""A worker warns once about each task whose jobs were enqueued without its options."""

import re
from contextlib import closing

import pytest

from alkstore import Fail, Retry
from alkstore.tasks import App, Cron, current_job
from tests.python.helpers.clock import Clock
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.workers import execute


@pytest.fixture
def run(caplog):
    """Runs a burst worker, and returns its warnings about options."""

    def run(app):
        caplog.clear()
        app.worker(burst=True, concurrency=4).run()
        return [message for message in caplog.messages if "lacks the options" in message]

    return run


def test_the_warning_gives_the_options_that_end_it(engine_app, engine, run):
    options = {"max_attempts": 1, "priority": 5, "backoff_base_s": 0}
    seen = []

    @engine_app.task(name="o'pay", overlap=False, **options)
    def pay():
        job = pay.get_job(current_job().id)
        seen.append([getattr(job, name) for name in (*options, "serial_key")])

    engine_app.store.queue("default").enqueue_batch([{"task": "o'pay"}] * 8)
    [warning] = run(engine_app)
    assert """task "o'pay", and has the default of 3 attempts""" in warning
    assert seen == [[3, 0, 5, None]] * 8
    call = """'default', '{"task": "o''pay"}'"""
    advised = dict(re.findall(r"(\w+)=(\d+|'.*')", warning))
    if engine == "sqlite":
        columns, values = ", ".join(advised), ", ".join(advised.values())
        sql = f"INSERT INTO alkstore_enqueue (queue, payload, {columns}) VALUES ({call}, {values})"
    else:
        arguments = ", ".join(f"{name} => {value}" for name, value in advised.items())
        sql = f"SELECT alkstore.enqueue({call}, {arguments})"
    execute(engine_app.store, sql)
    pay.enqueue()
    assert run(engine_app) == []
    assert seen[8:] == [[1, 5, 0, "overlap=o'pay"]] * 2


def test_each_task_gets_a_warning(run):
    async def nothing(): ...

    with closing(App(":memory:", max_attempts=20)) as app:
        app.task(nothing, name="a", overlap=False).using(max_attempts=3).enqueue()
        app.task(nothing, name="b", overlap=False, priority=1)
        queue = app.store.queue("default").tenant("acme")
        queue.enqueue({"task": "a", "args": [], "kwargs": {}}, serial_key="own")
        queue.enqueue({"task": "b", "explicit_attempts": True}, priority=2)
        first, second = sorted(run(app))
    assert first == (
        "job 2 in queue 'default/tenant=acme' lacks the options of task 'a', and has the default "
        "of 3 attempts: unless the job or its schedule is older than those options, enqueue it "
        "with the task's max_attempts=20, serial_key='overlap=a'"
    )
    assert "task 'b', and has no serial key" in second


@on_sqlite
def test_jobs_with_the_intended_options_cause_no_warning(installed_target, run):
    clock, seen = Clock(installed_target), []
    with closing(App(installed_target, name="shop", max_attempts=20)) as app:
        app.on_dead(lambda dead: seen.append("notice"))

        @app.task(overlap=False, schedule="@every 1h")
        def dies():
            raise Retry("again", 0) if current_job().attempt == 1 else Fail("no")

        note = app.task(lambda: seen.append(current_job().max_attempts), name="note")
        three = note.using(max_attempts=3)
        three.using(priority=1).enqueue()
        three.using(unique_key="k", debounce_s=0).enqueue()
        note.enqueue_batch([note.prepare(), three.prepare()])
        three.after([three.prepare()]).enqueue()
        app.task(lambda: app.continue_with([three.prepare()]), name="step").enqueue()
        three.schedule("interval", "@every 1h")
        with closing(App(installed_target)) as earlier:
            earlier.task(lambda: None, name="note").schedule("calendar", Cron("0 * * * *", "UTC"))
        app.task(lambda: None, name="plain", max_attempts=3, priority=1)
        app.store.queue("default").enqueue({"task": "plain"})
        assert run(app) == []
        clock.advance(3600)
        assert run(app) == []
        assert sorted(seen, key=str) == [20, *[3] * 8, "notice"]
