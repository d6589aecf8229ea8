"""Parses the times that an operator enters, in ISO 8601.

datetime.fromisoformat is not enough. It takes any character for the separator between date and
time, so it reads 2030-01-31+01:00 as one o'clock and 1801011200000 as a day in 1801. It also
reads the fraction in 03.5 as half a second.
"""

import re
from argparse import ArgumentTypeError
from datetime import UTC, date, datetime, timedelta, tzinfo

from ..._calls.arguments import unix_seconds
from .durations import duration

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
        (?P<time>\d\d (?: (?P<colon>:?) \d\d (?: (?P=colon) \d\d (?: [.,] \d+ )? )? )? ) )?
    (?: \ * (?P<zone> Z | UTC | GMT | (?P<offset>{_OFFSET}) (?: \[ [\w/+-]+ \] )? ) )?
    """,
    re.VERBOSE | re.ASCII | re.IGNORECASE,
)
_EXPECTED = "expected ISO 8601, such as 2030-01-31 or 2030-01-31T03:00Z"
_MAX_AGE_S = 1000 * 365 * 86400  # an older time would not select any more jobs


def timestamp(text: str, zone: tzinfo = UTC) -> datetime:
    """Parse a time into an aware datetime. Use this function as the `type` of an argparse option.

    A time without a zone is in `zone`. Raises ArgumentTypeError with the reason.
    """
    try:
        return _parse(text.strip(), zone)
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


def _parse(text: str, zone: tzinfo) -> datetime:
    match = _TIME.fullmatch(text)
    if match is None:
        raise ValueError(_EXPECTED)
    day = date.fromisoformat(match["date"].upper())
    if match["weekday"] and match["weekday"].title() != _WEEKDAYS[day.weekday()]:
        raise ValueError(f"{day} is a {day:%A}; correct the date, or omit the weekday")
    if match["offset"] and not match["time"]:
        raise ValueError("a UTC offset needs a time of day, as in 2030-01-31T00:00+01:00")
    moment = datetime.fromisoformat(f"{day}T{match['time'] or '00'}{match['offset'] or 'Z'}")
    moment = moment if match["zone"] else moment.replace(tzinfo=zone)
    if moment.utcoffset() != moment.replace(fold=1).utcoffset():
        raise ValueError(f"the clocks of {zone} skip or repeat this time; add its UTC offset")
    return moment
