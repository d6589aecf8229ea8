"""`App.history` declares history, and the app's worker stores the setting and prunes."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import timedelta

import pytest

from alkstore import AlkstoreError, InvalidName, InvalidOption
from alkstore.tasks import App
from alkstore.testing import drain
from tests.python.helpers.clock import Clock
from tests.python.helpers.waiting import until


def stored(app):
    return sorted(map(tuple, app.store._execute(app.store._calls.queue_settings)))


def declare(app, queue):
    return app.task(lambda: None, name=queue, queue=queue)


@pytest.mark.parametrize("keep_s", [0, -1, 2**31, "7d", True])
def test_an_invalid_period_fails_where_it_is_declared(keep_s):
    with pytest.raises(InvalidOption, match="keep_s must be"):
        App().history(keep_s=keep_s)


def test_declaring_checks_the_queue_and_opens_no_database(tmp_path):
    app = App(tmp_path / "app.db")
    app.history("sms", keep_s=60)
    app.history("sms", keep_s=timedelta(minutes=1))
    with pytest.raises(InvalidOption, match="already declares history with keep_s=60"):
        app.history("sms", keep_s=None)
    with pytest.raises(InvalidName):
        app.history("", keep_s=60)
    assert list(tmp_path.iterdir()) == []


def test_one_line_covers_the_declared_and_the_served_queues(engine_app):
    engine_app.history(keep_s=60)
    engine_app.history("b", keep_s=5)
    engine_app.history("c", keep_s=None)
    job_id, *_ = (declare(engine_app, queue).enqueue() for queue in "abc")
    engine_app.worker(["a", "extra"], burst=True).run()
    assert stored(engine_app) == [("a", 60, None), ("b", 5, None), ("extra", 60, None)]
    assert [each.outcome for each in engine_app.store.queue("a").get_history(job_id)] == ["done"]


def test_only_a_declaration_turns_history_off(engine_app):
    for queue in ("off", "undeclared"):
        declare(engine_app, queue)
        engine_app.store.queue(queue).set_history(60)
    engine_app.history("off", keep_s=None)
    engine_app.worker(burst=True).run()
    assert stored(engine_app) == [("undeclared", 60, None)]


def test_history_is_stored_for_a_queue_without_tasks(app):
    declare(app, "sms")
    app.history("smss", keep_s=60)
    app.worker(burst=True).run()
    assert stored(app) == [("smss", 60, None)]


@pytest.mark.slow
@pytest.mark.parametrize("burst", [False, True])
@pytest.mark.sampled
def test_a_worker_prunes_history_even_in_a_queue_that_it_does_not_serve(installed_target, burst):
    clock = Clock(installed_target)
    with closing(App(installed_target)) as app, ThreadPoolExecutor(1) as pool:
        app.history(keep_s=60)
        queue, job_id = app.store.queue("a"), declare(app, "a").enqueue()
        assert (drain(app), len(queue.get_history(job_id))) == (1, 1)
        clock.advance(61)
        worker = app.worker(["other"], burst=burst, scheduler=False)
        running = pool.submit(worker.run)
        try:
            until(lambda: queue.get_history(job_id) == [])
        finally:
            worker.stop.set()
        running.result(60)


def test_a_worker_role_needs_the_settings_to_be_stored(roles, caplog):
    with closing(App(roles.create("worker"))) as app:
        declare(app, "ada's")
        declare(app, "b")
        app.history(keep_s=60)
        app.on_dead(print)
        with pytest.raises(AlkstoreError, match="grant_operator") as refused:
            app.worker(burst=True, scheduler=False).run()
        roles.owner.execute(str(refused.value).partition("as an operator: ")[2])
        app.worker(burst=True, scheduler=False).run()
        expected = [(name, 60, f"{name}/tenant=__alkstore_notices") for name in ("ada's", "b")]
        assert (stored(app), caplog.messages) == (expected, [])

        roles.owner.execute("SELECT alkstore.set_history('b')")
        app.worker(["ada's"], burst=True, scheduler=False).run()
        [warning] = caplog.messages
        assert warning.endswith("as an operator: SELECT alkstore.set_history('b', 60)")


def test_a_role_that_cannot_read_the_settings_is_told_what_to_grant(roles):
    with closing(App(roles.create("producer"))) as app:
        declare(app, "a")
        app.history(keep_s=60)
        with pytest.raises(AlkstoreError, match=r"cannot run jobs.*grant_worker"):
            app.worker(burst=True).run()


def test_a_task_looks_up_the_job_and_history_of_its_tenant(engine_app):
    engine_app.history(keep_s=60)
    task = engine_app.task(lambda: None, name="send")
    acme, globex = task.using(tenant="acme"), task.using(tenant="globex")

    async def look_up_async(task):
        return await task.aget_job(job_id), await task.aget_history(job_id)

    def look_up(task):
        job, history = task.get_job(job_id), task.get_history(job_id)
        assert asyncio.run(look_up_async(task)) == (job, history)
        return job and job.state, [attempt.outcome for attempt in history]

    with engine_app.store.transaction() as tx:
        job_id = acme.using(tx=tx).enqueue()
        assert acme.using(tx=tx).get_job(job_id).id == job_id
    assert (look_up(acme), look_up(globex)) == (("pending", []), (None, []))
    assert drain(engine_app) == 1
    assert (look_up(acme), look_up(globex)) == ((None, ["done"]), (None, []))
