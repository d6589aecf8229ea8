"""A task of either API fails if it returns work that it has not awaited."""

import subprocess
import sys

import pytest

import alkstore

PROJECT = """
import asyncio, django, sys
from django.conf import settings
from django.core.management import call_command

settings.configure(
    INSTALLED_APPS=["alkstore.django"],
    TASKS={"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}},
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "app.db"}},
)
django.setup()
from alkstore.tasks import App

if sys.argv[1] == "app":
    app = App("app.db")
    task = lambda function: app.task(function, name=f"__main__.{function.__name__}")
else:
    from django.tasks import task

async def send():
    print("mail sent")

@task
def listed():
    return [send(), send()]

@task
async def gathered():
    return asyncio.gather(send(), send())

if sys.argv[1] == "app":
    app.worker(burst=True).run()
else:
    call_command("alkstore_worker", burst=True)
"""


@pytest.mark.slow
@pytest.mark.parametrize("api", ["app", "django"])
def test_unawaited_work_fails_the_task(tmp_path, sqlite_path, api):
    with alkstore.open(sqlite_path) as store:
        queue = store.queue("default", max_attempts=1)
        queue.enqueue_batch([{"task": f"__main__.{name}"} for name in ("listed", "gathered")])
        output = subprocess.check_output([sys.executable, "-c", PROJECT, api], cwd=tmp_path)
        errors = [job.last_error.partition("\n")[0] for job in queue.dead_jobs()]
    assert b"mail sent" not in output
    assert ["that it has not awaited" in error for error in errors] == [True, True]
