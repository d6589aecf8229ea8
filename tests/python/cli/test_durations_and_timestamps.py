"""The duration and time parsers either read a text correctly or reject it with a reason."""

import calendar
import random
import re
from argparse import ArgumentTypeError
from datetime import UTC, datetime, timedelta, timezone
from decimal import Decimal
from itertools import groupby

import pytest

from alkstore._ops.text.durations import duration
from alkstore._ops.text.timestamps import timestamp

ROUNDS = 2000
NOISE = "0123456789" * 2 + "-+:., TZWmshdMe_/\r\u2212\u0663"


def mutated(rng, text):
    """The text with up to two typing errors."""
    for _ in range(rng.randrange(3)):
        at = rng.randrange(len(text) + 1)
        text = text[:at] + rng.choice(["", rng.choice(NOISE)]) + text[at + rng.randrange(2) :]
    return text


def read(parse, text):
    """The value, or None if the text is refused with a message that quotes it and says why."""
    try:
        return parse(text)
    except ArgumentTypeError as error:
        message = str(error)
    assert re.fullmatch(rf"invalid \w+ {re.escape(repr(text))}: .{{15,}}", message)
    return None


def test_valid_durations_are_parsed():
    expected = {
        "90": 90,
        "0": 0,
        "1.5": 1.5,
        "1e3": 1000,
        "1_000": 1000,
        " 60\r": 60,
        "-5": -5,
        "90s": 90,
        "5m": 300,
        "7d": 604800,
        "1h30m": 5400,
        "1.5h": 5400,
        "500ms": 0.5,
        "1h 58m": 7080,
        "2 Hours": 7200,
        "5min": 300,
        "2w": 1209600,
        "1.1h": 3960,
    }
    assert {text: duration(text) for text in expected} == expected


def test_an_invalid_duration_is_refused_with_a_reason():
    for text, reason in {
        "": "expected a number of seconds",
        "1,5h": "expected a number of seconds",
        "1:30": "expected a number of seconds",
        "1h30": "expected a number of seconds",
        "30m1h": "from largest to smallest",
        "5M": "minutes or months",
        "1y": "unknown unit 'y'",
        "-5m": "cannot be negative",
        "nan": "finite",
        "9" * 5000 + "s": "at most 100 characters",
    }.items():
        with pytest.raises(ArgumentTypeError, match=reason):
            duration(text)


