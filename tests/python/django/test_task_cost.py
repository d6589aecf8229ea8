"""A worker omits the work that nobody would notice, and resumes it as soon as somebody would."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest

import alkstore

PROJECT = """
import json, logging
from collections import defaultdict
from unittest.mock import patch

import django
from django.conf import settings
from django.core.management import execute_from_command_line

settings.configure(
    DATABASES={"default": {"ENGINE": "alkstore.django.sqlite3", "NAME": "site.db"}},
    INSTALLED_APPS=["alkstore.django"],
    TASKS={
        name: {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"} for name in ("default", "other")
    },
)
django.setup()
from django.tasks import signals, task

logger, seen, copies = logging.getLogger("django.tasks"), defaultdict(list), []

def watch(name, record):
    if record.name == logger.name:
        seen[name].append(record.args[-1])
    return record

def receive(task_result, **_):
    seen["receiver"].append(task_result.status)

def report(self, record, original=logging.Logger.callHandlers):
    original(self, watch("reporter", record))

logging.setLogRecordFactory(lambda *args: watch("created", logging.LogRecord(*args)))
handler = logging.Handler()
handler.emit = lambda record: watch("handler", record)
patches = {
    "handler": lambda: patch.object(logging.root, "handlers", [*logging.root.handlers, handler]),
    "filter": lambda: patch.object(
        logger, "filters", [*logger.filters, lambda record: watch("filter", record)]
    ),
    "reporter": lambda: patch.object(logging.Logger, "callHandlers", report),
}

@task
def observe(name):
    patch.stopall()
    if name == "receiver":
        signals.task_started.connect(receive)
        signals.task_finished.connect(receive)
    elif name:
        patches[name]().start()

@task(takes_context=True)
def describe(context):
    copies.append(own := context.task_result.task)
    options = [own.tenant, own.priority, own.serial_key, own.max_attempts, own.backend]
    seen["options"].append(options)
    seen["copies"] = len(set(map(id, copies)))

try:
    execute_from_command_line(["manage.py", "alkstore_worker", "--burst", "--concurrency", "1"])
finally:
    print(json.dumps(seen))
"""


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "manage.py").write_text(PROJECT)
    with alkstore.open("site.db") as store:
        yield store


def run_worker():
    done = subprocess.run([sys.executable, "manage.py"], capture_output=True, text=True, timeout=90)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout.splitlines()[-1])


def test_messages_and_signals_start_with_an_observer_that_is_added_later(site):
    observers = ["handler", "filter", "reporter", "receiver"]
    for name in [None] * 10 + observers + [None]:
        site.queue("default").enqueue({"task": "__main__.observe", "args": [name]})
    end_and_start = ["SUCCESSFUL", "RUNNING"]
    assert run_worker() == {
        "handler": end_and_start,
        "filter": end_and_start,
        "reporter": end_and_start,
        "receiver": [*end_and_start, "SUCCESSFUL"],
        "created": [*end_and_start * len(observers), "SUCCESSFUL"],
    }


def test_only_jobs_with_equal_options_share_a_copy_of_their_task(site):
    call, queue = {"task": "__main__.describe"}, site.queue("default", max_attempts=3)
    for _ in range(2):
        queue.enqueue(call)
        queue.tenant("acme").enqueue(call)
        queue.enqueue(call, priority=5)
        queue.enqueue(call, serial_key="key")
        queue.enqueue(call, max_attempts=7)
        queue.enqueue(call | {"backend": "other"})
        queue.enqueue(call | {"backend": []})
    expected = [
        [None, 0, None, 3, "default"],
        ["acme", 0, None, 3, "default"],
        [None, 5, None, 3, "default"],
        [None, 0, "key", 3, "default"],
        [None, 0, None, 7, "default"],
        [None, 0, None, 3, "other"],
        [None, 0, None, 3, "default"],
    ]
    seen = run_worker()
    assert sorted(seen["options"], key=str) == sorted(expected * 2, key=str)
    assert seen["copies"] == len(expected)


DEBUG_PROJECT = """
import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection

settings.configure(
    DEBUG=True,
    DATABASES={"default": {"ENGINE": "alkstore.django.sqlite3", "NAME": "site.db"}},
    INSTALLED_APPS=["alkstore.django"],
    TASKS={"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}},
)
django.setup()
from django.tasks import task

@task
def query():
    connection.cursor().execute("SELECT 1")
    print(len(connection.queries))

call_command("migrate", verbosity=0)
for _ in range(3):
    query.enqueue()
call_command("alkstore_worker", "--burst", verbosity=0)
"""


def test_a_worker_does_not_keep_the_queries_of_earlier_tasks(tmp_path):
    output = subprocess.check_output([sys.executable, "-c", DEBUG_PROJECT], cwd=tmp_path, text=True)
    assert output.splitlines()[-3:] == ["1", "1", "1"]
