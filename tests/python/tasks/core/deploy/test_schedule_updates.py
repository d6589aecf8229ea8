"""Workers make the schedules from Task.schedule() follow their task's queue and options."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace
from datetime import date
from threading import Event
from unittest import mock

import pytest

from alkstore import StopToken
from alkstore.tasks import App, Cron, Daily
from alkstore.tasks.core.deploy import schedule_updates
from alkstore.tasks.core.deploy.restorer import Restorer
from alkstore.tasks.core.deploy.startup import Startup
from alkstore.tasks.core.schedules import schedule_rows
from alkstore.tasks.core.schedules.schedule_rows import stored_schedules
from alkstore.testing import enqueued
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.waiting import until

HOURLY = Cron("0 * * * *", "Asia/Tokyo")
TIMINGS = [HOURLY, Daily("11:00", "Europe/Oslo", catch_up="latest"), "@every 1h"]


def one(customer: int): ...
def two(customer: int, layout: str): ...
def dated(day: date): ...


@pytest.fixture
def version(installed_target, clock):
    """Return a function that declares an app with one task, and returns both."""
    with ExitStack() as stack:

        def declare(function=one, app="shop", url=installed_target, **options):
            declared = stack.enter_context(closing(App(url, name=app)))
            return declared, declared.task(function, name="report", **options)

        yield declare


def start(app, scheduler=True, **changes):
    application, stop = app._application()._replace(**changes), StopToken()
    startup = Startup(application, application.queues, scheduler=scheduler, burst=False)
    startup.run(stop)
    if startup.runs_scheduler:
        startup.update_schedules(stop)
    return Restorer(startup, stop)


def check(*workers):
    for worker in workers * 2:
        worker.check()


def queues(task):
    return [each.queue for each in task.get_schedules()]


def priorities(task):
    return [each.options.get("priority") for each in task.get_schedules()]


@pytest.fixture
def small_steps(monkeypatch):
    monkeypatch.setattr(schedule_rows, "_PAGE_SIZE", 2)
    monkeypatch.setattr(schedule_updates, "_PAGE_SIZE", 2)
    monkeypatch.setattr(schedule_updates, "_MOST_BEFORE_FIRING", 1)


def test_a_starting_worker_updates_what_using_did_not_choose(store, version, clock, small_steps):
    _, old = version(max_attempts=5, expires_s=600, priority=1)
    for key, when in enumerate(TIMINGS * 2):
        old.using(tenant=key or None, priority=1).schedule(key, when, key)
        if key > 2:
            store.pause_schedule(f"report/{key}")
    old.using(queue="default", max_attempts=5).schedule("own", HOURLY, 7)
    *before, own = old.get_schedules()
    clock.advance(100)
    app, new = version(queue="mail", max_attempts=1, backoff_base_s=9, priority=2)
    start(app)
    options = {"max_attempts": 1, "backoff_base_s": 9, "priority": 1}
    assert new.get_schedules() == [
        *(replace(each, queue="mail", options=options) for each in before),
        replace(own, options=options | {"max_attempts": 5, "priority": 2}),
    ]


@pytest.mark.parametrize(("when", "runs"), [(HOURLY, 2), ("@every 1h", 1)])
@pytest.mark.sampled
def test_due_runs_go_to_the_new_queue_with_the_new_options(store, version, clock, when, runs):
    version(max_attempts=5)[1].schedule(7, when, 7)
    clock.advance(7200)
    version(queue="mail", max_attempts=1)[0].worker(["other"], burst=True).run()
    assert enqueued(store, "default") == []
    assert [job.max_attempts for job in store.queue("mail").claim_batch("w", 9)] == [1] * runs


def test_jobs_run_while_the_scheduler_waits_for_the_schedules_to_move(
    store, version, clock, monkeypatch
):
    version()[1].schedule(7, "@every 1h", 7)
    clock.advance(3600)
    app, _ = version(queue="mail")
    has_run, update, stop = Event(), schedule_updates.ScheduleUpdates._update, StopToken()

    def slow_update(*arguments):
        assert has_run.wait(60)
        update(*arguments)

    monkeypatch.setattr(schedule_updates.ScheduleUpdates, "_update", slow_update)
    app.task(lambda: has_run.set(), name="ping", queue="pings").enqueue()
    with ThreadPoolExecutor() as pool:
        running = pool.submit(app.worker(["pings"], recovery=False, stop=stop).run)
        try:
            until(lambda: running.done() or enqueued(store, "mail") or enqueued(store, "default"))
        finally:
            stop.set()
        running.result()
    assert (len(enqueued(store, "mail")), enqueued(store, "default")) == (1, [])


@on_sqlite
def test_the_running_worker_finishes_many_changes_of_options_at_once(version, small_steps):
    (old_app, old), (new_app, _) = version(), version(priority=1)
    for key in range(7):
        old.schedule(key, "@every 1h", key)
    first, second = start(old_app), start(new_app)
    assert priorities(old) == [1] + [None] * 6
    second.check()  # another version may be restarting
    assert priorities(old) == [1] + [None] * 6
    second.check()
    assert priorities(old) == [1] * 7
    second._roster.leave()  # a rollback
    check(first)
    assert priorities(old) == [None] * 7
    with mock.patch.object(schedule_updates, "stored_schedules", wraps=stored_schedules) as read:
        check(first)
    assert read.call_count == 1  # with nothing to do, it reads one page at a time


@on_sqlite
def test_the_running_worker_leaves_the_rest_to_a_later_one(version, small_steps, monkeypatch):
    app, task = version(priority=1)
    for key in range(7):
        version()[1].schedule(key, "@every 1h", key)
    worker = start(app)
    monkeypatch.setattr(worker._roster, "decides_schedules", lambda: priorities(task)[3] is None)
    check(worker)
    assert priorities(task) == [1] * 4 + [None] * 3


@on_sqlite
def test_all_schedules_of_another_name_are_taken_over_at_the_start(version, small_steps):
    _, task = version(app="other")
    for key in range(3):
        task.using(queue="default").schedule(key, "@every 1h", key)
    start(version(priority=1)[0], has_default_name=True)
    assert priorities(task) == [1] * 3


@on_sqlite
def test_a_chosen_time_limit_stays_although_the_task_had_the_same(store, version):
    version(timeout_s=30)[1].using(timeout_s=30).schedule(1, HOURLY, 1)
    start(version(timeout_s=5)[0])
    store.trigger_schedule("report/1")
    assert store.queue("default").claim_one("w").payload["timeout_s"] == 30


@on_sqlite
def test_declared_keys_are_computed_again(version):
    _, old = version(dated, unique_key="day {day}")
    old.schedule(1, HOURLY, date(2030, 1, 2))
    old.using(serial_key="own").schedule(2, HOURLY, date(2030, 1, 2))
    app, new = version(dated, serial_key="year {day.year}", idempotency_key="{day}")
    start(app)
    found = [each.options for each in new.get_schedules()]
    assert found == [{"serial_key": "year 2030"}, {"serial_key": "own"}]


@on_sqlite
@pytest.mark.parametrize(
    ("function", "options", "advice"),
    [
        (two, {"unique_key": "{layout}"}, "call repair_schedules()"),
        (one, {"overlap": False}, "store it again with schedule()"),
    ],
)
def test_the_queue_follows_even_if_the_options_cannot(version, caplog, function, options, advice):
    for key in (1, 2):
        version()[1].using(expires_s=60).schedule(key, HOURLY, key)
    app, new = version(function, queue="mail", **options)
    check(start(app))
    assert [(it.queue, it.options) for it in new.get_schedules()] == [
        ("mail", {"expires_s": 60})
    ] * 2
    [warning] = caplog.messages
    assert advice in warning


def test_the_latest_running_version_decides(version):
    (old_app, old), (new_app, new) = version(), version(queue="mail")
    old.schedule(1, HOURLY, 1)
    first, second = start(old_app), start(new_app)
    old.schedule(2, HOURLY, 2)  # a producer that has not been replaced yet
    check(second, first)
    assert queues(new) == ["mail", "mail"]
    restarted = start(old_app)
    check(restarted, second)
    assert queues(new) == ["default", "default"]
    restarted._roster.leave()
    check(second, first)
    assert queues(new) == ["mail", "mail"]
    second._roster.leave()  # a rollback
    check(first)
    assert queues(new) == ["default", "default"]


@on_sqlite
def test_another_name_is_taken_over_only_by_a_starting_app_without_a_name(version):
    _, task = version(app="other")
    task.schedule(1, HOURLY, 1)
    app, _ = version(priority=1)
    start(app)
    assert task.get_schedule(1).options == {}
    worker = start(app, has_default_name=True)
    assert task.get_schedule(1).options == {"priority": 1}
    task.schedule(2, HOURLY, 2)
    check(worker)
    app, moved = version(queue="mail")
    start(app)
    assert (queues(moved), task.get_schedule(2).options) == (["mail"], {})


@on_sqlite
def test_a_schedule_stays_if_its_queue_may_have_been_chosen(store, version):
    version()[1].schedule(1, "@every 1h", 1)
    earlier = stored_schedules(store)[1]["report/1"].declaration._replace(has_own_queue=None)
    store.schedule("report/1", "@every 1h", "vip", earlier.stored_form())
    app, task = version()
    start(app)
    assert queues(task) == ["vip"]


def test_what_the_application_changes_meanwhile_is_kept(store, version):
    (_, old), (app, new) = version(), version(queue="mail")
    for key in range(3):
        old.schedule(key, "@every 1h", key)

    def find_task(name):  # the worker has just read the schedules
        old.unschedule(0)
        old.schedule(1, HOURLY, 11)
        store.pause_schedule("report/2")
        return new

    start(app, find_task=find_task)
    found = [(it.queue, it.schedule, *it.args, it.paused) for it in new.get_schedules()]
    assert found == [("mail", HOURLY, 11, False), ("mail", "@every 1h", 2, True)]


@on_postgres
def test_an_open_transaction_postpones_only_its_own_schedule(store, version):
    (_, old), (app, new) = version(), version(queue="mail")
    for key in (1, 2):
        old.schedule(key, HOURLY, key)
    with ThreadPoolExecutor() as pool, store.transaction() as tx:
        store.pause_schedule("report/1", tx=tx)
        worker = pool.submit(start, app).result(60)
    assert queues(new) == ["default", "mail"]
    check(worker)
    assert [(it.queue, it.paused) for it in new.get_schedules()] == [
        ("mail", True),
        ("mail", False),
    ]


def test_several_workers_can_start_at_once(version):
    _, old = version()
    for key, when in enumerate(TIMINGS * 2):
        old.schedule(key, when, key)
    before, apps = old.get_schedules(), [version(queue="mail")[0] for _ in range(3)]
    with ThreadPoolExecutor() as pool:
        list(pool.map(start, apps))
    assert old.get_schedules() == [replace(each, queue="mail") for each in before]


@on_postgres
def test_only_a_worker_with_a_scheduler_updates_and_needs_no_further_grant(roles, version):
    _, task = version()
    task.schedule(1, HOURLY, 1)
    check(start(version(queue="mail", url=roles.create("worker"))[0]))
    app, _ = version(queue="mail", url=roles.create("worker", "scheduler"))
    check(start(app, scheduler=False))
    assert queues(task) == ["default"]
    start(app)
    assert queues(task) == ["mail"]
