"""Pausing a schedule, running a past time, and the lookups that a planner makes."""

from datetime import UTC, datetime, timedelta

import pytest

import alkstore
from alkstore._calls.schedule_query import schedule_query

PAST = datetime(2020, 1, 1, tzinfo=UTC)
FUTURE = datetime(2100, 1, 1, tzinfo=UTC)


def stored(store: alkstore.Store, **filters) -> list:
    return store._execute(lambda: schedule_query(store._calls, **filters))


def test_pause_and_resume_return_whether_they_changed_the_schedule(store: alkstore.Store) -> None:
    store.schedule("s", "@every 1h", "q", 1)
    assert [store.pause_schedule(name) for name in "ssx"] == [True, False, False]
    assert stored(store)[0][-1]
    assert [store.resume_schedule(name) for name in "ssx"] == [True, False, False]
    assert not stored(store)[0][-1]


def test_trigger_run_returns_the_job(store: alkstore.Store) -> None:
    store.schedule("s", "@every 1h", "q", 1)
    for given, expected in (None, 1), ({"a": 2}, {"a": 2}):
        fired = store.trigger_run("s", PAST, given)
        job = store.queue("q").get_job(fired.job_id)
        assert (fired.boundary, job.run_at, job.payload) == (PAST, PAST, expected)
    assert store.trigger_run("missing", PAST) is None
    for invalid in None, "yesterday", FUTURE, PAST.replace(tzinfo=None):
        with pytest.raises(alkstore.InvalidOption, match="scheduled_for"):
            store.trigger_run("s", invalid)


def test_stored_schedules_are_filtered_and_paged(store: alkstore.Store) -> None:
    store.schedule("c", "@every 1h", "q", [[1]])
    store.set_schedule("b", "x", "q", [1], run_times=[FUTURE])
    store.set_schedule("a", "x", "q", [1], run_times=[FUTURE, FUTURE + timedelta(1)])
    for filters, names in (
        ({}, "abc"),
        ({"name": "b"}, "b"),
        ({"name": ""}, [None]),
        ({"payload_prefix": "[1"}, "ab"),
        ({"runs_below": 2}, "b"),
        ({"after": "a", "n": 1}, "b"),
        ({"after": "c"}, [None]),
    ):
        assert [row[1] for row in stored(store, **filters)] == list(names)
