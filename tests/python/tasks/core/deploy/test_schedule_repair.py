"""repair_schedules() makes the schedules from Task.schedule() follow their changed task."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, nullcontext, suppress
from dataclasses import replace
from itertools import count

import pytest

from alkstore import InvalidName, InvalidOption, InvalidPayload, Unavailable
from alkstore.tasks import App, Cron, Daily
from alkstore.tasks.core.deploy import schedule_repair
from alkstore.tasks.core.schedules import schedule_rows
from alkstore.tasks.core.schedules.planning import schedule_arguments
from alkstore.testing import enqueued
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute

HOURLY = Cron("0 * * * *", "Asia/Tokyo")
TIMINGS = [HOURLY, Daily("11:00", "Europe/Oslo", catch_up="latest"), "@every 1h"]


def one(customer: int): ...
def two(customer: int, layout: str): ...
def retyped(customer: list[int]): ...


@pytest.fixture
def version(installed_target, clock):
    """Return a function that declares an app with one task, and returns both."""
    with ExitStack() as stack:

        def declare(function=one, name="report", queue="mail", app="shop", url=installed_target):
            declared = stack.enter_context(closing(App(url, name=app)))
            return declared, declared.task(function, name=name, queue=queue)

        yield declare


def adding_layout(task):
    return lambda old: task.prepare(*old.args, "short")


@pytest.mark.parametrize(
    ("function", "name", "queue"),
    [(two, "summary", "emails"), (one, "report", "emails"), (two, "report", "mail")],
)
@pytest.mark.sampled
def test_a_repair_follows_the_task_and_keeps_the_rest(
    store, version, clock, monkeypatch, function, name, queue
):
    monkeypatch.setattr(schedule_rows, "_PAGE_SIZE", 2)
    _, old = version()
    for key, when in enumerate(TIMINGS * 2):
        old.using(tenant=key or None, priority=key).schedule(key, when, key)
        if key > 2:
            store.pause_schedule(f"report/{key}")
    before = old.get_schedules()
    clock.advance(100)
    _, new = version(function, name, queue)
    for repaired in (6, 0):
        assert new.repair_schedules(old_name="report", convert=adding_layout(new)) == repaired
    added = ["short"] if function is two else []
    assert new.get_schedules() == [
        replace(each, name=f"{name}/{each.key}", queue=queue, args=each.args + added)
        for each in before
    ]


@pytest.mark.parametrize("name", ["report", "summary"])
@pytest.mark.parametrize(
    ("when", "hours", "runs"), [(HOURLY, 2, 2), (HOURLY, 60, 60), ("@every 1h", 2, 1)]
)
@pytest.mark.sampled
def test_due_runs_get_the_new_call_once(store, version, clock, name, when, hours, runs):
    version()[1].schedule(7, when, 7)
    clock.advance(hours * 3600)
    _, new = version(two, name)
    new.repair_schedules(old_name="report", convert=adding_layout(new))
    store.fire_schedules()
    calls = [(each["task"], each["args"]) for each in enqueued(store, "mail")]
    assert calls == [(name, [7, "short"])] * runs


def test_other_apps_and_chosen_queues_are_left_alone(version):
    version(two, queue="billing", app="billing")[1].schedule("a", HOURLY, 1, "long")
    version(name="invoice", app="billing")[1].schedule("b", HOURLY, 1)
    _, task = version()
    task.using(queue="vip").schedule("c", HOURLY, 1)
    assert task.repair_schedules() == 0


def test_an_app_without_a_name_recognizes_its_schedules_after_a_move(version):
    version(name="old.report", app="old")[1].schedule(1, HOURLY, 1)
    version(name="main.invoice", queue="billing", app="main")[1].schedule(1, HOURLY, 1)
    app, task = version(name="main.report", app="main")
    app._has_default_name = True
    assert task.repair_schedules(old_name="old.report") == 1


def test_an_earlier_releases_schedule_moves_only_from_an_undeclared_queue(store, version):
    version()[1].schedule(1, HOURLY, 1)
    now, found = schedule_rows.stored_schedules(store)
    earlier = found["report/1"].declaration._replace(has_own_queue=None)
    store.set_schedule(**schedule_arguments(earlier, now, now))
    app, task = version(queue="emails")
    app.task(one, name="other", queue="mail")
    assert task.repair_schedules() == 0
    assert version(queue="emails")[1].repair_schedules() == 1


@pytest.mark.parametrize("engine", ["postgres"])
def test_the_schedulers_grant_is_enough(roles, version):
    version()[1].schedule(1, HOURLY, 1)
    _, task = version(retyped, url=roles.create("worker", "scheduler"))
    assert task.repair_schedules(convert=lambda it: task.prepare(it.args)) == 1


def test_a_refused_repair_changes_nothing(version):
    version(two)[1].using(tenant=1).schedule(1, HOURLY, 1, "long")
    _, old = version()
    old.schedule(2, HOURLY, 2)
    before, (_, new) = old.get_schedules(), version(two, queue="emails")
    for task, arguments, error, text in [
        (new, {}, InvalidPayload, "cannot repair schedule 'report/2'"),
        (new, {"convert": lambda it: None}, InvalidPayload, "prepare"),
        (new, {"convert": lambda it: new.prepare(1, "x" * 70000)}, InvalidPayload, "bytes"),
        (new, {"convert": 1}, InvalidOption, "must be a function"),
        (new, {"convert": adding_layout(new.using(tenant=9))}, InvalidOption, "tenant"),
        (new, {"old_name": old}, InvalidName, "old_name"),
        (new.using(priority=1), {}, InvalidOption, "priority"),
    ]:
        with pytest.raises(error, match=text):
            task.repair_schedules(**arguments)
    assert old.get_schedules() == before


def test_a_repair_keeps_what_the_application_changes_meanwhile(version):
    (_, old), (_, new) = version(), version(two, "summary")
    for key in range(3):
        old.schedule(key, "@every 1h", key)

    def convert(schedule):
        if schedule.key == "0":
            old.unschedule(0)
            old.schedule(1, HOURLY, 11)
            new.schedule(2, HOURLY, 22, "long")
        return new.prepare(*schedule.args, "short")

    assert new.repair_schedules(old_name="report", convert=convert) == 2
    found = [(each.schedule, *each.args) for each in new.get_schedules() + old.get_schedules()]
    assert found == [(HOURLY, 11, "short"), (HOURLY, 22, "long")]


@pytest.mark.parametrize("engine", ["postgres"])
@pytest.mark.parametrize(("call", "pauses"), [("unschedule", []), ("pause_schedule", [True])])
def test_a_repair_waits_for_an_open_transaction(store, version, call, pauses):
    if store._engine.is_router:
        pytest.skip("a router has no transactions")
    version()[1].schedule(1, "@every 1h", 1)
    _, new = version(name="summary")
    waiting = """
        SELECT 1 FROM pg_stat_activity
        WHERE wait_event_type = 'Lock' AND datname = current_database()"""
    with ThreadPoolExecutor() as pool, store.transaction() as tx:
        getattr(store, call)("report/1", tx=tx)
        repair = pool.submit(new.repair_schedules, old_name="report")
        until(lambda: pool.submit(execute, store, waiting).result())
    assert repair.result() == len(pauses)
    assert [each.paused for each in new.get_schedules()] == pauses


@pytest.mark.parametrize("passes_tx", [True, False])
def test_a_repair_can_select_a_tenant_and_roll_back_with_a_transaction(store, version, passes_tx):
    if store._engine.is_router:
        pytest.skip("a router has no transactions")
    (_, old), (app, new) = version(), version(name="summary")
    for key in (1, 2):
        old.using(tenant=key).schedule(key, HOURLY, key)
    with suppress(KeyError), app.store.transaction() as tx:
        task = new.using(tx=tx) if passes_tx else new
        assert task.using(tenant=2).repair_schedules(old_name="report") == 1
        raise KeyError
    assert (len(old.get_schedules()), new.get_schedules()) == (2, [])


def test_without_transactions_a_repair_can_be_repeated_after_any_call(store, version, monkeypatch):
    monkeypatch.setattr(schedule_repair, "optional_transaction", lambda store: nullcontext())
    (_, old), (app, new) = version(), version(two, "summary")
    run, remaining = app.store._execute, 0

    def lose_reply(describe):
        nonlocal remaining
        result, remaining = run(describe), remaining - 1
        if remaining == 0:
            raise Unavailable("injected")
        return result

    monkeypatch.setattr(app.store, "_execute", lose_reply)
    for key in count(1):
        next_run_at, remaining = old.schedule(key, HOURLY, key), key
        store.pause_schedule(f"report/{key}")
        with suppress(Unavailable):
            new.repair_schedules(old_name="report", convert=adding_layout(new))
            break
        new.repair_schedules(old_name="report", convert=adding_layout(new))
        found = new.get_schedule(key)
        assert (found.args, found.next_run_at, found.paused) == ([key, "short"], next_run_at, True)
        assert old.get_schedules() == []
    assert key > 5
