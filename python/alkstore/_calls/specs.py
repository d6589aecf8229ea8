"""Durations written as text: the parser, and the advice for a schedule spec that SQL rejects."""

import re
from datetime import timedelta
from fractions import Fraction

from ..errors import InvalidSpec
from . import Call, Script

_LONGEST_INTERVAL_S = 2**31 - 1
_LONGEST_QUOTE = 200  # characters
_UNITS = {
    name: Fraction(size)
    for names, size in {
        "ms msec millisecond milliseconds": "0.001",
        "s sec secs second seconds": "1",
        "m min mins minute minutes": "60",
        "h hr hrs hour hours": "3600",
        "d day days": "86400",
        "w week weeks": "604800",
    }.items()
    for name in names.split()
}
_PART = re.compile(r"([0-9]+(?:\.[0-9]+)?|\.[0-9]+) *([A-Za-z]+) *")

_SPEC_UNITS = {"d": 86400, "h": 3600, "m": 60, "s": 1}
_ADVERBS = {"minutely": "minute", "hourly": "hour", "daily": "day", "weekly": "week"}
MONTHS_OR_YEARS = r"monthly|quarterly|yearly|annually|[0-9]* ?(?:mo|months?|y|yrs?|years?)"
CRON = r"(?:(?:cron_)?tz=\S+ )?[0-9*][0-9*/,-]* [0-9*][0-9*/,-]*(?: [0-9a-z*/,?#-]+){3,5}"

_GRAMMAR = (
    "The format is @every, one space, a whole number and one unit: "
    "s (seconds), m (minutes), h (hours) or d (days)."
)
_EXAMPLE = f"{_GRAMMAR} An example is '@every 90m'."
_GUIDE = "For calendar schedules, see docs/guides/periodic-jobs.md."


def sum_of_parts(text: str) -> Fraction:
    total, position = Fraction(0), 0
    previous: Fraction | None = None
    while part := _PART.match(text, position):
        size = _unit_size(part[2])
        if previous is not None and size >= previous:
            raise ValueError("write each unit once, from largest to smallest, as in 1h30m")
        total += Fraction(part[1]) * size
        previous, position = size, part.end()
    if position and position == len(text):
        return total
    if position and text[position:].isdecimal():
        raise ValueError("the last number needs a unit, as in 1h30m")
    if text.startswith("-"):
        raise ValueError("a duration cannot be negative")
    raise ValueError("expected a number of seconds or a value such as 90s, 5m, 1.5h, 1h30m or 7d")


def _unit_size(unit: str) -> Fraction:
    if unit == "M":
        raise ValueError("'M' could mean minutes or months; write 'm' for minutes or 'd' for days")
    if unit.lower() not in _UNITS:
        raise ValueError(f"unknown unit {unit!r}; use ms, s, m, h, d or w")
    return _UNITS[unit.lower()]


def with_spec_advice[T](call: Call[T], spec: str) -> Call[T]:
    """Replace the InvalidSpec that either engine raises for `call` with that of invalid_spec()."""

    def script() -> Script[T]:
        try:
            result = yield from call.as_script()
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
    if re.fullmatch(CRON, text):
        return f"Cron expressions are not supported. {_GUIDE}"
    text = re.sub(r"^@? ?(?:every ?)?|,| and", "", text)
    if re.fullmatch(MONTHS_OR_YEARS, text):
        return f"Months and years are not supported, because their length varies. {_GUIDE}"
    if re.fullmatch(r"[1-9][0-9]{0,8}", text):
        return f"The unit is missing, as in '@every {text}s'. {_GRAMMAR}"
    text = _ADVERBS.get(text, text)
    try:
        return _interval_advice(float(sum_of_parts(f"1{text}" if text in _UNITS else text)))
    except ValueError:
        return _EXAMPLE


def _interval_advice(seconds: float) -> str:
    if not (1 <= seconds <= _LONGEST_INTERVAL_S and seconds.is_integer()):
        return f"The interval must be a whole number of seconds from 1 to {_LONGEST_INTERVAL_S}."
    unit = next(unit for unit, unit_s in _SPEC_UNITS.items() if seconds % unit_s == 0)
    return f"Use '@every {int(seconds) // _SPEC_UNITS[unit]}{unit}'. {_GRAMMAR}"
