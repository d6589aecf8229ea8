"""Django's worker warns once about each task whose jobs lack its options, in any executor."""

import re
import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

PROJECT = """
import sys
from datetime import timedelta

import django
from django.conf import settings
from django.core.management import call_command

BACKEND = {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}
settings.configure(
    DATABASES={"default": {"ENGINE": "alkstore.django.sqlite3", "NAME": "site.db"}},
    INSTALLED_APPS=["alkstore.django"],
    TASKS={"default": BACKEND | {"OPTIONS": {"max_attempts": 20}}, "other": BACKEND},
)
django.setup()
from alkstore.django import store
from alkstore.django.tasks import task_options

from django.tasks import task

@task
async def deliver(): ...

@task_options(name="pay", max_attempts=1, overlap=False, backoff_base_s=timedelta(minutes=1))
@task
def pay(): ...

@task
def intended(): ...

if __name__ == "__main__":
    call_command("migrate", verbosity=0)
    store.queue("default").enqueue_batch([{"task": "__main__.deliver"}, {"task": "pay"}] * 3)
    for each in intended, intended.using(max_attempts=3), intended.using(backend="other"):
        each.enqueue()
        each.after([each.prepare()]).enqueue()
    call_command("alkstore_worker", "--burst", *sys.argv[1:])
    assert store.queue("default").live_jobs() == store.queue("default").dead_jobs() == []
"""


@pytest.mark.parametrize("executor", ["--concurrency=2", "--processes=2"])
def test_a_worker_warns_once_for_each_task(tmp_path, executor):
    (tmp_path / "manage.py").write_text(PROJECT)
    command = [sys.executable, "manage.py", executor]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    warnings = re.findall(r"lacks the options of task '(.*?)'.* the task's (.*)", done.stderr)
    assert sorted(warnings) == [
        ("__main__.deliver", "max_attempts=20"),
        ("pay", "max_attempts=1, backoff_base_s=60, serial_key='overlap=pay'"),
    ]
