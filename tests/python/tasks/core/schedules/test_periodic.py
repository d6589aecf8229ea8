"""Periodic tasks run once for each scheduled time, whatever happens to workers and clocks."""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import timedelta
from zoneinfo import ZoneInfo

import pytest

import alkstore
from alkstore.tasks import App, current_job
from alkstore.tasks.core.schedules import periodic
from alkstore.tasks.core.schedules.calendars import Cron, Daily
from alkstore.tasks.core.schedules.periodic import maintain, register
from alkstore.testing import drain, enqueued
from tests.python.helpers.clock import START
from tests.python.helpers.periodic_tasks import BERLIN, MINUTELY, stored, task
from tests.python.helpers.periodic_tasks import shop as shop
from tests.python.helpers.tiers import on_sqlite
from tests.python.helpers.waiting import until

# The time, the zone, a moment (UTC) before the first run, and the runs in local time.
CHANGES = """
03:00 Europe/Berlin       2024-03-29T12 30 03:00+0100, 31 03:00+0200, 01 03:00+0200
03:00 Europe/Berlin       2024-10-25T12 26 03:00+0200, 27 03:00+0100, 28 03:00+0100
03:00 Europe/Berlin       2024-10-26T01:30 27 03:00+0100, 28 03:00+0100
02:30 Europe/Berlin       2024-03-29T12 30 02:30+0100, 31 03:30+0200, 01 02:30+0200
02:30 Europe/Berlin       2024-10-25T12 26 02:30+0200, 27 02:30+0200, 28 02:30+0100
02:15 Australia/Lord_Howe 2024-10-04T00 05 02:15+1030, 06 02:45+1100, 07 02:15+1100
01:45 Australia/Lord_Howe 2024-04-05T00 06 01:45+1100, 07 01:45+1100, 08 01:45+1030
00:00 America/Havana      2024-03-08T12 09 00:00-0500, 10 01:00-0400, 11 00:00-0400
23:30 America/Nuuk        2024-03-29T12 29 23:30-0200, 30 22:30-0200, 31 23:30-0100
03:00 Europe/Moscow       2014-10-24T12 25 03:00+0400, 26 03:00+0300, 27 03:00+0300
03:00 Pacific/Apia        2011-12-29T00 29 03:00-1000, 31 03:00+1400, 01 03:00+1400
"""


def test_a_daily_task_runs_once_a_day_at_the_time_shown_when_the_clocks_change(shop):
    for case in CHANGES.strip().splitlines():
        at, zone, start, expected = case.split(maxsplit=3)
        shop.jobs.clear()
        shop.start()
        shop.go_to(start)
        shop.start(task(Daily(at, zone)))
        for _ in expected.split(", "):
            shop.run_next()
        assert shop.runs(zone=zone) == expected.split(", "), case


@pytest.mark.slow
@pytest.mark.parametrize(
    ("start", "expected"),
    [
        ("2024-03-29T23", ["30 03:00+0100", "31 03:00+0200"]),
        ("2024-10-25T23", ["26 03:00+0200", "27 03:00+0100"]),
    ],
)
@pytest.mark.sampled
def test_restarts_neither_skip_nor_double_a_run(shop, start, expected):
    shop.go_to(start)
    for minutes in (60, 60, 30, 30, 30, 21 * 60, 30, 30, 30, 30, 30, 30):
        shop.start(task(BERLIN))
        shop.work()
        shop.start(task(BERLIN))
        shop.go_to(shop.now + timedelta(minutes=minutes))
    assert shop.runs() == expected


@pytest.mark.slow
@pytest.mark.parametrize("scheduler_runs", [False, True])
@pytest.mark.sampled
def test_each_day_of_an_outage_gets_its_run(shop, scheduler_runs):
    shop.go_to("2024-03-29T12")
    shop.start(task(BERLIN))
    for moment in ("2024-03-30T02", "2024-03-31T02", "2024-04-01T01:30"):
        shop.go_to(moment)
        if scheduler_runs:
            shop.store.fire_schedules()
    shop.start(task(BERLIN))
    shop.work()
    shop.run_next()
    assert shop.runs("scheduled_for") == [
        "30 03:00+0100",
        *(f"{d} 03:00+0200" for d in (31, "01", "02")),
    ]
    assert shop.runs()[-1] == "02 03:00+0200"


