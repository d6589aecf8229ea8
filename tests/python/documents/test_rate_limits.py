"""The examples of docs/guides/rate-limits.md do what the page says."""

from __future__ import annotations

from collections.abc import Iterator
from types import ModuleType, SimpleNamespace

import pytest

from tests.python.documents.guides import (
    AT_ONCE,
    at_once,
    loaded,
    payloads,
    read,
)

PAGE = read("guides/rate-limits", "python", "sql")


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    with loaded(PAGE, target) as page:
        yield page


def test_three_at_once(page: ModuleType) -> None:
    # Three have been claimed by the page.
    assert at_once(payloads, [(page, "pages")] * AT_ONCE) == [[]] * AT_ONCE


def test_ten_a_second(page: ModuleType) -> None:
    slept: list[float] = []
    for now in (1000.0, 1001.0, 2000.0):  # 1.4 seconds are still taken at the second one
        page.time = SimpleNamespace(time=lambda now=now: now, sleep=slept.append)
        at_once(page.send_sms, [(None,)] * 24)
    tenths = sorted(round(10 * pause_s) for pause_s in slept)
    assert tenths == sorted([*range(1, 25), *range(15, 39), *range(1, 25)])
