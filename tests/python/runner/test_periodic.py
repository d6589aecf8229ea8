"""Periodic tasks run once for each scheduled time, whatever happens to workers and clocks."""

import pickle
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

import alkstore
from alkstore.runner.periodic import Daily, PeriodicTask, register, with_periodic
from alkstore.runner.timers import run_timer_job, stored_schedules
from alkstore.testing import drain, enqueued
from tests.python.helpers.clock import START
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import running

BERLIN = Daily("03:00", "Europe/Berlin")
on_sqlite = pytest.mark.parametrize("engine", ["sqlite"])


def task(schedule, name="report", **options):
    return PeriodicTask(name=name, schedule=schedule, queue="q", payload=name, options=options)


class Shop:
    """An application with a scheduler and a worker that the test runs step by step."""

    def __init__(self, store, clock):
        self.store, self.clock, self.now = store, clock, START
        self.jobs = []

    def start(self, *tasks):
        register(self.store, "shop", tasks, ["q"])

    def go_to(self, moment):
        if isinstance(moment, str):
            moment = datetime.fromisoformat(moment).replace(tzinfo=UTC)
        self.clock.advance(int((moment - self.now).total_seconds()))
        self.now = moment

    def work(self):
        self.store.fire_schedules()
        drain(self.store, with_periodic({"q": self.jobs.append}))

    def next_run_at(self):
        return stored_schedules(self.store)["shop:report"].next_run_at

    def run_next(self):
        self.go_to(self.next_run_at())
        self.work()

    def runs(self, field="claimed_at", zone="Europe/Berlin"):
        times = (getattr(job, field).astimezone(ZoneInfo(zone)) for job in self.jobs)
        return [f"{time:%d %H:%M%z}" for time in times]


@pytest.fixture
def shop(store, clock):
    return Shop(store, clock)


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


@pytest.mark.parametrize(
    ("start", "expected"),
    [
        ("2024-03-29T23", ["30 03:00+0100", "31 03:00+0200"]),
        ("2024-10-25T23", ["26 03:00+0200", "27 03:00+0100"]),
    ],
)
def test_restarts_neither_skip_nor_double_a_run(shop, start, expected):
    shop.go_to(start)
    for minutes in (60, 60, 30, 30, 30, 21 * 60, 30, 30, 30, 30, 30, 30):
        shop.start(task(BERLIN))
        shop.work()
        shop.start(task(BERLIN))
        shop.go_to(shop.now + timedelta(minutes=minutes))
    assert shop.runs() == expected


@pytest.mark.parametrize("scheduler_runs", [False, True])
def test_each_day_of_an_outage_gets_its_run(shop, scheduler_runs):
    shop.go_to("2024-03-29T12")
    shop.start(task(BERLIN))
    for moment in ("2024-03-30T02", "2024-03-31T02", "2024-04-01T01:30"):
        shop.go_to(moment)
        if scheduler_runs:
            shop.store.fire_schedules()
    shop.start(task(BERLIN))
    shop.work()
    shop.run_next()  # the schedule missed the change, so it fires an hour late once
    shop.run_next()
    assert shop.runs("run_at") == ["30 03:00+0100", *(f"{d} 03:00+0200" for d in (31, "01", "02"))]
    assert shop.runs()[-1] == "02 03:00+0200"


def test_a_timer_that_fires_early_does_not_run_the_task_early(shop):
    shop.go_to("2024-10-25T12")
    shop.start(task(BERLIN))
    shop.go_to("2024-10-27T01")  # no worker has moved the schedule to winter time
    shop.work()
    assert len(shop.jobs) == 1
    shop.go_to("2024-10-27T02")
    shop.work()
    shop.run_next()
    assert shop.runs()[1:] == ["27 03:00+0100", "28 03:00+0100"]


def test_a_timer_job_that_is_released_retried_and_taken_over_gives_one_run(shop):
    queue = shop.store.queue("q")
    shop.go_to("2024-06-01T12")
    shop.start(task(BERLIN, max_attempts=1))
    shop.go_to("2024-06-02T01")
    shop.store.fire_schedules()
    assert queue.claim_one("stopping").release()
    assert queue.claim_one("failing").retry(delay_s=22 * 3600)
    shop.go_to("2024-06-02T23")
    stalled = queue.claim_one("stalled")
    shop.go_to("2024-06-02T23:10")
    shop.work()
    run_timer_job(stalled)
    shop.work()
    assert shop.runs("run_at") == ["02 03:00+0200"]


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


