"""Parses the times that an operator enters, in ISO 8601.

datetime.fromisoformat is not enough. It takes any character for the separator between date and
time, so it reads 2030-01-31+01:00 as one o'clock and 1801011200000 as a day in 1801. It also
reads the fraction in 03.5 as half a second.
"""

import re
from argparse import ArgumentTypeError
from datetime import UTC, date, datetime, time, timedelta, timezone

from ..._calls.arguments import unix_seconds
from .durations import duration
from .formatting import format_iso

_DATE = r"\d{4}-\d\d-\d\d | \d{8} | \d{4}-W\d\d(?:-\d)? | \d{4}W\d\d\d?"
_OFFSET = r"[+-]\d\d (?: (?::\d\d){1,2} | (?:\d\d){1,2} )?"
_WEEKDAYS = ("Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun")
# The dashboard puts the weekday before a run time. A task's scheduled_for ends with the name of its
# zone in brackets (RFC 9557), which adds nothing to the offset.
_TIME = re.compile(
    rf"""
    (?: (?P<weekday>{"|".join(_WEEKDAYS)}) \ + )?
    (?P<date>{_DATE})
    (?: (?: [T_] | ,?\ + | [/@,.:;|](?=\d\d:) )
        (?P<hour>\d\d)
        (?: (?P<colon>:?) (?P<minute>\d\d)
            (?: (?P=colon) (?P<second>\d\d) (?: [.,] (?P<fraction>\d+) )? )? )? )?
    (?: \ * (?: Z | UTC | GMT | (?P<offset>{_OFFSET}) (?: \[ [\w/+-]+ \] )? ) )?
    """,
    re.VERBOSE | re.ASCII | re.IGNORECASE,
)
_EXPECTED = "expected ISO 8601, such as 2030-01-31 or 2030-01-31T03:00Z"
_MAX_AGE_S = 1000 * 365 * 86400  # an older time would not select any more jobs


def timestamp(text: str) -> datetime:
    """Parse a time into an aware datetime. Use this function as the `type` of an argparse option.

    A time without a zone is in UTC. Raises ArgumentTypeError with the reason.
    """
    try:
        return _parse(text.strip())
    except ValueError as error:
        raise ArgumentTypeError(f"invalid time {text!r}: {error}") from None


def past_time(text: str) -> datetime | timedelta:
    """Parse a time as `timestamp` does, or an age such as 2h. An age needs a unit."""
    if re.fullmatch(r"(?:[0-9.]+ ?[a-z]+ ?)+", text.strip()) and not _TIME.fullmatch(text.strip()):
        return timedelta(seconds=min(duration(text), _MAX_AGE_S))
    try:
        return timestamp(text)
    except ArgumentTypeError as error:
        hint = ", or an age such as 2h" if str(error).endswith(_EXPECTED) else ""
        raise ArgumentTypeError(f"{error}{hint}") from None


def to_unix(value: datetime | timedelta | None, now: int) -> int | None:
    """Convert a result of `past_time` to Unix seconds. `now` is the database's time."""
    if isinstance(value, timedelta):
        return now + -value // timedelta(seconds=1)
    return unix_seconds("time", value)


def _parse(text: str) -> datetime:
    match = _TIME.fullmatch(text)
    if match is None:
        raise ValueError(_explain_mismatch(text))
    day = date.fromisoformat(match["date"].upper())
    if match["weekday"] and match["weekday"].title() != _WEEKDAYS[day.weekday()]:
        raise ValueError(f"{day} is a {day:%A}; correct the date, or omit the weekday")
    if match["offset"] and not match["hour"]:
        day_text, offset = match["date"], match["offset"]
        raise ValueError(
            f"a UTC offset needs a time of day; for midnight, write {day_text}T00:00{offset}"
        )
    hour, minute, second = (int(match[name] or 0) for name in ("hour", "minute", "second"))
    microsecond = int((match["fraction"] or "")[:6].ljust(6, "0"))
    return datetime.combine(day, time(hour, minute, second, microsecond), _zone(match["offset"]))


def _zone(offset: str | None) -> timezone:
    if offset is None:
        return UTC
    digits = offset[1:].replace(":", "").ljust(6, "0")
    hours, minutes, seconds = (int(digits[at : at + 2]) for at in (0, 2, 4))
    if hours > 23 or minutes > 59 or seconds > 59:
        raise ValueError(f"the UTC offset {offset} is out of range")
    size = timedelta(hours=hours, minutes=minutes, seconds=seconds)
    return timezone(-size if offset[0] == "-" else size)


def _explain_mismatch(text: str) -> str:
    if text.endswith(" ago"):
        return "a listed age is rounded and out of date; use the exact time from `alkstore get`"
    if unix := re.fullmatch(r"@?([0-9]{10})([0-9]{3})?(\.[0-9]+)?", text):
        unit = "milliseconds" if unix[2] else "seconds"
        return (
            f"a number is ambiguous; if it is Unix time in {unit}, write {format_iso(int(unix[1]))}"
        )
    if re.match(r"[0-9]{1,2}[./-][0-9]{1,2}[./-][0-9]{2}", text):
        return f"the date must be in the order year-month-day; {_EXPECTED}"
    named = re.fullmatch(r"(\S+(?: \S+)?) ([A-Za-z][\w/+:-]{2,})", text)
    if named and _TIME.fullmatch(named[1]):
        return f"unknown time zone {named[2]!r}; use Z, UTC or an offset such as +01:00"
    return _EXPECTED
