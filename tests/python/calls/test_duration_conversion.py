"""Durations are converted to seconds exactly, or refused with the parameter and the value."""

import math
import random
from datetime import timedelta
from fractions import Fraction

import pytest

from alkstore import InvalidOption
from alkstore._calls.arguments import seconds, whole_seconds


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (0, 0),
        (0.0, 0),
        (timedelta(0), 0),
        (120, 120),
        (120.0, 120),
        (timedelta(minutes=2), 120),
        (1.2, 2),
        (1e-9, 1),
        (timedelta(microseconds=1), 1),
        (0.1 * 3 * 10, 3),
        (Fraction(3, 2), 2),
        (timedelta.max, 86_400_000_000_000),
        (2**63 - 1, 2**63 - 1),
        (-5, -5),
        (-5.0, -5),
        (timedelta(seconds=-5), -5),
    ],
)
def test_whole_seconds_round_up(value, expected):
    result = whole_seconds("delay_s", value)
    assert (result, type(result)) == (expected, int)


@pytest.mark.parametrize("convert", [whole_seconds, seconds])
def test_the_error_names_the_parameter_and_the_value(convert):
    wrong = [True, False, math.nan, math.inf, -math.inf, "5", b"5", None, -0.5, 2**63, 1e300]
    for value in [*wrong, timedelta(milliseconds=-1)]:
        with pytest.raises(InvalidOption, match=r"^invalid_option: ttl_s must ") as raised:
            convert("ttl_s", value)
        assert str(raised.value).endswith(f", not {value!r}")
    with pytest.raises(InvalidOption, match="roughly 5001 digits"):
        convert("ttl_s", 10**5000)


def test_a_wait_is_not_rounded_and_is_zero_only_where_allowed():
    assert seconds("poll_s", timedelta(milliseconds=250)) == seconds("poll_s", 0.25) == 0.25
    assert seconds("drain_s", timedelta(0), or_zero=True) == 0
    with pytest.raises(InvalidOption, match="more than 0 and at most 2000000 seconds, not 0"):
        seconds("poll_s", 0)


def test_a_float_and_a_timedelta_of_the_same_length_agree():
    generator = random.Random(29)
    for _ in range(2000):
        microseconds = generator.randrange(1, 10 ** generator.randint(1, 15))
        duration = timedelta(microseconds=microseconds)
        expected = math.ceil(Fraction(microseconds, 10**6))
        assert whole_seconds("delay_s", duration) == expected
        assert whole_seconds("delay_s", duration.total_seconds()) == expected
