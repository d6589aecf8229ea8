"""Periodic tasks after an outage, a wrong clock, a pause or the removal of their task."""

import zoneinfo
from datetime import timedelta

import pytest

from alkstore import StopToken
from alkstore.tasks.core.schedules.calendars import Cron
from alkstore.tasks.core.schedules.periodic import maintain, register
from alkstore.tasks.core.schedules.upkeep import PlanningScheduler
from alkstore.testing import drain
from tests.python.helpers.clock import START
from tests.python.helpers.periodic_tasks import BERLIN, MINUTELY, shop, stored, task
from tests.python.helpers.workers import execute

__all__ = ["shop"]  # the fixture


@pytest.fixture
def tick(shop):
    """Run one step of a worker's scheduler, and then the jobs."""
    scheduler = PlanningScheduler(shop.store, 30, StopToken())

    def tick():
        scheduler._tick(shop.store._engine.execute)
        drain(shop.store, {"q": shop.jobs.append})

    return tick


@pytest.mark.slow
@pytest.mark.parametrize("was_running", [False, True])
@pytest.mark.parametrize(
    ("declared", "minutes"),
    [
        (task(MINUTELY), range(1, 65)),
        (task(MINUTELY, expires_s=120), [479, 480]),
        (task(Cron("* * * * *", catch_up="latest")), [480]),
    ],
)
@pytest.mark.sampled
def test_a_long_outage_is_made_up_once(shop, tick, engine, was_running, declared, minutes):
    shop.start(declared)
    if was_running:
        tick()
    shop.go_to(START + timedelta(minutes=480))
    tick()
    maintain(shop.store)
    tick()
    assert shop.times() == [START.replace(second=0) + timedelta(minutes=n) for n in minutes]
    view = f"alkstore{'_' if engine == 'sqlite' else '.'}schedule_status"
    assert execute(shop.store, f"SELECT skipped_runs FROM {view}") == [(480 - len(minutes),)]


@pytest.mark.slow
@pytest.mark.parametrize("schedule", ["@every 5s", Cron("* * * * *", catch_up="latest"), BERLIN])
@pytest.mark.sampled
def test_a_schedule_follows_a_corrected_clock(shop, tick, schedule, caplog):
    shop.start(task(schedule))
    first_run = shop.next_run_at()
    for correct in (tick, lambda: maintain(shop.store), lambda: shop.start(task(schedule))):
        shop.go_to(START + timedelta(days=5))
        tick()
        maintain(shop.store)
        tick()
        shop.go_to(START)
        correct()
        assert shop.next_run_at() == first_run
    assert caplog.text.count("the database clock has moved back: schedule shop:report") == 3


@pytest.mark.parametrize("schedule", ["@every 1d", BERLIN])
def test_a_renamed_task_gets_its_due_run(shop, schedule, caplog):
    shop.start(task(schedule))
    shop.go_to(shop.next_run_at())
    shop.start(task(schedule, "renamed"))
    shop.work()
    assert [job.payload["task"] for job in shop.jobs] == ["report"]
    assert list(stored(shop.store)) == ["shop:renamed"]
    assert "schedule shop:report is no longer declared, but has been due" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("schedule", ["@every 1d", BERLIN])
@pytest.mark.sampled
def test_a_pause_survives_a_move_a_change_and_a_version_without_the_task(shop, schedule):
    register(shop.store, "old", [task(schedule)], ["q"])
    shop.store.pause_schedule("old:report")
    for tasks in ([task(schedule)], [task(MINUTELY)], [], [task(schedule)]):
        shop.go_to(shop.now + timedelta(days=1))
        register(shop.store, "shop", tasks, ["q"], may_have_moved=True)
        shop.work()
        assert {name: s.paused for name, s in stored(shop.store).items()} == {"shop:report": True}
    assert shop.jobs == []


def test_a_schedule_can_be_restored_without_removing_the_others(shop):
    shop.start(task(BERLIN, "other"))
    register(shop.store, "shop", [task(BERLIN)], ["q"], remove=False)
    assert sorted(stored(shop.store)) == ["shop:other", "shop:report"]


def test_the_scheduler_only_renews_its_lease_until_a_run_is_near(shop):
    shop.start(task("@every 20s"))
    scheduler, sent = PlanningScheduler(shop.store, 30, StopToken()), []

    def execute(call):
        sent.append(call)
        return shop.store._engine.execute(call)

    scheduler._tick(shop.store._engine.execute)
    assert (scheduler._tick(execute), len(sent)) == (10, 2)
    shop.go_to(shop.next_run_at())
    scheduler._tick(execute)
    drain(shop.store, {"q": shop.jobs.append})
    assert len(shop.jobs) == 1


def test_schedules_with_a_missing_time_zone_are_logged_in_one_line(shop, caplog):
    spec = "daily at 03:00 Mars/Gale"

    def add(name):
        declared = {"periodic": "03:00 Mars/Gale", "app": "a", "name": name}
        payload = declared | {"job": {}, "options": {}}
        shop.store.set_schedule(
            name=f"a:{name}", spec=spec, queue="q", payload=payload, run_times=[START]
        )

    add("a")
    maintain(shop.store)
    for name in "bcdefghijkl":
        add(name)
    maintain(shop.store)
    one, many = caplog.messages
    assert one == (
        f"cannot plan further runs of schedule a:a ({spec}): this process lacks the time zone or "
        "cronsim; run pip install --upgrade cronsim tzdata"
    )
    assert f", a:j ({spec}) and 2 more: " in many


def test_time_zones_do_not_depend_on_the_system():
    zoneinfo.reset_tzpath([])
    try:
        assert zoneinfo.ZoneInfo.no_cache("US/Eastern").key == "US/Eastern"
    finally:
        zoneinfo.reset_tzpath()