@pytest.mark.slow
@pytest.mark.parametrize("scheduler_runs", [False, True])
@pytest.mark.sampled
def test_catch_up_latest_makes_up_only_the_latest_run(shop, scheduler_runs):
    latest = task(Cron("* * * * *", catch_up="latest"))
    shop.start(latest)
    for minutes in (1, 2, 300, 100_000):
        shop.go_to(START + timedelta(minutes=minutes))
        if scheduler_runs:
            shop.store.fire_schedules()
    shop.start(latest)
    shop.work()
    assert shop.times() == [shop.now.replace(second=0)]


@pytest.mark.slow
@pytest.mark.parametrize("schedule", [MINUTELY, "@every 60s"])
@pytest.mark.sampled
def test_a_run_expires_after_its_scheduled_time(shop, schedule):
    shop.go_to("2024-06-01T12")
    shop.start(task(schedule, expires_s=30))
    shop.go_to("2024-06-09T12:00:45")
    shop.start(task(schedule, expires_s=30))
    shop.work()
    assert shop.jobs == []
    shop.go_to("2024-06-09T12:01:20")
    shop.work()
    assert [job.expires_at for job in shop.jobs] == [shop.now + timedelta(seconds=10)]


@pytest.mark.slow
def test_maintenance_keeps_a_calendar_ahead_without_repeating_a_run(shop):
    shop.start(task(MINUTELY))
    for _ in range(6):
        shop.go_to(shop.now + timedelta(minutes=60))
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(maintain, [shop.store] * 2))
        shop.store.fire_schedules()
        assert stored(shop.store)["shop:report"].runs_ahead >= 128
    times = [job["scheduled_for"] for job in enqueued(shop.store, "q")]
    assert len(times) == len(set(times)) == 360


def test_a_running_worker_extends_its_calendars(target, store, clock, monkeypatch):
    monkeypatch.setattr(periodic, "_MAINTENANCE_S", 0.01)
    stop = alkstore.StopToken()
    with closing(App(target, name="shop")) as app, ThreadPoolExecutor(1) as pool:
        app.task(lambda: None, name="report", schedule=MINUTELY)
        worker = pool.submit(app.worker(stop=stop).run)
        try:
            until(lambda: stored(store))
            clock.advance(100 * 60)
            until(lambda: stored(store)["shop:report"].runs_ahead == 256)
        finally:
            stop.set()
        worker.result(60)


@pytest.mark.slow
def test_the_scheduled_time_survives_a_retry_and_a_revive(target, store, clock):
    seen = []
    with closing(App(target, name="shop")) as app:

        @app.task(name="invoices", schedule=Cron("0 0 1 * *", "Asia/Tokyo"), max_attempts=2)
        def invoices():
            seen.append(current_job().scheduled_for)
            raise alkstore.Retry("the provider is down", 3600)

        app.worker(burst=True).run()
        for seconds in (22 * 86400, 86400):
            clock.advance(seconds)
            store.fire_schedules()
            drain(app)
        [dead] = store.queue("default").dead_jobs()
        store.queue("default").revive([dead.id])
        drain(app)
        assert store.trigger_schedule("shop:invoices").queue == "default"
        invoices.enqueue()
        drain(app)
    assert seen == [dead.scheduled_for] * 3 + [None] * 2
    assert (str(seen[0]), seen[0].tzinfo.key) == ("2001-10-01 00:00:00+09:00", "Asia/Tokyo")


@on_sqlite
@pytest.mark.parametrize(
    "payload",
    [1, [], {"scheduled_for": 5}, {"scheduled_for": "Monday"}, {"scheduled_for": "2030-01-01T00Z"}],
)
def test_other_payloads_have_no_scheduled_time(store, payload):
    store.queue("q").enqueue(payload)
    assert store.queue("q").claim_one("worker").scheduled_for is None


