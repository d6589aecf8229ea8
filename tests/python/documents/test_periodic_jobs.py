"""The examples of docs/guides/periodic-jobs.md do what the page says."""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import ModuleType
from zoneinfo import ZoneInfo

import pytest

import alkstore
from alkstore.cli import main as cli
from alkstore.testing import enqueued
from tests.python.documents.guides import (
    after_opening,
    assert_transcripts,
    loaded,
    read,
    stop_after_first_job,
)
from tests.python.documents.test_readme import (
    blocks,
    checkout,
    run,
    run_python,
)
from tests.python.helpers.clock import START, Clock
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute

__all__ = ["checkout"]  # the fixture

# The sql blocks run in postgres/test_fire_without_runner.py.
PAGE = read("guides/periodic-jobs", "console", "python", "sh", "sql")


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    with loaded(after_opening(PAGE.partition("## Use schedules from SQL")[0]), target) as page:
        yield page


@pytest.mark.usefixtures("checkout")
def test_the_shells_answer_as_shown(empty_pg_url: str) -> None:
    alkstore.install(empty_pg_url)
    alkstore.install("app.db")
    assert_transcripts(PAGE)


def test_the_opening_example_runs_a_job(
    store: alkstore.Store, target: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = Clock(target)
    store.schedule("digest", "@every 10s", "emails", None)  # as an earlier startup did
    clock.advance(10)
    stop_after_first_job(monkeypatch)
    run_python(blocks(PAGE, "python")[0], target)


@pytest.mark.usefixtures("checkout")
def test_both_commands_fire_schedules() -> None:
    _, scheduler, cron = blocks(PAGE, "sh")
    with alkstore.open("app.db") as store:
        clock = Clock("app.db")
        store.schedule("digest", "@every 1h", "emails", 1)
        clock.advance(3600)
        with subprocess.Popen(shlex.split(scheduler)) as process:
            try:
                until(lambda: enqueued(store, "emails") == [1])
            finally:
                process.terminate()
        assert process.returncode == 0
        assert execute(store, "SELECT name FROM alkstore_locks") == []  # it has resigned
        clock.advance(3600)
        assert run(cron) == ""
        assert enqueued(store, "emails") == [1, 1]


def test_the_command_sets_a_nightly_schedule(sqlite_path: Path) -> None:
    alkstore.install(sqlite_path)
    clock = Clock(str(sqlite_path))
    command = blocks(PAGE, "sh")[0].replace("app.db", shlex.quote(str(sqlite_path)))
    assert cli.main(shlex.split(command)[1:]) == 0
    clock.advance(24 * 3600)
    with alkstore.open(sqlite_path) as store:
        store.fire_schedules()
        assert store.queue("reports").next_due() == START.replace(hour=3, minute=0, second=0)


def test_the_periodic_sweep_removes_expired_jobs(page: ModuleType, target: str) -> None:
    clock, emails = Clock(target), page.store.queue("emails")
    job_id = emails.enqueue(None, expires_s=1)
    clock.advance(10**10)  # long after the page has made its schedule
    page.store.fire_schedules()
    page.sweep(page.store.queue("maintenance").claim_one("a test"))
    assert emails.get_job(job_id).last_error == "expired"


@pytest.mark.parametrize(
    ("noon", "nights"),
    [
        ((2001, 10, 26), ["27 03:00 +0200", "28 03:00 +0100", "29 03:00 +0100"]),
        ((2002, 3, 29), ["30 03:00 +0100", "31 03:00 +0200", "01 03:00 +0200"]),
    ],
    ids=["autumn", "spring"],
)
def test_at_three_when_the_clocks_change(
    page: ModuleType, target: str, noon: tuple[int, int, int], nights: list[str]
) -> None:
    clock, now = Clock(target), START
    page.nights = page.store.queue("other nights")  # than the page has planned, for today
    due = datetime(*noon, 12, tzinfo=UTC)
    page.enqueue_next(due)
    begun = []
    for _ in nights:
        due = page.nights.next_due()
        clock.advance((due - now) // timedelta(seconds=1))
        now = due
        job = page.nights.claim_one("a test")
        page.nightly(job)
        page.nightly(job)  # as when it is tried again
        assert job.ack()
        begun.append(due.astimezone(ZoneInfo("Europe/Berlin")).strftime("%d %H:%M %z"))
    assert begun == nights
