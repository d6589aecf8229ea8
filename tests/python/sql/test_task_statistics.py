"""The statistics by task match a calculation in Python, and so are the same on both engines."""

import json
import random
from collections import Counter, defaultdict
from datetime import datetime

import pytest

from tests.python.helpers.check_ins import check_in_tasks
from tests.python.helpers.clock import START
from tests.python.helpers.workers import execute

pytestmark = pytest.mark.slow

HOUR, DAY = 3600, 86400
OUTCOMES = ("done", "retried", "failed")
ROUND_MS = sorted({bits << shift for bits in range(8) for shift in range(20)}, reverse=True)


def read(store, view):
    prefix = "alkstore_" if store._calls.IS_SQLITE else "alkstore."
    return Counter(
        tuple(map(plain, row)) for row in execute(store, f"SELECT * FROM {prefix}{view}")
    )


def plain(value):
    if isinstance(value, str) and value.startswith("{"):
        value = json.loads(value)
    if isinstance(value, dict):
        return frozenset((int(ms), count) for ms, count in value.items())
    return int(value.timestamp()) if isinstance(value, datetime) else value


def period_of(time, now):
    """Return the start and length of the row that holds a report."""
    for length, next_length, age in (
        (300, HOUR, HOUR),
        (HOUR, 21600, DAY),
        (21600, 21600, 8 * DAY),
    ):
        if time - time % next_length + next_length > now - age:
            return time - time % length, length
    return None, None


def spans_of(start, length, now):
    if start is None:
        return []
    age = now - start - length
    spans = {"hour": age < HOUR, "day": age < DAY, "week": age < 7 * DAY, "baseline": age >= DAY}
    return [span for span, includes in spans.items() if includes]


class Durations:
    def __init__(self, values):
        rounded = sorted(min(ROUND_MS, key=lambda near: abs(near - ms)) for ms in values)
        self.sum = sum(values)
        self.mean = int(self.sum / len(values) + 0.5)
        self.ranks = [rounded[(len(values) * percent - 1) // 100] for percent in (50, 95)]
        self.histogram = plain(Counter(rounded))


def summaries(groups):
    for key, attempts in groups.items():
        outcomes, took, waited = zip(*attempts, strict=True)
        counts = (len(attempts), *map(outcomes.count, OUTCOMES))
        yield (*key, *counts), Durations(took), Durations(waited)


def test_ten_days_of_random_reports(store, clock):
    rng, now, reports = random.Random(1), int(START.timestamp()), []
    end = now + 10 * DAY
    while now < end:
        step = rng.randrange(200 + min((end - now) // 5, DAY // 2))
        clock.advance(step)
        now += step
        queue, entries = rng.choice(["a", "a/tenant=acme", "b"]), []
        for task in rng.choices(["send", "Send", "é", None], k=8):
            outcome, count = rng.choice(OUTCOMES), rng.randint(1, 3)
            took, waited = (rng.getrandbits(rng.randrange(20)) for _ in range(2))
            entries += [
                {"task": task, outcome: count, "took": {took: count}, "waited": {waited: count}}
            ]
            reports += [(now, (queue[0], task or ""), (outcome, took, waited))] * count
        check_in_tasks(store, queue, *entries)

    periods, spans = defaultdict(list), defaultdict(list)
    for time, names, attempt in reports:
        period = period_of(time, now)
        periods[names + period].append(attempt)
        for span in spans_of(*period, now):
            spans[(*names, span)].append(attempt)
    assert {key[-1] for key in periods} == {300, HOUR, 6 * HOUR, None}
    assert read(store, "task_activity") == Counter(
        (*row, took.sum, waited.sum, *took.ranks, *waited.ranks, took.histogram, waited.histogram)
        for row, took, waited in summaries(periods)
    )
    assert read(store, "task_stats") == Counter(
        (*row, took.mean, *took.ranks, waited.mean, *waited.ranks)
        for row, took, waited in summaries(spans)
    )


def test_reports_from_a_clock_that_was_ahead_are_in_no_span(store, clock):
    for step, ms in ((365 * DAY, 80), (-365 * DAY, 5)):
        clock.advance(step)
        check_in_tasks(store, "q", {"task": "t", "done": 1, "took": {ms: 1}, "waited": {ms: 1}})
    assert read(store, "task_stats") == Counter(
        ("q", "t", span, 1, 1, 0, 0, *[5] * 6) for span in ("hour", "day", "week")
    )
