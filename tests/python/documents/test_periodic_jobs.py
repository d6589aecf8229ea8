"""The examples of docs/guides/periodic-jobs.md do what the page says."""

from __future__ import annotations

import re
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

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
    run_with_log,
)
from tests.python.helpers.clock import START, Clock
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute

__all__ = ["checkout"]  # the fixture

# The sql blocks run in postgres/test_fire_without_runner.py.
PAGE = read("guides/periodic-jobs", "console", "python", "sh", "sql")
WITHOUT_TASKS = PAGE.partition("## Schedule a job without tasks")[2]


@pytest.fixture
def page(target: str) -> Iterator[ModuleType]:
    text = WITHOUT_TASKS.partition("## Use schedules from SQL")[0]
    with loaded(after_opening(text), target) as page:
        yield page


@pytest.mark.usefixtures("checkout")
def test_the_console_examples_print_what_is_shown(empty_pg_url: str) -> None:
    alkstore.install(empty_pg_url)
    alkstore.install("app.db")
    assert_transcripts(PAGE)


def test_the_worker_runs_each_periodic_task_when_it_is_due(tmp_path: Path) -> None:
    code = blocks(PAGE, "python")[0].replace("-> None: ...", "-> None: print(current_job().run_at)")
    (tmp_path / "shop.py").write_text(code)
    alkstore.install(tmp_path / "app.db")
    clock = Clock(str(tmp_path / "app.db"))
    worker = "alkstore worker shop:app --burst"
    assert run_with_log(worker, tmp_path) == ""
    clock.advance(2 * 24 * 3600)
    [trigger] = re.findall("`(alkstore trigger-schedule .*?)`", PAGE)
    run_with_log(f"{trigger} --url app.db", tmp_path)
    assert sorted(run_with_log(f"{worker} --processes 1", tmp_path).splitlines()) == [
        "2001-09-11 01:00:00+00:00",
        "2001-09-11 01:46:40+00:00",
        "report for 2001-09-10 07:30:00+02:00",
        "report for 2001-09-11 01:46:40+00:00",
    ]


def test_the_example_without_tasks_runs_a_job(
    store: alkstore.Store, target: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = Clock(target)
    store.schedule("digest", "@every 10s", "emails", None)  # as an earlier startup did
    clock.advance(10)
    stop_after_first_job(monkeypatch)
    run_python(blocks(WITHOUT_TASKS, "python")[0], target)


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
        assert execute(store, "SELECT name FROM alkstore_locks") == []  # it released its lock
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
    clock.advance(10**10)  # long after the page created its schedule
    page.store.fire_schedules()
    page.sweep(page.store.queue("maintenance").claim_one("a test"))
    assert emails.get_job(job_id).last_error == "expired"