@pytest.mark.parametrize(
    ("now", "new_time", "expected"),
    [
        ("2024-06-02T02", "20:00", ["02 03:00+0200", "03 20:00+0200"]),
        ("2024-06-02T00", "20:00", ["02 20:00+0200"]),
        ("2024-06-02T00", "01:00", ["03 01:00+0200"]),
    ],
    ids=["after the run", "before the run", "to a time that has passed"],
)
def test_changing_the_time_does_not_run_the_task_twice_in_a_day(shop, now, new_time, expected):
    shop.go_to("2024-06-01T12")
    shop.start(task(BERLIN))
    shop.go_to(now)
    shop.start(task(Daily(new_time, "Europe/Berlin")))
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
    run_timer_job(queue.claim_one("worker"))
    job = queue.get_job(queue.claim_one("worker").id)
    assert {name: getattr(job, name) for name in options} == options
    assert (job.payload, job.visibility_timeout_s) == ("report", 3600)


def test_an_invalid_option_is_reported_at_startup(shop):
    with pytest.raises(alkstore.InvalidOption, match="backoff_base_s"):
        shop.start(task(BERLIN, backoff_base_s=-1))
    assert stored_schedules(shop.store) == {}


def test_only_the_applications_own_schedules_are_removed_or_replaced(shop):
    shop.store.schedule("shop:manual", "@every 1h", "other", {"periodic": True})
    register(shop.store, "blog", [task("@every 9d")], ["q"])
    shop.start(task(BERLIN), task("@every 9d", "kept"))
    shop.go_to(shop.next_run_at())
    shop.store.fire_schedules()
    shop.start(task("@every 9d", "kept"))
    shop.work()  # the last timer job does not bring its schedule back
    assert set(stored_schedules(shop.store)) == {"shop:manual", "shop:kept", "blog:report"}
    with pytest.raises(alkstore.InvalidName, match="'shop:manual', which something else"):
        shop.start(task(BERLIN, "manual"))


def test_only_an_application_with_periodic_tasks_needs_a_schedulers_privileges(roles):
    with alkstore.open(roles.create("worker")) as store:
        register(store, "shop", [], ["q"])
        with pytest.raises(Exception, match="permission denied"):
            register(store, "shop", [task(BERLIN)], ["q"])


def test_a_daily_task_is_scheduled_in_another_schema(empty_pg_url):
    alkstore.install(empty_pg_url, schema="Other jobs")
    with alkstore.open(empty_pg_url, schema="Other jobs") as store:
        register(store, "shop", [task(BERLIN)], ["q"])
        next_run_at = stored_schedules(store)["shop:report"].next_run_at
    assert next_run_at.astimezone(ZoneInfo("Europe/Berlin")).hour == 3


@on_sqlite
def test_the_list_of_schedules_shows_the_task_and_its_local_time(shop, command):
    shop.start(task(BERLIN))
    _, output, _ = command("schedules")
    assert "shop:report" in output
    assert "03:00 Europe/" in output


def test_a_worker_runs_timer_jobs_beside_async_handlers(shop):
    async def report(job):
        shop.jobs.append(job.payload)

    shop.start(task(BERLIN))
    shop.go_to(shop.next_run_at())
    shop.store.fire_schedules()
    with running(shop.store, with_periodic({"q": report})):
        until(lambda: shop.jobs)
    assert (shop.jobs, enqueued(shop.store, "q")) == (["report"], [])


def test_the_handlers_can_be_sent_to_a_child_process():
    assert set(pickle.loads(pickle.dumps(with_periodic({"q": print})))) == {"q"}


def test_an_application_with_the_same_name_but_other_queues_removes_nothing(shop, caplog):
    shop.start(task(BERLIN))
    register(shop.store, "shop", [], ["billing"])
    assert set(stored_schedules(shop.store)) == {"shop:report"}
    assert "schedule shop:report is for queue 'q', which this application" in caplog.text
