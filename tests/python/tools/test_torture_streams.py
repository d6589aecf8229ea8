"""Tests the torture audit's checks of event delivery and order."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.python.helpers.torture_journals import Scenario
from tests.torture.journal import Aborted
from tests.torture.stream_workload import CONSUMERS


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


def test_events_that_all_took_once_and_in_order(scenario: Scenario) -> None:
    publish(scenario, "a", "b")
    publish(scenario, "x", result=Aborted("55P03 lock timeout"))
    publish(scenario, "c")
    consume(scenario, (1, "a"), (2, "b"), (7, "c"))
    report = scenario.report()
    assert report.findings == []
    assert (report.stats["events"], report.stats["events rolled back"]) == (3, 1)


def test_an_event_missed_by_one(scenario: Scenario) -> None:
    publish(scenario, "a", "b")
    consume(scenario, (1, "a"), (2, "b"), consumers=("billing",))
    consume(scenario, (2, "b"), consumers=("search",))
    assert scenario.findings() == ["search missed event a"]


def test_an_event_missed_by_all(scenario: Scenario) -> None:
    publish(scenario, "a")
    assert scenario.findings() == ["billing missed event a", "search missed event a"]


def test_an_event_taken_twice(scenario: Scenario) -> None:
    publish(scenario, "a")
    consume(scenario, (1, "a"))
    consume(scenario, (1, "a"), consumers=("search",))
    assert scenario.findings() == ["search consumed event a 2 times"]


def test_events_taken_out_of_order(scenario: Scenario) -> None:
    publish(scenario, "a", "b")
    consume(scenario, (1, "a"), (2, "b"), consumers=("billing",))
    consume(scenario, (2, "b"), (1, "a"), consumers=("search",))
    assert scenario.findings() == ["search consumed events of stream s out of order"]


def test_events_in_another_order_for_each(scenario: Scenario) -> None:
    publish(scenario, "a", "b")
    consume(scenario, (1, "a"), (2, "b"), consumers=("billing",))
    consume(scenario, (1, "b"), (2, "a"), consumers=("search",))
    assert "events of stream s have changed their offsets" in scenario.findings()


def test_an_event_after_one_that_was_committed_later(scenario: Scenario) -> None:
    publish(scenario, "a")
    publish(scenario, "b")
    consume(scenario, (1, "b"), (2, "a"))
    assert scenario.findings() == ["event a is out of publication order"]


def test_events_of_a_batch_out_of_order(scenario: Scenario) -> None:
    publish(scenario, "a", "b")
    consume(scenario, (1, "b"), (2, "a"))
    assert scenario.findings() == ["event a is out of publication order"]


def test_events_of_a_transaction_out_of_order(scenario: Scenario) -> None:
    journal = scenario.journal("publisher")
    journal.begin()
    publish(scenario, "a")
    publish(scenario, "b")
    with journal.end(keep=True):
        pass
    consume(scenario, (1, "b"), (2, "a"))
    assert scenario.findings() == ["event a is out of publication order"]


def test_an_event_that_was_rolled_back(scenario: Scenario) -> None:
    journal = scenario.journal("publisher")
    journal.begin()
    publish(scenario, "a")
    with journal.end(keep=False):
        pass
    consume(scenario, (1, "a"))
    assert scenario.findings() == ["event a was rolled back but consumed"]


def test_an_event_of_nobody(scenario: Scenario) -> None:
    consume(scenario, (1, "a"))
    assert scenario.findings() == ["no call published event a"]


def test_a_commit_of_which_nobody_knows_is_one_for_all_or_for_none(scenario: Scenario) -> None:
    publish(scenario, "a", result=...)
    assert scenario.findings() == []
    consume(scenario, (1, "a"), consumers=("billing",))
    assert scenario.findings() == ["search missed event a"]


def test_a_commit_of_which_nobody_knows_is_told_by_its_business_row(scenario: Scenario) -> None:
    publish(scenario, "a", result=..., business=True)
    assert scenario.findings() == []
    scenario.business.append("a")
    assert scenario.findings() == ["billing missed event a", "search missed event a"]
    scenario.business.clear()
    consume(scenario, (1, "a"))
    assert scenario.findings() == ["event a was rolled back but consumed"]