@pytest.mark.slow
def test_a_snoozed_run_holds_back_the_next_ones_also_while_it_runs_again(shop):
    queue = shop.store.queue("q")
    shop.start(task("@every 1s"))
    shop.go_to(shop.next_run_at())
    shop.store.fire_schedules()
    job = queue.claim_one("worker")
    for _ in range(3):
        assert job.release(2)
        shop.go_to(shop.now + timedelta(seconds=1))
        assert shop.store.fire_schedules() == []
        shop.go_to(shop.now + timedelta(seconds=1))
        job = queue.claim_one("worker")
        assert shop.store.fire_schedules() == []
    assert job.ack()
    shop.run_next()
    assert len(shop.jobs) == 1


@pytest.mark.slow
@pytest.mark.parametrize("schedule", ["@every 1h", Cron("46 * * * *")])
def test_an_app_with_a_default_name_takes_its_schedules_along_when_it_moves(shop, schedule, caplog):
    register(shop.store, "old", [task(schedule)], ["q"], may_have_moved=True)
    second_run = stored(shop.store)["old:report"].next_run_at + timedelta(hours=1)
    shop.go_to(START + timedelta(minutes=90))
    register(shop.store, "shop", [task(schedule)], ["q"], may_have_moved=True)
    shop.work()
    assert (list(stored(shop.store)), len(shop.jobs)) == (["shop:report"], 1)
    assert shop.next_run_at() == second_run
    assert "WARNING" not in caplog.text


@on_sqlite
def test_a_named_app_warns_about_another_schedule_for_its_task(shop, caplog):
    register(shop.store, "old", [task(BERLIN)], ["q"])
    shop.start(task(BERLIN))
    assert sorted(stored(shop.store)) == ["old:report", "shop:report"]
    assert "schedule old:report also enqueues task report in queue 'q'" in caplog.text


def test_a_periodic_task_needs_no_producer_grant(roles):
    with alkstore.open(roles.create("scheduler")) as store:
        register(store, "shop", [task(BERLIN)], ["q"])
        maintain(store)
        assert store.trigger_schedule("shop:report").queue == "q"


@pytest.mark.slow
def test_workers_that_start_together_share_one_schedule(shop, target):
    def start(_):
        with alkstore.open(target, busy_timeout_s=60) as store:
            register(store, "shop", [task(BERLIN)], ["q"])
            store.fire_schedules()

    for moment in ("2024-10-25T12", "2024-10-26T01", "2024-10-27T01", "2024-10-27T02"):
        shop.go_to(moment)
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(start, range(4)))
        shop.work()
    assert shop.runs() == ["26 03:00+0200", "27 03:00+0100"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("now", "new_time", "expected"),
    [
        ("2024-06-02T02", "20:00", ["02 03:00+0200", "03 20:00+0200"]),
        ("2024-06-02T00", "20:00", ["02 20:00+0200"]),
        ("2024-06-02T00", "01:00", ["03 01:00+0200"]),
    ],
    ids=["after the run", "before the run", "to a time that has passed"],
)
@pytest.mark.sampled
def test_changing_the_time_does_not_run_the_task_twice_in_a_day(shop, now, new_time, expected):
    shop.go_to("2024-06-01T12")
    shop.start(task(BERLIN))
    shop.go_to(now)
    shop.start(task(Daily(new_time, "Europe/Berlin")))
    shop.start(task(Daily(new_time, "Europe/Berlin")))  # the next worker of the deploy
    shop.run_next()
    assert shop.runs("run_at") == expected


@on_sqlite
def test_a_task_can_change_between_an_interval_and_a_daily_time(shop):
    shop.go_to("2024-06-01T12")
    for schedule in ("@every 1h", BERLIN, "@every 5m"):
        shop.start(task(schedule))
        shop.run_next()
    assert shop.runs() == ["01 15:00+0200", "02 03:00+0200", "02 03:05+0200"]


def test_an_interval_task_keeps_its_time_and_runs_once_after_an_outage(shop):
    shop.start(task("@every 10s"))
    shop.go_to(START + timedelta(seconds=9))
    shop.start(task("@every 10s"))
    assert shop.next_run_at() == START + timedelta(seconds=10)
    shop.go_to(START + timedelta(hours=1))
    shop.work()
    assert len(shop.jobs) == 1


