"""Error messages for schedule specs. SQL decides what is valid; this module suggests the fix."""

from __future__ import annotations

import math
import re
from datetime import timedelta
from itertools import pairwise
from typing import TypeVar

from ..errors import InvalidSpec
from . import Call, Script

T = TypeVar("T")

_LONGEST_INTERVAL_S = 2**31 - 1
_LONGEST_QUOTE = 200  # characters
_UNITS = {"d": 86400, "h": 3600, "m": 60, "s": 1}
_UNIT_WORDS: dict[str, float] = {
    word: seconds
    for words, seconds in {
        "ms millisecond milliseconds": 0.001,
        "s sec secs second seconds": 1,
        "m min mins minute minutes": 60,
        "h hr hrs hour hours": 3600,
        "d day days": 86400,
        "w wk wks week weeks": 604800,
    }.items()
    for word in words.split()
}
_AMOUNT = r"\+?([0-9]+(?:\.[0-9]+)?) ?([a-z]+)"
_CALENDAR = r"monthly|quarterly|yearly|annually|[0-9]* ?(?:mo|months?|y|yrs?|years?)"
_CRON = r"(?:(?:cron_)?tz=\S+ )?[0-9*][0-9*/,-]* [0-9*][0-9*/,-]*(?: [0-9a-z*/,?#-]+){3,5}"
_CRON_ALIASES = {
    "minutely": "* * * * *",
    "hourly": "0 * * * *",
    "daily": "0 0 * * *",
    "midnight": "0 0 * * *",
    "nightly": "0 0 * * *",
    "weekly": "0 0 * * 0",
}
_WEEKDAYS = ("sun", "mon", "tue", "wed", "thu", "fri", "sat")
_WEEK_MINUTES = 7 * 24 * 60

_GRAMMAR = (
    "The format is @every, one space, a whole number and one unit: "
    "s (seconds), m (minutes), h (hours) or d (days)."
)
_EXAMPLE = f"{_GRAMMAR} An example is '@every 90m'."
_GUIDE = "See the periodic jobs guide, docs/guides/periodic-jobs.md."


def with_spec_advice(call: Call[T], spec: str) -> Call[T]:
    """Replace the InvalidSpec that either engine raises for `call` with that of invalid_spec()."""

    def script() -> Script[T]:
        try:
            result: T = (yield call) if call.script is None else (yield from call.script())
        except InvalidSpec as error:
            raise invalid_spec(spec) from error.__cause__
        return result

    return call._replace(script=script)


def invalid_spec(spec: object) -> InvalidSpec:
    """Build the error for a rejected spec."""
    quoted = repr(spec)
    if len(quoted) > _LONGEST_QUOTE:
        quoted, advice = f"{quoted[:_LONGEST_QUOTE]}...", _EXAMPLE
    elif isinstance(spec, str):
        advice = _advice(spec)
    elif isinstance(spec, timedelta):
        advice = f"The spec must be a string. {_interval_advice(spec.total_seconds())}"
    else:
        advice = f"The spec must be a string. {_EXAMPLE}"
    error = InvalidSpec(f"invalid_spec: {quoted} is not a valid schedule. {advice}")
    error.spec = spec if isinstance(spec, str) else repr(spec)
    return error


def _advice(spec: str) -> str:
    text = " ".join(spec.lower().strip().strip("'\"").split())
    if re.fullmatch(_CRON, text):
        return f"Cron expressions are not supported. {_cron_advice(text)}"
    text = re.sub(r"^@? ?(?:every ?)?", "", text)
    if text in _CRON_ALIASES:
        return _cron_advice(_CRON_ALIASES[text])
    if re.fullmatch(_CALENDAR, text):
        return f"Months and years are not supported, because their length varies. {_GUIDE}"
    if re.fullmatch(r"[1-9][0-9]{0,8}", text):
        return f"The unit is missing, as in '@every {text}s'. {_GRAMMAR}"
    if text in _UNIT_WORDS:  # "every hour"
        text = f"1{text}"
    if not re.fullmatch(f"{_AMOUNT}(?:(?:,? and |, ?| )?{_AMOUNT})*", text):
        return _EXAMPLE
    amounts = re.findall(_AMOUNT, text)
    if not all(word in _UNIT_WORDS for _, word in amounts):
        return _EXAMPLE
    seconds = math.fsum(float(number) * _UNIT_WORDS[word] for number, word in amounts)
    return _interval_advice(round(seconds, 6), max(_UNIT_WORDS[word] for _, word in amounts))


def _interval_advice(seconds: float, largest_unit_s: float = math.inf) -> str:
    if not (1 <= seconds <= _LONGEST_INTERVAL_S and seconds.is_integer()):
        return f"The interval must be a whole number of seconds from 1 to {_LONGEST_INTERVAL_S}."
    return f"Use '{_every(int(seconds), largest_unit_s)}'. {_GRAMMAR}"


def _every(seconds: int, largest_unit_s: float = math.inf) -> str:
    """The spec of an interval, in the largest unit that divides it."""
    for unit, unit_s in _UNITS.items():
        if unit_s <= largest_unit_s and seconds % unit_s == 0:
            return f"@every {seconds // unit_s}{unit}"
    return f"@every {seconds}s"


def _cron_advice(expression: str) -> str:
    runs = _minutes_of_week(expression)
    gaps = {b - a for a, b in pairwise([*runs, runs[0] + _WEEK_MINUTES])} if runs else set()
    if len(gaps) != 1:
        return _GUIDE
    day, minutes = divmod(runs[0], 24 * 60)
    start = f"2024-01-{7 + day:02}T{minutes // 60:02}:{minutes % 60:02}Z"  # the 7th is a Sunday
    return (
        f"Use '{_every(gaps.pop() * 60)}', and set start_at to the time of any one run, "
        f"such as {start} (UTC)."
    )


def _minutes_of_week(expression: str) -> list[int]:
    """When a cron expression runs, from Sunday 00:00. Empty unless every week is the same."""
    try:
        minute, hour, day_of_month, month, weekday = expression.replace("?", "*").split()
        if (day_of_month, month) != ("*", "*"):
            return []
        weekday = re.sub("[a-z]+", lambda name: str(_WEEKDAYS.index(name[0])), weekday)
        days = {day % 7 for day in _cron_field(weekday, 7)}
        hours, minutes = _cron_field(hour, 23), _cron_field(minute, 59)
    except ValueError:
        return []
    return sorted((d * 24 + h) * 60 + m for d in days for h in hours for m in minutes)


def _cron_field(field: str, highest: int) -> set[int]:
    """The values of a field such as `*/15` or `1-5,30`. Raises ValueError."""
    values: set[int] = set()
    for part in field.split(","):
        span, slash, step = part.partition("/")
        first, dash, last = (f"0-{highest}" if span == "*" else span).partition("-")
        low = int(first)
        high = int(last) if dash else highest if slash else low
        stride = int(step) if slash else 1
        if not (0 <= low <= high <= highest and stride > 0):
            raise ValueError(field)
        values.update(range(low, high + 1, stride))
    return values
