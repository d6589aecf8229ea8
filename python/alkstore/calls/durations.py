"""Conversion of the durations that the public API accepts: int, float and timedelta."""

from __future__ import annotations

import math
from datetime import timedelta
from numbers import Real
from typing import TypeAlias

from ..errors import InvalidOption

Duration: TypeAlias = int | float | timedelta

_SECOND = timedelta(seconds=1)
_LONGEST_WAIT_S = 2_000_000  # fits the 32-bit millisecond timeouts of the operating system


def whole_seconds(name: str, value: Duration) -> int:
    """Convert a duration to the whole seconds that SQL takes, rounding up.

    A positive duration never becomes 0. Floats are first rounded to microseconds, as timedelta
    rounds them, so that 3.0000000000000004 is 3. SQL checks the range of each option, which is why
    a negative whole number is passed on.
    """
    if type(value) is int and 0 <= value < 2**63:
        return value
    if isinstance(value, int) and not isinstance(value, bool):
        whole = int(value)
    else:
        number = any_seconds(name, value)
        if math.isinf(number):
            raise _invalid(name, "must be finite", value)
        if number < 0 and not number.is_integer():
            raise _invalid(name, "must not be negative", value)
        if isinstance(value, timedelta):
            whole = -(value // -_SECOND)
        else:
            whole = max(1, math.ceil(round(number, 6))) if number > 0 else int(number)
    if not -(2**63) <= whole < 2**63:
        raise _invalid(name, "must fit in 64 bits", value)
    return whole


def whole_seconds_or_none(name: str, value: Duration | None) -> int | None:
    """Like whole_seconds, for an option whose default is None."""
    return None if value is None else whole_seconds(name, value)


def seconds(
    name: str, value: Duration, *, or_zero: bool = False, longest: float = _LONGEST_WAIT_S
) -> float:
    """Convert the duration of a wait in Python to seconds, without rounding.

    The duration must be positive, or 0 if `or_zero` is true, and at most `longest` seconds.
    """
    number = any_seconds(name, value)
    if not (0 < number <= longest or (or_zero and number == 0)):
        lowest = "from 0 to" if or_zero else "more than 0 and at most"
        raise _invalid(name, f"must be {lowest} {longest} seconds", value)
    return number


def any_seconds(name: str, value: object) -> float:
    """Convert a duration to seconds without checking its range. It may be negative or infinite."""
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, Real) and not isinstance(value, bool):
        try:
            number = float(value)
        except OverflowError:
            return -math.inf if value < 0 else math.inf
        if not math.isnan(number):
            return number
    raise _invalid(name, "must be a number of seconds or a datetime.timedelta", value)


def _invalid(name: str, rule: str, value: object) -> InvalidOption:
    # Python refuses to format an int of thousands of digits.
    is_huge = isinstance(value, int) and value.bit_length() > 256
    quoted = "a number of more than 75 digits" if is_huge else repr(value)
    return InvalidOption(f"invalid_option: {name} {rule}, not {quoted}")
