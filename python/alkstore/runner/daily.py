"""When a periodic task runs: at an interval, or daily at a local time."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from typing import TypeAlias
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from ..calls.specs import invalid_spec
from ..errors import InvalidSpec

DAY = timedelta(days=1)
_UNIT_S = {"s": 1, "m": 60, "h": 3600, "d": 86400}


@dataclass(frozen=True)
class Daily:
    """A schedule that runs a task once a day at a local time: `Daily("03:00", "Europe/Berlin")`.

    If daylight saving time repeats the time, the task runs at its first occurrence. If it skips the
    time, the task runs as much later as the clocks were moved, but always on the same day.

    Raises:
        InvalidSpec: The time or the time zone is invalid.
    """

    at: str
    """The time on a 24-hour clock, as `HH:MM` or `HH:MM:SS`."""
    zone: str
    """The IANA name of the time zone, such as `Europe/Berlin` or `UTC`."""

    def __post_init__(self) -> None:
        pattern = r"([01][0-9]|2[0-3])(:[0-5][0-9]){1,2}"
        if not (isinstance(self.at, str) and re.fullmatch(pattern, self.at)):
            raise _invalid(
                self.at, "is not a valid time of day. Use a string from '00:00' to '23:59'."
            )
        try:
            ZoneInfo(self.zone)
        except (ZoneInfoNotFoundError, ValueError, TypeError, OSError):
            raise _invalid(
                self.zone,
                "is not a known time zone. Use an IANA name, such as 'Europe/Berlin' or 'UTC'. "
                "If the system has no time zone database, run pip install tzdata.",
            ) from None

    def __str__(self) -> str:
        return f"daily at {self.at} {self.zone}"

    def _run_on(self, day: date) -> datetime:
        """Return the time of the run on a local day, in UTC."""
        zone = ZoneInfo(self.zone)
        local = datetime.combine(day, time.fromisoformat(self.at), zone)
        run = local.astimezone(UTC)
        if run.astimezone(zone).date() > day:  # the clocks skip from before this time to midnight
            return local.replace(fold=1).astimezone(UTC)
        return run

    def _nearest_day(self, moment: datetime) -> date:
        """Return the local day whose run is closest to `moment`."""
        today = moment.astimezone(ZoneInfo(self.zone)).date()
        days = (today, today - DAY, today + DAY)
        return min(days, key=lambda day: abs(self._run_on(day) - moment))

    def _nearest_run(self, moment: datetime) -> datetime:
        return self._run_on(self._nearest_day(moment))

    def _run_after(self, moment: datetime) -> datetime:
        day = self._nearest_day(moment)
        while self._run_on(day) <= moment:
            day += DAY
        return self._run_on(day)


Schedule: TypeAlias = str | Daily


def validate_schedule(schedule: Schedule) -> Schedule:
    """Return the schedule, or raise InvalidSpec. This does not use the database."""
    if isinstance(schedule, Daily) or _is_interval(schedule):
        return schedule
    error = invalid_spec(schedule)
    # Tasks have no start_at, which the binding suggests for cron expressions.
    message = re.sub(r", and set start_at .*", ".", str(error))
    error.args = (f"{message} To run at a time of day, use Daily('03:00', 'Europe/Berlin').",)
    raise error


def _is_interval(spec: object) -> bool:
    """Apply the rule of the SQL call `schedule`."""
    match = isinstance(spec, str) and re.fullmatch(r"@every ([1-9][0-9]{0,9})([smhd])", spec)
    return int(match[1]) * _UNIT_S[match[2]] < 2**31 if match else False


def _invalid(value: object, problem: str) -> InvalidSpec:
    error = InvalidSpec(f"invalid_spec: {value!r} {problem}")
    error.spec = value if isinstance(value, str) else repr(value)
    return error
