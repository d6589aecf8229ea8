"""Declares periodic tasks and reads their stored schedules."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from alkstore.tasks.core.schedules.calendars import Cron, Daily
from alkstore.tasks.core.schedules.periodic import register, stored_schedules
from alkstore.tasks.core.schedules.schedule_rows import PeriodicTask
from alkstore.testing import drain
from tests.python.helpers.clock import START

BERLIN = Daily("03:00", "Europe/Berlin")
MINUTELY = Cron("* * * * *")


def task(schedule, name="report", **options):
    payload = {"task": name}
    return PeriodicTask(name=name, schedule=schedule, queue="q", payload=payload, options=options)


def stored(store):
    return stored_schedules(store)[1]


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
        drain(self.store, {"q": self.jobs.append})

    def next_run_at(self):
        return stored(self.store)["shop:report"].next_run_at

    def run_next(self):
        self.go_to(self.next_run_at())
        self.work()

    def times(self):
        return [job.scheduled_for for job in self.jobs]

    def runs(self, field="claimed_at", zone="Europe/Berlin"):
        times = (getattr(job, field).astimezone(ZoneInfo(zone)) for job in self.jobs)
        return [f"{time:%d %H:%M%z}" for time in times]


@pytest.fixture
def shop(store, clock):
    return Shop(store, clock)
