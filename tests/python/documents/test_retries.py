"""The examples of docs/guides/retries.md do what the page says."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from contextlib import closing
from datetime import timedelta
from types import ModuleType
from typing import Any

import pytest

import alkstore
from alkstore import Retry
from alkstore.cli import main as cli
from alkstore.testing import drain
from tests.python.documents.guides import (
    after_opening,
    loaded,
    payloads,
    read,
    stop_after_first_job,
)
from tests.python.documents.test_readme import (
    blocks,
    run_python,
)
from tests.python.helpers.clock import START, Clock

PAGE = read("guides/retries", "python", "sh")


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    with loaded(after_opening(PAGE), target) as page:
        yield page


def test_the_opening_example_succeeds_on_its_second_attempt(
    target: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    stop_after_first_job(monkeypatch)
    run_python(blocks(PAGE, "python")[0], target)


def test_only_the_retry_options_of_the_producer_apply(store: alkstore.Store) -> None:
    def send(job: Any) -> None:
        raise Retry("no route")

    store.queue("emails", max_attempts=4, backoff_base_s=0).enqueue(None)
    assert drain(store, {store.queue("emails", max_attempts=1, backoff_base_s=60): send}) == 4


def test_the_defaults_are_as_listed(store: alkstore.Store) -> None:
    emails = store.queue("emails")
    job = emails.get_job(emails.enqueue(None))
    listed = dict(re.findall(r"^\| `(\w+)` \| (\w+) \|", PAGE, re.MULTILINE))
    assert list(listed.values()) == [str(getattr(job, name) or "forever") for name in listed]
    assert len(listed) == 4


def test_the_handler_fails_or_retries_a_job_as_described(page: ModuleType, target: str) -> None:
    Clock(target)
    queue = page.store.queue("templates")
    ids = queue.enqueue_batch([{"template": name} for name in ("deleted", "draft", "published")])
    assert drain(page.store, {queue: page.render}) == 3
    deleted, draft, published = map(queue.get_job, ids)
    assert (deleted.state, deleted.last_error) == ("dead", "no such template")
    assert (draft.retry_error, draft.run_at) == ("not published yet", START + timedelta(minutes=5))
    assert published is None


def test_the_commands_list_and_revive_a_dead_job(
    page: ModuleType, target: str, capsys: pytest.CaptureFixture[str]
) -> None:
    page.pages.claim_one("a test").fail("no such template")  # the job that the page revived
    [commands] = blocks(PAGE, "sh")
    for command in commands.splitlines():
        assert cli.main(shlex.split(command.replace("app.db", shlex.quote(target)))[1:]) == 0
    assert "no such template" in capsys.readouterr().out
    assert payloads(page, "pages") == [{"template": "deleted"}]


def test_the_hook_reports_a_dead_job(page: ModuleType, caplog: pytest.LogCaptureFixture) -> None:
    @page.app.task(name="charge")
    def charge(order: int) -> None:
        raise alkstore.Fail("no credit")

    with closing(page.app):
        job_id = charge.enqueue(7)
        assert drain(page.app) == 2
    assert caplog.messages[-1] == f"job {job_id}, charge({{'order': 7}}), is dead: no credit"
