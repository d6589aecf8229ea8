"""Stopped sync tasks clean up under both worker commands, also inside async middleware."""

import os
import signal
import subprocess
import sys
from contextlib import contextmanager

import pytest

import alkstore
from tests.python.helpers.process_handlers import FOLDER_VARIABLE, notes
from tests.python.helpers.waiting import until

HOOKS = """
import asyncio
from contextlib import asynccontextmanager, contextmanager
from tests.python.helpers.process_handlers import note, wait_for

loops = []

@contextmanager
def plain(context):
    try:
        yield
    except BaseException as error:
        note("seen", type(error).__name__)
        raise

@asynccontextmanager
async def awaiting(context):
    loops.append(asyncio.get_running_loop())
    with plain(context):
        try:
            yield
        finally:
            await asyncio.sleep(0.01)

def hang(clean_up):
    try:
        note("started")
        wait_for("never")
    except SystemExit as interruption:
        asyncio.run(asyncio.sleep(0))
        note("cleanups", [interruption.reason, clean_up()])
"""
APP = """
import asyncio, hooks
from alkstore.tasks import App, current_job

app = App("app.db")
app.use(hooks.{middleware})

def clean_up():
    for loop in hooks.loops:
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0), loop).result()
    return current_job().set_progress(1)

@app.task(timeout_s=2)
def timed():
    hooks.hang(clean_up)

@app.task
def endless():
    hooks.hang(clean_up)

@app.task
def stubborn():
    hooks.hang(lambda: hooks.note("cleaning") or hooks.wait_for("never"))
"""
DJANGO = """
import hooks
from django.db import connection
from alkstore.django.tasks import current_job, task_options
from django.tasks import task

def clean_up():
    connection.cursor().execute("SELECT 1")
    return current_job().set_progress(1)

@task_options(timeout_s=2)
@task()
def timed():
    hooks.hang(clean_up)

@task()
def endless():
    hooks.hang(clean_up)
"""
SETTINGS = """
SECRET_KEY = "test"
INSTALLED_APPS = ["alkstore.django"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "app.db"}}
TASKS = {"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}}
ALKSTORE_MIDDLEWARE = ["hooks.{middleware}"]
"""
PROGRAMS = {
    "app": (APP, "alkstore worker shop:app"),
    "django": (DJANGO, "django alkstore_worker --settings settings"),
}


@pytest.fixture
def queue(tmp_path, monkeypatch, pytestconfig):
    monkeypatch.setenv(FOLDER_VARIABLE, str(tmp_path))
    monkeypatch.setenv("PYTHONPATH", str(pytestconfig.rootpath), prepend=os.pathsep)
    with alkstore.open(tmp_path / "app.db") as store:
        yield store.queue("default", max_attempts=1)


@contextmanager
def started(folder, api, middleware):
    shop, command = PROGRAMS[api]
    for name, text in {"hooks": HOOKS, "shop": shop, "settings": SETTINGS}.items():
        (folder / f"{name}.py").write_text(text.replace("{middleware}", middleware))
    command += " --processes 1 --drain-s 0 --cleanup-s 10m --max-memory-mb 1000"
    with subprocess.Popen([sys.executable, "-m", *command.split()], cwd=folder) as worker:
        try:
            yield worker
        finally:
            worker.kill()


@pytest.mark.slow
@pytest.mark.parametrize("middleware", ["plain", "awaiting"])
@pytest.mark.parametrize("api", PROGRAMS)
def test_a_task_cleans_up_and_middleware_sees_the_failure(queue, tmp_path, api, middleware):
    timed = queue.enqueue({"task": "shop.timed"})
    endless = queue.enqueue({"task": "shop.endless"}, max_attempts=2)
    with started(tmp_path, api, middleware) as worker:
        until(lambda: len(notes("started")) == 2 or worker.poll() is not None)
        worker.terminate()
        assert worker.wait(60) == 0
    assert notes("cleanups") == [["timeout", True], ["shutdown", True]]
    assert notes("seen") == ["TimeoutError", "JobInterrupted"]
    error = queue.get_job(timed).last_error
    assert error.startswith("TimeoutError: the handler took longer than 2 s\n")
    assert "in hang" in error
    assert queue.get_job(endless).state == "pending"


def test_a_second_signal_ends_the_cleanup(queue, tmp_path):
    job_id = queue.enqueue({"task": "shop.stubborn"}, max_attempts=2)
    with started(tmp_path, "app", "plain") as worker:
        until(lambda: notes("started"))
        worker.terminate()
        until(lambda: notes("cleaning"))
        with pytest.raises(subprocess.TimeoutExpired):
            worker.wait(1.1)  # an earlier signal counts as a duplicate
        worker.terminate()
        assert worker.wait(60) == 128 + signal.SIGTERM
    assert queue.get_job(job_id).state == "pending"
