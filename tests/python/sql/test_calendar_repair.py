"""Calendars and catch-up rules after the installer has replaced a lost table."""

from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest

import alkstore
from tests.model.drivers import Postgres, Sqlite
from tests.model.machine_base import START

pytestmark = pytest.mark.slow

TABLES = {
    "schedules": ("_schedule", "__alkstore_schedule_2"),
    "schedule options": ("_schedule_detail", "__alkstore_schedule_detail"),
    "schedule status": ("_schedule_state", "__alkstore_schedule_state"),
    "planned runs": ("_planned_run", "__alkstore_planned_run"),
}


def set_calendar(driver: Any, *offsets: int) -> None:
    times = [START + offset for offset in offsets]
    driver.set_schedule("s", "c", "q", "1", run_times=times, payloads=None, catch_up="latest")


def fire(driver: Any, offset: int) -> list[int]:
    driver.set_now(START + offset)
    return [boundary - START for *_, boundary in driver.fire_schedules(None)]


def repair(driver: Any, target: str) -> None:
    assert alkstore.install(target, accept_data_loss=True)
    driver.script(f"DROP TABLE test_clock; {driver.FROZEN_CLOCK}")


@pytest.fixture
def driver(engine: str, target: str) -> Iterator[Any]:
    """A database with a calendar that has fired the first of its three runs."""
    alkstore.install(target)
    with closing(Postgres(target) if engine == "postgres" else Sqlite(target)) as driver:
        driver.script(driver.FROZEN_CLOCK)
        driver.set_now(START)
        set_calendar(driver, 10, 20, 30)
        assert fire(driver, 10) == [10]
        yield driver


@pytest.mark.parametrize("holds", TABLES)
def test_a_calendar_can_be_set_again_after_a_loss(
    driver: Any, engine: str, target: str, holds: str
) -> None:
    on_postgres, on_sqlite = TABLES[holds]
    table = f"alkstore.{on_postgres} CASCADE" if engine == "postgres" else on_sqlite
    if holds in ("schedules", "schedule status"):  # The pause is lost with either table.
        assert driver.pause_schedule("s")
    driver.script(f"DROP TABLE {table}")
    with pytest.raises(alkstore.MissingObjects, match=rf"\({holds}\)"):
        alkstore.install(target)
    repair(driver, target)
    assert fire(driver, 25) == ([20] if holds.startswith("schedule ") else [])
    set_calendar(driver, 10, 40)
    assert fire(driver, 39) == []
    assert fire(driver, 40) == [40]


def test_latest_does_not_cancel_a_job_that_reuses_a_lost_id(
    driver: Any, engine: str, target: str
) -> None:
    if engine == "postgres":
        driver.script("DROP TABLE alkstore._job CASCADE")
    else:  # alkstore_enqueue has the job ID counter.
        driver.script("DROP TABLE __alkstore_job_2; DROP TABLE alkstore_enqueue")
    repair(driver, target)
    assert driver.enqueue("q", '"other"', {"priority": 0}) == 1
    assert fire(driver, 20) == [20]
    assert [job[3] for job in driver.jobs()] == ['"other"', "1"]
