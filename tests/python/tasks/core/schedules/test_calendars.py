"""Schedules are validated when they are declared, and their run times survive clock changes."""

from datetime import UTC, date, datetime, timedelta, timezone
from itertools import islice
from zoneinfo import ZoneInfo

import pytest

from alkstore import InvalidOption, InvalidSpec
from alkstore.tasks.core.schedules.calendars import (
    Cron,
    Daily,
    latest_run,
    runs_after,
    validate_schedule,
)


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


@pytest.mark.parametrize("zone", [ZoneInfo("Europe/Berlin"), ZoneInfo("UTC"), UTC])
def test_a_zone_can_be_an_object(zone):
    assert Daily("03:00", zone) == Daily("03:00", str(zone))
    assert str(Cron("0  3 * * *\n", zone)) == f"0 3 * * * {zone}"


def test_a_fixed_offset_is_rejected():
    with pytest.raises(InvalidSpec, match="has no IANA name"):
        Cron("0 3 * * *", timezone(timedelta(hours=1)))


def test_an_unknown_catch_up_rule_is_rejected():
    with pytest.raises(InvalidOption, match="catch_up must be 'all' or 'latest', not 'none'"):
        Daily("03:00", "UTC", catch_up="none")


@pytest.mark.parametrize("spec", ["0 3 * * *", "@daily", "5 minutes", timedelta(minutes=5)])
def test_an_invalid_interval_is_rejected_with_both_forms(spec):
    with pytest.raises(InvalidSpec, match=r"The format is @every.* pass Cron\("):
        validate_schedule(spec)


@pytest.mark.parametrize(
    "expression",
    [
        *("", "* * * *", "60 * * * *", "0 0 * * funday", "0 0 30 2 *", "0 0 */20 * 1L", "@reboot"),
        *("@every 5m", "* * * * 1#2/2", "*/0 * * * *", "0 0 * * *\0", "0," * 500 + "0 * * * *", 5),
    ],
)
def test_an_invalid_or_impossible_cron_expression_is_rejected(expression):
    with pytest.raises(InvalidSpec, match=r"is not a valid cron expression|never occurs"):
        Cron(expression, "Europe/Berlin")


# The expression, the zone, a moment (UTC), and the next runs in local time.
CRON_RUNS = """
30 7 * * mon-fri | Europe/Berlin       | 2024-03-29T12    | 04-01 07:30+0200, 04-02 07:30+0200
0 6 1 JAN,jul *  | UTC                 | 2024-03-01T00    | 07-01 06:00+0000, 01-01 06:00+0000
0 0 L * *        | UTC                 | 2024-02-01T00    | 02-29 00:00+0000, 03-31 00:00+0000
@weekly          | Asia/Kolkata        | 2024-03-01T00    | 03-03 00:00+0530, 03-10 00:00+0530
@Monthly         | UTC                 | 2024-03-01T00    | 04-01 00:00+0000, 05-01 00:00+0000
30 2 * * *       | Europe/Berlin       | 2024-03-30T12    | 03-31 03:00+0200, 04-01 02:30+0200
0,30 2,3 * * *   | Europe/Berlin       | 2024-03-30T12    | 03-31 03:00+0200, 03-31 03:30+0200
30 2 * * *       | Europe/Berlin       | 2024-10-26T12    | 10-27 02:30+0200, 10-28 02:30+0100
30 2 * * *       | Europe/Berlin       | 2024-10-27T01:10 | 10-28 02:30+0100
0 30 2 * * *     | America/New_York    | 2024-03-09T12    | 03-10 03:00-0400, 03-11 02:30-0400
0 30 1 * * *     | America/New_York    | 2024-11-02T12    | 11-03 01:30-0400, 11-04 01:30-0500
@hourly          | America/New_York    | 2024-11-03T04:30 | 11-03 01:00-0400, 11-03 01:00-0500
*/30 * * * *     | Europe/Berlin       | 2024-10-27T00:10 | 10-27 02:30+0200, 10-27 02:00+0100
*/30 * * * *     | Europe/Berlin       | 2024-03-31T00:10 | 03-31 01:30+0100, 03-31 03:00+0200
15 2 * * *       | Australia/Lord_Howe | 2024-10-05T00    | 10-06 02:30+1100, 10-07 02:15+1100
45 1 * * *       | Australia/Lord_Howe | 2024-04-06T00    | 04-07 01:45+1100, 04-08 01:45+1030
*/20 3 * * *     | Australia/Lord_Howe | 2024-10-05T00    | 10-06 03:00+1100, 10-06 03:20+1100
@daily           | America/Havana      | 2024-03-09T12    | 03-10 01:00-0400, 03-11 00:00-0400
@daily           | America/Havana      | 2024-11-02T12    | 11-03 00:00-0400, 11-04 00:00-0500
"""


@pytest.mark.parametrize("case", CRON_RUNS.strip().splitlines())
def test_the_runs_of_a_cron_expression(case):
    expression, zone, start, expected = (part.strip() for part in case.split("|"))
    runs = runs_after(Cron(expression, zone), datetime.fromisoformat(start).replace(tzinfo=UTC))
    for text in expected.split(", "):
        assert f"{next(runs).astimezone(ZoneInfo(zone)):%m-%d %H:%M%z}" == text


@pytest.mark.parametrize(
    ("zone", "day"),
    [
        *(("Europe/Berlin", day) for day in ("2024-03-30", "2024-10-26")),
        *(("Australia/Lord_Howe", day) for day in ("2024-04-06", "2024-10-05")),
    ],
)
def test_a_frequent_expression_keeps_its_pace_from_any_start(zone, day):
    step, cron = timedelta(minutes=10), Cron("*/10 * * * *", zone)
    for start in (datetime.fromisoformat(f"{day}T12Z") + n * step for n in range(100)):
        assert list(islice(runs_after(cron, start), 9)) == [start + n * step for n in range(1, 10)]
        assert latest_run(cron, start - 999 * step, start + step / 2) == start


def test_a_step_does_not_extend_a_range_of_one_value():
    """`make test-oldest-libraries` fails here with cronsim 2.8."""
    runs = runs_after(Cron("5-5/10 0 * * *", "UTC"), datetime(2030, 1, 1, tzinfo=UTC))
    assert [(run.day, run.minute) for run in islice(runs, 2)] == [(1, 5), (2, 5)]


def test_the_runs_of_a_rare_expression_end_within_the_range_of_the_database():
    runs = list(runs_after(Cron("0 0 * 2 MON#5"), datetime(8900, 1, 1, tzinfo=UTC)))
    assert 0 < len(runs) < 5
    assert latest_run(Cron("@yearly"), runs[0], runs[0] + timedelta(days=1)) is None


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
            assert next(runs_after(daily, run)) == daily._run_on(day + timedelta(1))
