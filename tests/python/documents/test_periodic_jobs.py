"""The examples of docs/guides/periodic-jobs.md do what the page says."""

import re
import shlex
import subprocess
from pathlib import Path

import pytest

import alkstore
from alkstore.testing import enqueued
from tests.python.documents.guides import granted, loaded, read, section
from tests.python.helpers.clock import Clock
from tests.python.helpers.manual import blocks, checkout, run, run_with_log
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute

pytestmark = pytest.mark.slow

__all__ = ["checkout"]  # the fixture

# The last two sql blocks run in postgres/test_fire_without_runner.py.
PAGE = read("guides/periodic-jobs", "python", "sh", "sql")
REPAIR = section("reference/tasks", "Repair schedules after a task changes")


def test_the_sql_creates_an_interval(target: str, engine: str) -> None:
    with granted(PAGE, target) as url, alkstore.open(url) as store:
        for _ in range(2):
            execute(store, blocks(PAGE, "sql")[engine == "sqlite"])
        prefix = "alkstore_" if engine == "sqlite" else "alkstore."
        schedules = execute(store, f"SELECT name, spec, queue FROM {prefix}schedules ORDER BY name")
        assert schedules == [("digest", "@every 1h", "emails")]


def test_the_worker_runs_each_periodic_task_when_it_is_due(tmp_path: Path) -> None:
    code = blocks(PAGE, "python")[0].replace("-> None: ...", "-> None: print(current_job().run_at)")
    (tmp_path / "shop.py").write_text(code.replace("    ...", "    print('invoice for', run_time)"))
    alkstore.install(tmp_path / "app.db")
    clock = Clock(str(tmp_path / "app.db"))
    worker = "alkstore worker shop:app --burst"
    assert run_with_log(worker, tmp_path) == ""
    for command in re.findall("`(alkstore (?:pause|resume)-schedule .*?)`", PAGE):
        assert "d schedule shop:shop.invoice" in run_with_log(f"{command} --url app.db", tmp_path)
    clock.advance(23 * 24 * 3600)
    [trigger] = re.findall("`(alkstore trigger-schedule .*?)`", PAGE)
    run_with_log(f"{trigger} --url app.db", tmp_path)
    assert sorted(run_with_log(f"{worker} --processes 1", tmp_path).splitlines()) == [
        "2001-10-02 01:00:00+00:00",
        "2001-10-02 01:46:40+00:00",
        "invoice for 2001-10-01 06:00:00+02:00",
        "invoice for 2001-10-02 01:46:40+00:00",
    ]


@pytest.mark.usefixtures("checkout")
def test_both_commands_fire_schedules() -> None:
    scheduler, cron = blocks(PAGE, "sh")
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


def test_the_periodic_sweep_removes_expired_jobs(store: alkstore.Store, target: str) -> None:
    clock, emails = Clock(target), store.queue("emails")
    job_id = emails.enqueue(None, expires_s=1)
    with loaded(PAGE, target) as page:

        @page.app.task(name="sweep", schedule="@every 5m")
        def sweep() -> None:
            page.app.store.queue("emails").sweep_expired()

        page.app.worker(burst=True).run()
        clock.advance(300)
        assert emails.get_job(job_id).last_error is None
        page.app.worker(burst=True).run()
    assert emails.get_job(job_id).last_error == "expired"


@pytest.mark.usefixtures("clock")
def test_a_customer_gets_a_schedule_in_their_time_zone(target: str) -> None:
    with loaded(PAGE, target) as page:
        page.subscribe(7, "Asia/Tokyo")
        [found] = page.weekly_report.get_schedules()
        assert f"`{found.name}`" in PAGE
        assert (found.tenant, f"{found.next_run_at:%a %H:%M %Z}") == ("7", "Sun 23:00 UTC")
        page.unsubscribe(7)
        assert page.weekly_report.get_schedules() == []


@pytest.mark.usefixtures("clock")
def test_the_repair_moves_a_schedule_to_the_changed_task(target: str) -> None:
    with loaded(PAGE + REPAIR, target) as page:
        page.subscribe(7, "Asia/Tokyo")
        assert page.after_deploy() == 1
        [found] = page.summary.get_schedules()
        assert (found.queue, found.args, found.kwargs) == ("default", [7], {"layout": "short"})
        assert page.weekly_report.get_schedules() == []
