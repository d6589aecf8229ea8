"""Tests the torture audit's checks of event delivery and order."""

from pathlib import Path
from typing import Any

import pytest

from tests.python.tools.torture_journals import Scenario
from tests.torture.journal import Aborted
from tests.torture.stream_workload import CONSUMERS

pytestmark = pytest.mark.slow


@pytest.fixture
def scenario(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Scenario:
    return Scenario(tmp_path, monkeypatch)


def publish(scenario: Scenario, *tokens: str, result: Any = None, business: bool = False) -> None:
    scenario.call(
        "publisher", "publish", result, stream="s", tokens=list(tokens), business=business
    )


def consume(
    scenario: Scenario, *events: tuple[int, str], consumers: tuple[str, ...] = CONSUMERS
) -> None:
    for consumer in consumers:
        scenario.effects += [["s", consumer, offset, token] for offset, token in events]


def test_events_consumed_once_and_in_order_have_no_findings(scenario: Scenario) -> None:
    publish(scenario, "a", "b")
    publish(scenario, "x", result=Aborted("55P03 lock timeout"))
    publish(scenario, "c")
    consume(scenario, (1, "a"), (2, "b"), (7, "c"))
    report = scenario.report()
    assert report.findings == []
    assert (report.stats["events"], report.stats["events rolled back"]) == (3, 1)


def test_an_event_missed_by_one_consumer_is_reported(scenario: Scenario) -> None:
    publish(scenario, "a", "b")
    consume(scenario, (1, "a"), (2, "b"), consumers=("billing",))
    consume(scenario, (2, "b"), consumers=("search",))
    assert scenario.findings() == ["search missed event a"]


def test_an_event_missed_by_every_consumer_is_reported(scenario: Scenario) -> None:
    publish(scenario, "a")
    assert scenario.findings() == ["billing missed event a", "search missed event a"]


def test_an_event_consumed_twice_is_reported(scenario: Scenario) -> None:
    publish(scenario, "a")
    consume(scenario, (1, "a"))
    consume(scenario, (1, "a"), consumers=("search",))
    assert scenario.findings() == ["search consumed event a 2 times"]


def test_events_consumed_out_of_order_are_reported(scenario: Scenario) -> None:
    publish(scenario, "a", "b")
    consume(scenario, (1, "a"), (2, "b"), consumers=("billing",))
    consume(scenario, (2, "b"), (1, "a"), consumers=("search",))
    assert scenario.findings() == ["search consumed events of stream s out of order"]


def test_consumers_that_see_different_offsets_are_reported(scenario: Scenario) -> None:
    publish(scenario, "a", "b")
    consume(scenario, (1, "a"), (2, "b"), consumers=("billing",))
    consume(scenario, (1, "b"), (2, "a"), consumers=("search",))
    assert "events of stream s have changed their offsets" in scenario.findings()


def test_events_out_of_commit_order_are_reported(scenario: Scenario) -> None:
    publish(scenario, "a")
    publish(scenario, "b")
    consume(scenario, (1, "b"), (2, "a"))
    assert scenario.findings() == ["event a is out of publication order"]


def test_reordered_events_of_a_batch_are_reported(scenario: Scenario) -> None:
    publish(scenario, "a", "b")
    consume(scenario, (1, "b"), (2, "a"))
    assert scenario.findings() == ["event a is out of publication order"]


def test_reordered_events_of_a_transaction_are_reported(scenario: Scenario) -> None:
    journal = scenario.journal("publisher")
    journal.begin()
    publish(scenario, "a")
    publish(scenario, "b")
    with journal.end(keep=True):
        pass
    consume(scenario, (1, "b"), (2, "a"))
    assert scenario.findings() == ["event a is out of publication order"]


def test_consuming_a_rolled_back_event_is_reported(scenario: Scenario) -> None:
    journal = scenario.journal("publisher")
    journal.begin()
    publish(scenario, "a")
    with journal.end(keep=False):
        pass
    consume(scenario, (1, "a"))
    assert scenario.findings() == ["event a was rolled back but consumed"]


def test_an_event_that_was_never_published_is_reported(scenario: Scenario) -> None:
    consume(scenario, (1, "a"))
    assert scenario.findings() == ["no call published event a"]


def test_an_unanswered_commit_must_reach_all_consumers_or_none(scenario: Scenario) -> None:
    publish(scenario, "a", result=...)
    assert scenario.findings() == []
    consume(scenario, (1, "a"), consumers=("billing",))
    assert scenario.findings() == ["search missed event a"]


def test_the_business_row_shows_whether_an_unanswered_commit_succeeded(scenario: Scenario) -> None:
    publish(scenario, "a", result=..., business=True)
    assert scenario.findings() == []
    scenario.business.append("a")
    assert scenario.findings() == ["billing missed event a", "search missed event a"]
    scenario.business.clear()
    consume(scenario, (1, "a"))
    assert scenario.findings() == ["event a was rolled back but consumed"]
