"""After the recipe in docs/operations/backups.md, a worker runs none of production's jobs."""

import os
import shlex
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.python.documents.guides import granted, grants_for
from tests.python.helpers.commands import objects
from tests.python.helpers.manual import ROOT, blocks, run
from tests.python.helpers.waiting import until
from tests.python.helpers.worker_command import Project

pytestmark = pytest.mark.slow

PAGE = (ROOT / "docs/operations/backups.md").read_text()
GRANTS = grants_for("backups.md#make-a-staging-copy")

SHOP = """
import os
from alkstore.tasks import App, Cron, Daily

app = App(name="shop")

@app.task(name="mail")
def mail(kind: str):
    os.write(1, f"{kind}\\n".encode())

@app.task(name="report", queue="reports")
def report(kind: str):
    mail(kind)

@app.task(schedule=Daily("07:30", "Europe/Berlin"), queue="digests")
def digest():
    mail("calendar")

@app.task(schedule="@every 1d")
def rates():
    mail("interval")

@app.on_dead(notice_queue="alerts")
def alert(dead):
    mail("notice")

report.using(tenant="a").schedule("a", Cron("0 8 * * *", "UTC"), "replaced-at-startup")

def fill():
    mail.using(tenant="running").enqueue("running")
    mail.using(tenant="dead").enqueue("dead")
    mail.using(expires_s=60).enqueue("expired")
    mail.using(delay_s=60).enqueue("delayed")
    mail.after([mail.prepare("child")]).enqueue("parent")
    report.using(tenant="b").schedule("b", Cron("0 8 * * *", "UTC"), "run-time")
"""
FROM_PRODUCTION = {
    *("calendar", "interval", "run-time", "replaced-at-startup"),
    *("running", "delayed", "child", "parent", "notice"),
}


@pytest.fixture
def staging(request, store, clock, engine, target, tmp_path, monkeypatch):
    """A project on a copy of a busy database, in which all jobs and schedules are due."""
    monkeypatch.setenv("PATH", f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.chdir(tmp_path)
    with ExitStack() as stack:
        production = Project(tmp_path, target, stack)
        production.write(source=SHOP)
        worker = production.start("--burst")
        assert worker.status() == 0, worker.log
        run(f"ALKSTORE_URL={shlex.quote(target)} python -c 'import shop; shop.fill()'")
        assert store.queue("default").tenant("running").claim_one("production")
        store.queue("default").tenant("dead").claim_one("production").fail("boom")
        clock.advance(2 * 86400)
        if engine == "sqlite":
            copy = str(tmp_path / "copy.db")
            run(f"sqlite3 -init /dev/null {shlex.quote(target)}", "VACUUM INTO 'copy.db'")
        else:
            copy = request.getfixturevalue("empty_pg_url")
            run(f"pg_dump {shlex.quote(target)} | psql -X {shlex.quote(copy)}")
        monkeypatch.setenv("STAGING_URL", stack.enter_context(granted(GRANTS, copy)))
        project = Project(tmp_path, copy, stack)
        project.write(source=SHOP)
        yield project


def test_a_worker_on_an_untreated_copy_runs_productions_jobs(staging):
    worker = staging.start()
    until(lambda: set(worker.output.split()) == FROM_PRODUCTION)


@pytest.mark.parametrize("starts_early", [False, True])
@pytest.mark.sampled
def test_a_worker_runs_only_stagings_own_jobs(staging, command, starts_early):
    def listed(*arguments):
        return objects(command(*arguments, "--json", "--url", staging.target)[1])

    pause, clear = blocks(PAGE, "sh")
    run(pause)
    if starts_early:
        worker = staging.start("--burst")
        assert (worker.status(), worker.output) == (0, "")
    run(clear)
    staging.enqueue("mail", "staging")
    worker = staging.start()
    until(lambda: [row["skipped_runs"] for row in listed("schedules")] == [2] * 4)
    until(lambda: not listed("jobs", "--all-queues", "--condition", "any"))
    worker.ctrl_c()
    assert (worker.status(), worker.output) == (0, "staging\n")
