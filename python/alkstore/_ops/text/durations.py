"""Durations on the command line, such as 90, 1.5, 90s, 5m and 1h30m."""

import math
from argparse import ArgumentTypeError

from ..._calls.specs import sum_of_parts

_LONGEST_TEXT = 100
DURATION_HELP = "A DURATION is a number of seconds or a value such as 500ms, 90s, 5m, 1h30m or 7d."


def duration(text: str) -> float:
    """Parse a duration into seconds. Use this function as the `type` of an argparse option.

    The result is not rounded, and its range is not checked: the call that receives it does both.
    Raises ArgumentTypeError with the reason.
    """
    try:
        seconds = parse_seconds(text.strip())
    except ValueError as error:
        raise ArgumentTypeError(f"invalid duration {text!r}: {error}") from None
    return int(seconds) if seconds.is_integer() else seconds


def parse_seconds(text: str) -> float:
    """Parse a duration such as 90, 1.5, 90s or 1h30m. Raises ValueError with the reason."""
    if len(text) > _LONGEST_TEXT:
        raise ValueError(f"expected at most {_LONGEST_TEXT} characters")
    try:
        seconds = float(text)
    except ValueError:
        return float(sum_of_parts(text))
    if not math.isfinite(seconds):
        raise ValueError("expected a finite number of seconds")
    return seconds
