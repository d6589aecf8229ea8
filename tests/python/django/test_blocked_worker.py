"""Django's worker reports a lock with which a task that has timed out blocks other jobs."""

import subprocess
import sys

import pytest

import alkstore
from tests.python.helpers.waiting import until

PROJECT = """
import threading, django
from django.conf import settings
from django.core.management import call_command

settings.configure(
    INSTALLED_APPS=["alkstore.django"],
    TASKS={"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}},
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "app.db"}},
)
django.setup()
from alkstore.django import store
from alkstore.django.tasks import task_options
from django.tasks import task

@task_options(timeout_s=1)
@task
def rebuild():
    with store.lock("nightly", ttl_s=600):
        threading.Event().wait()

call_command("alkstore_worker")
"""


@pytest.mark.slow
def test_a_blocking_task_is_reported(tmp_path, sqlite_path):
    warning = "still holds the lock 'nightly'"
    with alkstore.open(sqlite_path) as store:
        store.queue("default").enqueue({"task": "__main__.rebuild"})
    log, command = tmp_path / "log", [sys.executable, "-c", PROJECT]
    with log.open("w") as file, subprocess.Popen(command, cwd=tmp_path, stderr=file) as worker:
        try:
            until(lambda: warning in log.read_text() or worker.poll() is not None)
        finally:
            worker.kill()
    assert warning in log.read_text()
