"""Durations on the command line, such as 90, 1.5, 90s, 5m and 1h30m."""

from __future__ import annotations

from argparse import ArgumentTypeError

from ..calls.specs import parse_seconds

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
