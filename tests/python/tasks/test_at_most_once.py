"""Declaring a task with `at_most_once`. worker/test_at_most_once.py covers each way of ending."""

from contextlib import closing

import pytest

import alkstore
from alkstore.tasks import App, current_job
from alkstore.testing import drain


@pytest.mark.parametrize("has_worker", [True, False])
def test_a_job_from_sql_starts_once(engine_app, has_worker):
    app, started = engine_app, []

    @app.task(name="sync", at_most_once=True)
    def work():
        started.append(current_job().id)
        raise alkstore.Retry(delay_s=0)

    @app.task(name="async", at_most_once=True)
    async def async_work():
        work()

    queue = app.store.queue("default", max_attempts=3)
    payloads = [{"task": "sync"}, {"task": "async"}, {"task": "sync", "timeout_s": 60}]
    job_ids = queue.enqueue_batch(payloads)
    if has_worker:
        app.worker(burst=True).run()
    else:
        drain(app)
    assert sorted(started) == sorted(job.id for job in queue.dead_jobs()) == job_ids


def test_it_overrides_the_attempts_of_the_app():
    with closing(App(":memory:", max_attempts=5)) as app:
        task = app.task(name="once", at_most_once=True)(lambda: None)
        assert task.get_job(task.enqueue()).max_attempts == 1


def test_more_attempts_are_refused(app):
    with pytest.raises(alkstore.InvalidOption, match="cannot have max_attempts=2"):
        app.task(name="once", at_most_once=True, max_attempts=2)(lambda: None)
    task = app.task(name="once", at_most_once=True, max_attempts=1)(lambda: None)
    with pytest.raises(alkstore.InvalidOption, match="cannot have max_attempts=3"):
        task.using(max_attempts=3)
    with pytest.raises(alkstore.InvalidOption, match="must be True or False"):
        app.task(name="other", at_most_once="yes")(lambda: None)
