"""The audit finds what is wrong with events, in journals written by hand."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.python.helpers.torture_journals import Story
from tests.torture.journal import Undone
from tests.torture.streams import CONSUMERS


@pytest.fixture
def story(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Story:
    return Story(tmp_path, monkeypatch)


def publish(story: Story, *tokens: str, result: Any = None, business: bool = False) -> None:
    story.call("publisher", "publish", result, stream="s", tokens=list(tokens), business=business)


def take(story: Story, *places: tuple[int, str], by: tuple[str, ...] = CONSUMERS) -> None:
    for consumer in by:
        story.effects += [["s", consumer, offset, token] for offset, token in places]


def test_events_that_all_took_once_and_in_order(story: Story) -> None:
    publish(story, "a", "b")
    publish(story, "x", result=Undone("55P03 lock timeout"))
    publish(story, "c")
    take(story, (1, "a"), (2, "b"), (7, "c"))
    report = story.report()
    assert report.findings == []
    assert (report.figures["events"], report.figures["events rolled back"]) == (3, 1)


def test_an_event_missed_by_one(story: Story) -> None:
    publish(story, "a", "b")
    take(story, (1, "a"), (2, "b"), by=("billing",))
    take(story, (2, "b"), by=("search",))
    assert story.findings() == ["search missed event a"]


def test_an_event_missed_by_all(story: Story) -> None:
    publish(story, "a")
    assert story.findings() == ["billing missed event a", "search missed event a"]


def test_an_event_taken_twice(story: Story) -> None:
    publish(story, "a")
    take(story, (1, "a"))
    take(story, (1, "a"), by=("search",))
    assert story.findings() == ["search took event a 2 times"]


def test_events_taken_out_of_order(story: Story) -> None:
    publish(story, "a", "b")
    take(story, (1, "a"), (2, "b"), by=("billing",))
    take(story, (2, "b"), (1, "a"), by=("search",))
    assert story.findings() == ["search took events of stream s out of order"]


def test_events_in_another_order_for_each(story: Story) -> None:
    publish(story, "a", "b")
    take(story, (1, "a"), (2, "b"), by=("billing",))
    take(story, (1, "b"), (2, "a"), by=("search",))
    assert "events of stream s have changed their offsets" in story.findings()


def test_an_event_after_one_that_was_committed_later(story: Story) -> None:
    publish(story, "a")
    publish(story, "b")
    take(story, (1, "b"), (2, "a"))
    assert story.findings() == ["event a comes too late"]


def test_events_of_a_batch_out_of_order(story: Story) -> None:
    publish(story, "a", "b")
    take(story, (1, "b"), (2, "a"))
    assert story.findings() == ["event a comes too late"]


def test_events_of_a_transaction_out_of_order(story: Story) -> None:
    journal = story.journal("publisher")
    journal.begin()
    publish(story, "a")
    publish(story, "b")
    with journal.end(keep=True):
        pass
    take(story, (1, "b"), (2, "a"))
    assert story.findings() == ["event a comes too late"]


def test_an_event_that_was_rolled_back(story: Story) -> None:
    journal = story.journal("publisher")
    journal.begin()
    publish(story, "a")
    with journal.end(keep=False):
        pass
    take(story, (1, "a"))
    assert story.findings() == ["event a was rolled back, and taken"]


def test_an_event_of_nobody(story: Story) -> None:
    take(story, (1, "a"))
    assert story.findings() == ["nobody published event a"]


def test_a_commit_of_which_nobody_knows_is_one_for_all_or_for_none(story: Story) -> None:
    publish(story, "a", result=...)
    assert story.findings() == []
    take(story, (1, "a"), by=("billing",))
    assert story.findings() == ["search missed event a"]


def test_a_commit_of_which_nobody_knows_is_told_by_its_business_row(story: Story) -> None:
    publish(story, "a", result=..., business=True)
    assert story.findings() == []
    story.business.append("a")
    assert story.findings() == ["billing missed event a", "search missed event a"]
    story.business.clear()
    take(story, (1, "a"))
    assert story.findings() == ["event a was rolled back, and taken"]
