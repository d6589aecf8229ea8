"""The cost of stream calls on SQLite, compared between a short stream and a long one."""

from typing import Any

import pytest

from tests.python.helpers.sqlite_costs import STATISTICS, StepCounter

pytestmark = pytest.mark.slow

# Stream t has the first ten events, of which consumer c has read five. Stream s has all the others,
# of which c has read all but ten.
STORE = """
    WITH RECURSIVE number(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM number WHERE n < {count})
    INSERT INTO __alkstore_event(stream, payload, published_at)
    SELECT CASE WHEN n > 10 THEN 's' ELSE 't' END, n, 1000000000 FROM number"""
SUBSCRIBE = """
    INSERT INTO alkstore_subscribe(stream, consumer, after)
    VALUES ('t', 'c', 5), ('s', 'c', {count} - 10), ('s', 'end', {count})"""
SAVE = """
    INSERT INTO alkstore_save_offset(stream, consumer, event_offset, after)
    VALUES ('s', 'c', {count}, {count} - 10) RETURNING consumer"""


def unread(stream: str, consumer: str) -> str:
    return (
        "SELECT group_concat(event_offset - after) FROM (SELECT * FROM alkstore_unread"
        f" WHERE stream = '{stream}' AND consumer = '{consumer}' LIMIT 100)"
    )


class Streams(StepCounter):
    def __init__(self, count: int) -> None:
        super().__init__()
        self.count = count
        self.connection.execute(STORE.format(count=count))
        self.connection.execute(SUBSCRIBE.format(count=count))

    def life(self) -> dict[str, int]:
        """The steps of each call."""
        calls: dict[str, tuple[str, list[Any]]] = {
            "read": (unread("s", "c"), [("1,1,1,1,1,1,1,1,1,1",)]),
            "read nothing": (unread("s", "end"), [(None,)]),
            "read a little stream": (unread("t", "c"), [("1,1,1,1,1",)]),
            "read anywhere": (
                "SELECT payload FROM alkstore_events WHERE stream = 't' AND event_offset > 5"
                " ORDER BY event_offset LIMIT 100",
                [("6",), ("7",), ("8",), ("9",), ("10",)],
            ),
            "streams": (
                "SELECT stream, last_offset FROM alkstore_streams",
                [("s", self.count), ("t", 10)],
            ),
            "consumers": (
                "SELECT lag FROM alkstore_consumers ORDER BY stream, consumer",
                [(10,), (0,), (5,)],
            ),
            "save_offset": (SAVE.format(count=self.count), [("c",)]),
            "trim": (
                "INSERT INTO alkstore_trim_stream(stream) VALUES ('t')"
                " RETURNING (SELECT trimmed FROM alkstore_trimmed)",
                [(5,)],
            ),
            "publish": (
                "INSERT INTO alkstore_publish(stream, payload) VALUES ('s', '1') RETURNING stream",
                [("s",)],
            ),
            "notify": (
                "INSERT INTO alkstore_notify(channel, payload) VALUES ('c', '1') RETURNING channel",
                [("c",)],
            ),
        }
        return self.costs(calls)


@pytest.fixture(scope="module")
def thousand() -> dict[str, int]:
    return Streams(1000).life()


@pytest.fixture(scope="module")
def million() -> Streams:
    return Streams(1_000_000)


def test_every_call_costs_the_same_with_a_thousand_and_with_a_million_events(
    thousand: dict[str, int], million: Streams
) -> None:
    assert million.life() == thousand


@pytest.mark.parametrize("statistics", STATISTICS)
def test_misleading_statistics_do_not_slow_down_any_call(
    statistics: str, thousand: dict[str, int], million: Streams
) -> None:
    million.mislead(STATISTICS[statistics])
    misled = million.life()
    assert {name: steps for name, steps in misled.items() if steps > thousand[name] + 50} == {}


def test_each_call_stays_within_its_step_budget(thousand: dict[str, int]) -> None:
    # The bounds are tight enough to detect a second read of a row, which takes about 10 steps.
    bounds = {
        "read": 360,
        "read nothing": 30,
        "read a little stream": 200,
        "read anywhere": 50,
        "streams": 150,
        "consumers": 120,
        "save_offset": 220,
        "trim": 470,
        "publish": 140,
        "notify": 195,
    }
    assert bounds.keys() == thousand.keys()
    assert {name: steps for name, steps in thousand.items() if steps > bounds[name]} == {}