MILLISECONDS = {"w": 604_800_000, "d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}


def seconds_by_hand(text):
    try:
        return float(Decimal(text.strip()))
    except ArithmeticError:
        pieces = ["".join(group).strip() for _, group in groupby(text.strip(), str.isalpha)]
    pairs = zip(pieces[::2], pieces[1::2], strict=True)
    return float(sum(Decimal(number) * MILLISECONDS[unit.lower()] for number, unit in pairs) / 1000)


def test_any_duration_is_read_correctly_or_refused():
    rng = random.Random(1)
    refused = 0
    for _ in range(ROUNDS):
        numbers = (
            str(rng.choice([rng.randrange(1000), rng.randrange(1000) / 8])) for _ in "123456"
        )
        units = [unit for unit in MILLISECONDS if rng.random() < 0.3] or [""]
        valid = rng.choice(["", " "]).join(map(str.__add__, numbers, units, strict=False))
        assert duration(valid) == seconds_by_hand(valid), valid
        text = mutated(rng, valid)
        if (seconds := read(duration, text)) is None:
            refused += 1
        else:
            assert seconds == seconds_by_hand(text), text
    assert ROUNDS / 10 < refused < ROUNDS * 9 / 10


def test_valid_timestamps_are_parsed():
    midnight = [
        "2030-01-31",
        "20300131",
        "2030-W05-4",
        "2030w054",
        "2030-01-31 UTC",
        "2030-01-31\r",
        "2030-01-30T24:00",
    ]
    assert {timestamp(text) for text in midnight} == {datetime(2030, 1, 31, tzinfo=UTC)}
    three = ["2030-01-31T03", "2030-01-31 03:00:00 UTC", "2030-01-31_03:00", "20300131t0300z"]
    three += ["2030-01-31 04:00:00+01", "2030-01-30 21:30 -0530", "2030-01-31/03:00"]
    assert {timestamp(text) for text in three} == {datetime(2030, 1, 31, 3, tzinfo=UTC)}


def test_an_invalid_timestamp_is_refused_with_a_reason():
    for text, reason in {
        "1801011200000": "expected ISO 8601",
        "1801011200": "expected ISO 8601",
        "2030-01-31+01:00": "a UTC offset needs a time of day",
        "2030-01-31-05:00": "a UTC offset needs a time of day",
        "2030-01-31\u221205:00": "expected ISO 8601",
        "2030-01-31Z01:00": "expected ISO 8601",
        "20300131120000": "expected ISO 8601",
        "2030-01-31T03.30": "expected ISO 8601",
        "2030-01-31T03:30.5": "expected ISO 8601",
        "2030-01-31T03:00+01:75": "minute must be in 0..59",
        "2030-01-31 03:00 CET": "expected ISO 8601",
        "01/02/2030": "expected ISO 8601",
        "2030-02-30": "day",
        "2030-01-31T25:00": "hour must be in 0..23",
        "03:00": "expected ISO 8601",
    }.items():
        with pytest.raises(ArgumentTypeError, match=re.escape(reason)):
            timestamp(text)


def unix_time_by_hand(text):
    """Read a calendar date and time by consuming its fields from left to right."""
    rest = text.strip().upper()

    def field(separators, width=2):
        nonlocal rest
        start = rest.lstrip(separators)
        if not start[:1].isdigit():
            return 0
        assert len(start) >= width, text
        rest = start[width:]
        return int(start[:width])

    day = field("", 4), field("-"), field("-")
    assert not rest[:1].isdigit(), text
    clock = field("T _/,.:"), field(":"), field(":")
    if rest[:1] in (".", ","):
        assert sum(map(str.isdigit, text[: -len(rest)])) >= 14, text  # a fraction of a second
        rest = rest[1:].lstrip("0123456789")
    rest = rest.strip().removesuffix("Z").removesuffix("UTC")
    sign = -1 if rest.startswith("-") else 1
    offset = field("+-") * 3600 + field(":") * 60 + field(":")
    assert not rest, text
    return calendar.timegm((*day, *clock)) - sign * offset


def test_any_time_is_read_correctly_or_refused():
    rng = random.Random(2)
    refused = 0
    for _ in range(ROUNDS):
        offset = rng.choice([0, 15 * rng.randrange(-48, 57)])
        clock, step = rng.choice([("%H", 3600), ("%H:%M", 60), ("%H%M%S", 1), ("%H:%M:%S.%f", 1)])
        unix = rng.randrange(4 * 10**9) // step * step - offset * 60
        local = datetime.fromtimestamp(unix, timezone(timedelta(minutes=offset)))
        extended = local.isoformat()[-6:]
        zone = rng.choice(["%z", " %z", extended] + ([] if offset else ["", "Z", " UTC"]))
        valid = local.strftime(rng.choice(["%Y-%m-%d", "%Y%m%d"]) + rng.choice("T ") + clock + zone)
        assert timestamp(valid).timestamp() == unix, valid
        text = mutated(rng, valid)
        if (found := read(timestamp, text)) is None:
            refused += 1
        elif "W" not in text:
            assert found.replace(microsecond=0).timestamp() == unix_time_by_hand(text), text
    assert ROUNDS / 10 < refused < ROUNDS * 9 / 10


def test_a_long_number_is_never_read_as_a_timestamp():
    rng = random.Random(3)
    for _ in range(ROUNDS):
        digits = f"{rng.randrange(1000, 3000)}0{rng.randrange(1, 10)}1{rng.randrange(10)}"
        digits += "".join(rng.choices("012", k=rng.randrange(1, 12)))
        assert read(timestamp, digits) is None, digits
