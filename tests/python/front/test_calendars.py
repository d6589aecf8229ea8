"""Calendar schedules through a PL/Proxy router. Run with `make test-front`."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import psycopg
import pytest

from tests.harness import front
from tests.harness.front import rows
from tests.python.helpers.clock import START, Clock, after
from tests.python.helpers.notifications import Listener
from tests.python.helpers.outage import outage
from tests.python.helpers.waiting import until

OLD, NEW = "b", "a"  # queues on shard 0 and on shard 1
FIRE = "SELECT FROM alkstore.fire_schedules()"


@pytest.fixture
def clock(pg_url: str) -> Clock:
    return Clock(pg_url)


def times(*seconds: int) -> str:
    return "'{" + ", ".join(str(after(second)) for second in seconds) + "}'"


def calendar(queue: str, more: str = "") -> str:
    """Return a call that plans three runs, whose payloads are their times."""
    runs = f"{times(10, 20, 30)}, '[10, 20, 30]'"
    return f"SELECT alkstore.set_schedule('s', 'c', '{queue}', '0', {runs}{more})"


def jobs(url: str) -> list[tuple[object, ...]]:
    return rows(url, "SELECT queue, payload FROM alkstore.jobs ORDER BY run_at, queue")


def schedules_per_shard(url: str) -> list[int]:
    return [len(rows(shard, "TABLE alkstore.schedules")) for shard in front.shards_of(url)]


@pytest.mark.parametrize(("queue", "placement"), [(OLD, [1, 0]), (NEW, [0, 1])])
def test_a_calendar_is_stored_and_extended_with_its_queue(
    pg_url: str, clock: Clock, queue: str, placement: list[int]
) -> None:
    assert rows(pg_url, calendar(queue)) == [(after(10),)]
    assert schedules_per_shard(pg_url) == placement
    for spec, accepted in (("other", False), ("c", True)):
        extend = f"SELECT alkstore.extend_calendar('s', '{spec}', {times(40)}, '[40]')"
        assert rows(pg_url, extend) == [(accepted,)]
    clock.advance(15)
    assert rows(pg_url, calendar(queue).replace("30]", "31]")) == [(after(10),)]
    planned = "SELECT payload FROM alkstore.planned_runs ORDER BY run_at"
    assert rows(pg_url, planned) == [(10,), (20,), (31,)]
    details = "SELECT runs_ahead, planned_until FROM alkstore.schedule_details"
    assert rows(pg_url, details) == [(2, after(30))]


def test_trigger_schedule_wakes_workers(pg_url: str, clock: Clock) -> None:
    rows(pg_url, calendar(NEW))
    trigger = "SELECT queue, boundary FROM alkstore.trigger_schedule('{}')"
    with closing(Listener(pg_url, NEW)) as listener:
        assert rows(pg_url, trigger.format("missing")) == []
        assert listener.wakes() == []
        assert rows(pg_url, trigger.format("s")) == [(NEW, START)]
        assert listener.wakes() == [NEW]


@pytest.mark.parametrize("moved_at", [20, 25])
@pytest.mark.parametrize("is_fired", [True, False], ids=["fired", "due"])
def test_a_calendar_that_moves_fires_each_run_once(
    pg_url: str, clock: Clock, moved_at: int, is_fired: bool
) -> None:
    rows(pg_url, calendar(OLD))
    clock.advance(moved_at)
    if is_fired:
        rows(pg_url, FIRE)
    with closing(Listener(pg_url, OLD)) as listener:
        for _ in range(2):  # Each worker registers the calendar when it starts.
            assert rows(pg_url, calendar(NEW)) == [(after(30),)]
        assert listener.wakes() == [OLD]
    assert schedules_per_shard(pg_url) == [0, 1]
    clock.advance(60)
    rows(pg_url, FIRE)
    assert jobs(pg_url) == [(OLD, 10), (OLD, 20), (NEW, 30)]


@pytest.mark.parametrize(
    ("shard", "queues"), [(0, [OLD, OLD, NEW]), (1, [NEW, NEW, NEW])], ids=["old", "new"]
)
def test_a_calendar_moves_between_shards_whose_clocks_differ(
    pg_url: str, clock: Clock, shard: int, queues: list[str]
) -> None:
    rows(pg_url, calendar(OLD))
    rows(front.shards_of(pg_url)[shard], "UPDATE test_clock SET now = now + '25 s'")
    rows(pg_url, calendar(NEW))
    clock.advance(60)
    rows(pg_url, FIRE)
    assert jobs(pg_url) == list(zip(queues, (10, 20, 30), strict=True))


def test_moving_a_calendar_waits_for_a_firing_in_progress(pg_url: str, clock: Clock) -> None:
    rows(pg_url, calendar(OLD))
    clock.advance(20)
    shard = front.shards_of(pg_url)[0]
    waiting = "SELECT pid FROM pg_stat_activity WHERE datname = current_database()"
    with ThreadPoolExecutor(1) as pool, psycopg.connect(shard) as scheduler:
        scheduler.execute(FIRE)
        moved = pool.submit(rows, pg_url, calendar(NEW))
        until(lambda: len(rows(shard, f"{waiting} AND wait_event_type = 'Lock'")) == 1)
        scheduler.commit()
        assert moved.result() == [(after(30),)]
    assert jobs(pg_url) == [(OLD, 10), (OLD, 20)]


def test_a_failed_move_changes_nothing(pg_url: str, clock: Clock) -> None:
    rows(pg_url, calendar(OLD))
    for invalid in (
        calendar(NEW, ", catch_up => 'none'"),
        calendar(NEW, ", start_at => now()"),
        calendar(NEW).replace(", 30]", "]"),
        calendar(NEW).replace("'c'", "'@every 1m'"),
    ):
        with pytest.raises(psycopg.Error, match=r"^invalid_"):
            rows(pg_url, invalid)
    with outage(front.shards_of(pg_url)[1]), pytest.raises(psycopg.errors.ConnectionFailure):
        rows(pg_url, calendar(NEW))
    assert schedules_per_shard(pg_url) == [1, 0]
    assert len(rows(pg_url, "TABLE alkstore.planned_runs")) == 3


@pytest.mark.parametrize("call", ["schedule", "set_schedule"])
@pytest.mark.parametrize(
    ("before", "next_run"),
    [
        ("'@every 1m', 'b', '1'", 60),
        (f"'c', 'b', '1', {times(30)}", 30),
        (f"'c', 'b', '1', {times(900)}", 65),
    ],
    ids=["interval", "earlier calendar", "later calendar"],
)
def test_an_interval_that_moves_keeps_the_next_run(
    pg_url: str, clock: Clock, call: str, before: str, next_run: int
) -> None:
    rows(pg_url, f"SELECT alkstore.set_schedule('s', {before})")
    clock.advance(5)
    moved = rows(pg_url, f"SELECT alkstore.{call}('s', '@every 1m', '{NEW}', '1')")
    assert moved == [(after(next_run),)]
    assert schedules_per_shard(pg_url) == [0, 1]


def interval(queue: str) -> str:
    return f"SELECT alkstore.schedule('s', '@every 10s', '{queue}', '0')"


@pytest.mark.parametrize("stored", [calendar, interval])
def test_a_schedule_that_moves_stays_paused(pg_url: str, clock: Clock, stored) -> None:
    rows(pg_url, stored(OLD))
    assert rows(pg_url, "SELECT alkstore.pause_schedule('s')") == [(True,)]
    rows(pg_url, stored(NEW))
    assert schedules_per_shard(pg_url) == [0, 1]
    assert rows(pg_url, "SELECT paused FROM alkstore.schedule_status") == [(True,)]


def test_an_interval_starts_again_after_the_clock_is_corrected(pg_url: str, clock: Clock) -> None:
    clock.advance(86400)
    rows(pg_url, interval(OLD))
    clock.advance(-86400)
    assert rows(pg_url, interval(OLD)) == [(after(10),)]
