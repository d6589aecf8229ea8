"""A failed attempt of a task logs one message."""

import re
import subprocess
import sys

import pytest

import alkstore

APP = """
from alkstore.tasks import App, current_job
app = App({target!r})
def task(**options):
    return lambda function: app.task(name="jobs." + function.__name__, **options)(function)
"""
DJANGO = """
from django import tasks
from alkstore.django.tasks import current_job, task_options
def task(**options):
    return lambda function: task_options(**options)(tasks.task(function))
"""
SETTINGS = """
INSTALLED_APPS = ["alkstore.django"]
DATABASES = {"default": {
    "ENGINE": "django.db.backends.sqlite3", "NAME": "app.db",
    "OPTIONS": {"transaction_mode": "IMMEDIATE"},
}}
TASKS = {"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}}
"""
TASKS = """
import asyncio, os, time
from alkstore import Fail, Retry
from alkstore.worker import time_limits
time_limits._RETRY_AFTER_S = 0
@task()
def raises(): raise ValueError("no route")
@task()
async def raises_async(): raise ValueError("no route")
@task()
def asks(): raise Retry("later", 500)
@task()
def retries_itself(): current_job().retry(delay_s=500)
@task(timeout_s=0.5)
def hangs(): time.sleep(600)
@task(timeout_s=0.5)
async def hangs_async(): await asyncio.Event().wait()
@task()
def dies(): raise Fail("for good")
@task()
def succeeds(): ...
@task()
def crashes(): os._exit(3)
"""
TRACED = ("raises", "raises_async", "hangs", "hangs_async", "dies")
modes = pytest.mark.parametrize("options", [[], ["--processes", "1"]], ids=["threads", "children"])
pytestmark = pytest.mark.slow


def check_log(store, folder, command):
    queue = store.queue("default", backoff_base_s=3000)
    names = [*TRACED, "asks", "retries_itself", "succeeds"]
    names += ["crashes"] * ("--processes" in command)
    ids = {name: queue.enqueue({"task": f"jobs.{name}"}) for name in names}
    command = [sys.executable, "-m", *command, "--burst"]
    log = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=100).stderr
    messages = re.split(r"^\d{4}-\S+ \S+ ", log, flags=re.MULTILINE)
    messages = [each for each in messages if "the job keeps its claim" not in each]
    for name, job_id in ids.items():
        found = [each for each in messages if re.search(rf"(job |id=){job_id}\b", each)]
        assert len(found) == 1, log
        level = {"dies": "ERROR", "asks": "INFO", "succeeds": "INFO"}.get(name, "WARNING")
        assert found[0].startswith(f"{level} task jobs.{name} (job {job_id}, attempt 1) ")
        released = {
            "raises": ", attempt 1: the handler raised an exception",
            "dies": " failed permanently after attempt 1: for good",
        }
        assert name not in released or f"job {job_id} in queue 'default'{released[name]}" in log
        frame = "Traceback" if name == "hangs_async" else f", in {name}\n"
        assert (frame in found[0]) == (name in TRACED), found[0]


@modes
@pytest.mark.sampled
def test_an_app_logs_each_attempt_once(store, target, tmp_path, options):
    (tmp_path / "jobs.py").write_text(APP.format(target=str(target)) + TASKS)
    check_log(store, tmp_path, ["alkstore", "worker", "jobs:app", *options])


@modes
def test_django_logs_each_attempt_once(tmp_path, options):
    (tmp_path / "jobs.py").write_text(DJANGO + TASKS)
    (tmp_path / "settings.py").write_text(SETTINGS)
    with alkstore.open(tmp_path / "app.db") as store:
        check_log(store, tmp_path, ["django", "alkstore_worker", "--settings=settings", *options])
