"""Workers that start while a shard is down, and tasks that need a transaction."""

import json
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest
from psycopg.conninfo import conninfo_to_dict

import alkstore
from alkstore.tasks import App, current_job
from alkstore.tasks.core.deploy.startup import Startup
from alkstore.tasks.core.waiting import wait
from tests.harness.front import rows, shards_of
from tests.python.helpers.outage import outage
from tests.python.helpers.waiting import until

QUEUES = "c", "a"  # on shard 0 and on shard 1
TENANTS = "x", "v"  # likewise, if the queue b is spread


@pytest.fixture(autouse=True)
def id_ranges(pg_url: str) -> None:
    rows(pg_url, "SELECT alkstore_front.last_id(1, alkstore_front.id_range())")


def limited_app(url: str, *queues: str) -> tuple[App, list[Any]]:
    """Return an app and a task for each queue, whose result says whether it ran with a limit."""
    app = App(url, name="shop")
    app.history(keep_s=600)
    for queue in queues:
        app.limit(queue, concurrency=1, per_tenant=True)
    return app, [
        app.task(lambda: current_job().limited, name=queue, queue=queue, keep_result=True)
        for queue in queues
    ]


@contextmanager
def serving(app: App) -> Iterator[None]:
    stop = alkstore.StopToken()
    with app.store, ThreadPoolExecutor() as pool:
        ended = pool.submit(app.worker(stop=stop).run)
        try:
            yield
        finally:
            stop.set()
            ended.result()


@pytest.fixture
def may_finish(monkeypatch: pytest.MonkeyPatch) -> threading.Event:
    """Keep the ordinary startup waiting until this is set, so that claims can overtake it."""
    event, check = threading.Event(), Startup._check

    def late_check(startup: Startup) -> None:
        check(startup)
        if not event.is_set():
            raise alkstore.Busy("not yet")

    monkeypatch.setattr(Startup, "_check", late_check)
    return event


@pytest.mark.parametrize("down", [0, 1])
def test_a_first_start_stores_each_queues_settings_before_its_jobs_run(
    pg_url: str, down: int, may_finish: threading.Event
) -> None:
    shards, ticked = shards_of(pg_url), threading.Event()
    app, tasks = limited_app(pg_url, *QUEUES)
    app.task(lambda: ticked.set(), name="tick", queue=QUEUES[down], schedule="@every 1s")
    ids = [task.using(tenant="t").enqueue() for task in tasks]
    rows(shards[1 - down], "SELECT alkstore.schedule('s', '@every 1s', 'fired', '1')")
    with ExitStack() as stack:
        with outage(shards[down]):
            stack.enter_context(serving(app))
            assert tasks[1 - down].wait(ids[1 - down], timeout_s=30).result is True
            until(lambda: rows(shards[1 - down], "SELECT 1 FROM alkstore.jobs"))
        assert tasks[down].wait(ids[down], timeout_s=30).result is True
        may_finish.set()
        until(ticked.is_set)


@pytest.mark.parametrize("down", [0, 1], ids=["home", "other"])
def test_a_returning_shard_gets_the_settings_that_it_missed_before_its_tenants_run(
    pg_url: str, down: int, may_finish: threading.Event
) -> None:
    shards = shards_of(pg_url)
    rows(pg_url, "SELECT alkstore_front.spread_tenants('b')")
    settings = "alkstore.set_history('b', 600), alkstore.set_limit('b/tenant=', concurrency => 1)"
    rows(shards[1 - down], f"SELECT {settings}")
    app, [task, _] = limited_app(pg_url, "b", QUEUES[down])
    ids = [task.using(tenant=tenant).enqueue() for tenant in TENANTS]
    with ExitStack() as stack:
        with outage(shards[down]):
            stack.enter_context(serving(app))
            assert task.wait(ids[1 - down], timeout_s=30).result is True
        assert task.wait(ids[down], timeout_s=30).result is True


def test_a_shard_that_fails_during_the_startup_does_not_stop_the_other(
    pg_url: str, may_finish: threading.Event, caplog: pytest.LogCaptureFixture
) -> None:
    app, [task, _] = limited_app(pg_url, *QUEUES)
    with serving(app):
        until(lambda: "not yet" in caplog.text)
        with outage(shards_of(pg_url)[1]):
            assert task.wait(task.using(tenant="t").enqueue(), timeout_s=30).result is True


APP = """
from alkstore.tasks import App
app = App({url!r}, name="shop")
app.history(keep_s=600)
continue_with = app.continue_with
task = lambda queue: app.task(queue=queue, keep_result=True)
"""
SETTINGS = """
INSTALLED_APPS = ["alkstore.django"]
DATABASES = dict(default=dict(ENGINE="django.db.backends.sqlite3", NAME=":memory:"), jobs={jobs})
ALKSTORE_DATABASE, ALKSTORE_HISTORY = "jobs", 600
TASKS = dict(default=dict(BACKEND="alkstore.django.tasks.AlkstoreBackend", QUEUES=["c", "a"]))
"""
DJANGO = """
from django import tasks
from alkstore.django.tasks import continue_with, task_options
task = lambda queue: lambda f: task_options(keep_result=True)(tasks.task(queue_name=queue)(f))
"""
TASKS = """
import os, time

@task("a")
def stranded():
    open("started", "x").close()
    while not os.path.exists("down"):
        time.sleep(0.02)
    return 2

@task("c")
def healthy():
    return 1

@task("c")
def continues():
    continue_with([healthy.prepare()])
"""


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["--concurrency", "--processes"])
@pytest.mark.parametrize("api", ["app", "django"])
def test_a_worker_with_one_handler_serves_the_healthy_shard(
    pg_url: str, tmp_path: Path, api: str, mode: str
) -> None:
    jobs = {key.upper().removeprefix("DB"): it for key, it in conninfo_to_dict(pg_url).items()}
    jobs["ENGINE"] = "django.db.backends.postgresql"
    (tmp_path / "settings.py").write_text(SETTINGS.format(jobs=json.dumps(jobs)))
    (tmp_path / "shop.py").write_text((APP.format(url=pg_url) if api == "app" else DJANGO) + TASKS)
    command, env = ["alkstore", "worker", "shop:app"], dict(os.environ)
    if api == "django":
        command, env["DJANGO_SETTINGS_MODULE"] = ["django", "alkstore_worker"], "settings"
    with alkstore.open(pg_url) as store, ExitStack() as stack:
        here, away = map(store.queue, QUEUES)
        stranded = away.enqueue({"task": "shop.stranded"})

        def run(name: str) -> Any:
            return wait(store, here.name, here.enqueue({"task": f"shop.{name}"}), timeout_s=30)

        with outage(shards_of(pg_url)[1]):
            command = [sys.executable, "-m", *command, mode, "1"]
            worker = stack.enter_context(subprocess.Popen(command, cwd=tmp_path, env=env))
            stack.callback(worker.terminate)
            assert run("healthy").result == 1
        until((tmp_path / "started").exists)
        with outage(shards_of(pg_url)[1]):
            (tmp_path / "down").touch()
            assert run("healthy").result == 1
        assert wait(store, away.name, stranded, timeout_s=30).result == 2
        refused = run("continues")
        assert (refused.state, refused.attempts) == ("dead", 1)
        assert "continue_with() needs a transaction" in refused.error
    assert worker.returncode == 0
