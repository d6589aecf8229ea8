"""Schedules are validated when they are declared, and a daily time exists once on every day."""

from datetime import date, timedelta
from zoneinfo import ZoneInfo

import pytest

from alkstore import InvalidSpec
from alkstore.runner.periodic import Daily, validate_schedule


@pytest.mark.parametrize("at", ["3am", "24:00", "03:60", "03", "03:00Z", "03:00\n", "", 3, None])
def test_an_invalid_time_is_rejected(at):
    with pytest.raises(InvalidSpec, match="is not a valid time of day") as caught:
        Daily(at, "UTC")
    assert repr(at) in str(caught.value)


@pytest.mark.parametrize("zone", ["Berlin", "Europe", "+01:00", "", "/Europe/Berlin", 1, None])
def test_an_unknown_zone_is_rejected(zone):
    with pytest.raises(InvalidSpec, match="is not a known time zone") as caught:
        Daily("03:00", zone)
    assert repr(zone) in str(caught.value)


def test_a_cron_expression_is_rejected_with_advice_for_tasks():
    with pytest.raises(InvalidSpec, match=r"Cron expressions are not supported.*Daily\(") as caught:
        validate_schedule("0 3 * * *")
    assert "start_at" not in str(caught.value)


def test_intervals_are_validated_as_the_database_does(store):
    for spec in ("@every 1s", "@every 90m", "@every 24855d", "@every 2147483647s"):
        store.schedule("valid", validate_schedule(spec), "q", None)
    for spec in ("@every 0s", "@every 1w", "@every 24856d", "@every 5m\n", "5m", timedelta(1)):
        with pytest.raises(InvalidSpec):
            store.schedule("invalid", spec, "q", None)
        with pytest.raises(InvalidSpec):
            validate_schedule(spec)


@pytest.mark.parametrize(
    "zone", ["Europe/Berlin", "Australia/Lord_Howe", "America/Havana", "America/Nuuk"]
)
def test_every_run_is_on_its_own_local_day(zone):
    for at in ("00:00", "00:30", "02:15", "23:30", "23:59:59"):
        daily = Daily(at, zone)
        for day in (date(2024, 1, 1) + timedelta(n) for n in range(366)):
            run = daily._run_on(day)
            assert run.astimezone(ZoneInfo(zone)).date() == day
            assert daily._run_after(run) == daily._run_on(day + timedelta(1))