@on_sqlite
@pytest.mark.parametrize("schedule", [BERLIN, "@every 1h"])
def test_the_options_of_the_task_apply(shop, schedule):
    options = {"priority": 7, "max_attempts": 1, "backoff_base_s": 9, "serial_key": "reports"}
    shop.start(task(schedule, **options, visibility_timeout_s=timedelta(hours=1), expires_s=None))
    shop.go_to(shop.next_run_at())
    shop.store.fire_schedules()
    queue = shop.store.queue("q")
    job = queue.get_job(queue.claim_one("worker").id)
    assert {name: getattr(job, name) for name in options} == options
    assert (job.payload["task"], job.visibility_timeout_s) == ("report", 3600)


def test_an_invalid_option_is_reported_at_startup(shop):
    with pytest.raises(alkstore.InvalidOption, match="backoff_base_s"):
        shop.start(task(BERLIN, backoff_base_s=-1))
    assert stored(shop.store) == {}


def test_only_the_applications_own_schedules_are_removed_or_replaced(shop):
    shop.store.schedule("shop:manual", "@every 1h", "other", {"periodic": True})
    register(shop.store, "blog", [task("@every 9d")], ["q"])
    shop.start(task(BERLIN), task("@every 9d", "kept"))
    shop.start(task("@every 9d", "kept"))
    maintain(shop.store)
    assert set(stored(shop.store)) == {"shop:manual", "shop:kept", "blog:report"}
    with pytest.raises(alkstore.InvalidName, match="'shop:manual', which something else"):
        shop.start(task(BERLIN, "manual"))


def test_a_daily_task_is_scheduled_in_another_schema(empty_pg_url):
    alkstore.install(empty_pg_url, schema="Other jobs")
    with alkstore.open(empty_pg_url, schema="Other jobs") as store:
        register(store, "shop", [task(BERLIN)], ["q"])
        next_run_at = stored(store)["shop:report"].next_run_at
    assert next_run_at.astimezone(ZoneInfo("Europe/Berlin")).hour == 3


@pytest.mark.slow
def test_the_list_of_schedules_shows_the_expression_the_zone_and_the_next_runs(
    shop, command, monkeypatch
):
    monkeypatch.setenv("COLUMNS", "200")
    shop.start(task(Cron("30 7 * * mon-fri", ZoneInfo("Europe/Berlin"), catch_up="latest")))
    assert "shop:report  30 7 * * mon-fri Europe/Berlin  q " in command("schedules")[1]
    assert (
        ", ".join(f"2001-09-{day} 07:30+02:00" for day in (10, 11, 12)) in command("schedules")[1]
    )
    row = json.loads(command("schedules", "--json")[1])
    assert {key: row[key] for key in ("task", "expression", "zone", "catch_up", "next_runs")} == {
        "task": "report",
        "expression": "30 7 * * mon-fri",
        "zone": "Europe/Berlin",
        "catch_up": "latest",
        "next_runs": [f"2001-09-{day}T07:30:00+02:00" for day in (10, 11, 12)],
    }


@pytest.mark.slow
def test_an_operator_runs_a_task_now_by_its_name_or_that_of_its_schedule(shop, command):
    shop.start(task(BERLIN, priority=4))
    next_run_at = shop.next_run_at()
    assert command("trigger-schedule", "shop:report")[0] == 0
    job = json.loads(command("trigger-schedule", "report", "--json")[1])
    assert shop.store.queue("q").get_job(job["job_id"]).priority == 4
    assert enqueued(shop.store, "q") == [{"task": "report"}] * 2
    assert shop.next_run_at() == next_run_at
    register(shop.store, "blog", [task("@every 1h")], ["q"])
    status, _, error = command("trigger-schedule", "report")
    assert (status, error.endswith("name one of 'blog:report', 'shop:report'\n")) == (3, True)
    assert command("trigger-schedule", "missing")[0] == 3


def test_an_application_with_the_same_name_but_other_queues_removes_nothing(shop, caplog):
    shop.start(task(BERLIN))
    register(shop.store, "shop", [], ["billing"])
    assert set(stored(shop.store)) == {"shop:report"}
    assert "schedule shop:report is for queue 'q', which this application" in caplog.text
