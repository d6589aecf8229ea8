"""Durations on the command line, such as 90, 1.5, 90s, 5m and 1h30m."""

import math
import re
from argparse import ArgumentTypeError
from fractions import Fraction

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
_LONGEST_TEXT = 100
DURATION_HELP = "A DURATION is a number of seconds or a value such as 500ms, 90s, 5m, 1h30m or 7d."


def duration(text: str) -> float:
    """Parse a duration into seconds. Use this function as the `type` of an argparse option.

    The result is not rounded, and its range is not checked: the call that receives it does both.
    Raises ArgumentTypeError with the reason.
    """
    try:
        seconds = _parse_seconds(text.strip())
    except ValueError as error:
        raise ArgumentTypeError(f"invalid duration {text!r}: {error}") from None
    return int(seconds) if seconds.is_integer() else seconds


def _parse_seconds(text: str) -> float:
    if len(text) > _LONGEST_TEXT:
        raise ValueError(f"expected at most {_LONGEST_TEXT} characters")
    try:
        seconds = float(text)
    except ValueError:
        return float(_sum_of_parts(text))
    if not math.isfinite(seconds):
        raise ValueError("expected a finite number of seconds")
    return seconds


def _sum_of_parts(text: str) -> Fraction:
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
    if text.startswith("-"):
        raise ValueError("a duration cannot be negative")
    raise ValueError("expected a number of seconds or a value such as 90s, 5m, 1.5h, 1h30m or 7d")


def _unit_size(unit: str) -> Fraction:
    if unit == "M":
        raise ValueError("'M' could mean minutes or months; write 'm' for minutes or 'd' for days")
    if unit.lower() not in _UNITS:
        raise ValueError(f"unknown unit {unit!r}; use ms, s, m, h, d or w")
    return _UNITS[unit.lower()]
