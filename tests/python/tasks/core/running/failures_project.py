"""Fails tasks in several ways, and prints what remains of them without a garbage collection."""

import asyncio
import gc
import json
import logging
import os
import sys
import weakref
from contextlib import asynccontextmanager, contextmanager, suppress
from importlib import import_module

import django
from django.conf import settings
from django.core.management import call_command

from alkstore.tasks import App
from tests.python.helpers.waiting import until

PATH, API, MIDDLEWARE = sys.argv[1:]
alive, report = weakref.WeakValueDictionary(), {"started": []}


class Buffer:
    def __init__(self, name):
        self.name, alive[name] = name, self
        report["started"].append(name)


def raises():
    buffer = Buffer("raises")
    raise OSError(buffer.name)


async def raises_async():
    buffer = Buffer("raises_async")
    await asyncio.sleep(0)
    raise OSError(buffer.name)


async def times_out():
    buffer = Buffer("times_out")
    await asyncio.Event().wait()  # the line that the traceback must show
    return buffer


def probe():
    with suppress(AssertionError):
        until(lambda: not alive, 20)
    report["alive"] = sorted(alive)


@contextmanager
def sync(context):
    yield


@asynccontextmanager
async def asynchronous(context):
    yield


if API == "app":
    app = App(PATH, max_attempts=1)
    if MIDDLEWARE:
        app.use(globals()[MIDDLEWARE])
    declare = app.task
else:
    options = {"transaction_mode": "IMMEDIATE", "timeout": 60}
    backend = {"BACKEND": "alkstore.django.tasks.AlkstoreBackend", "OPTIONS": {"max_attempts": 1}}
    settings.configure(
        INSTALLED_APPS=["alkstore.django"],
        DATABASES={
            "default": {"ENGINE": "alkstore.django.sqlite3", "NAME": PATH, "OPTIONS": options}
        },
        TASKS={"default": backend},
        ALKSTORE_MIDDLEWARE=[f"__main__.{MIDDLEWARE}"] if MIDDLEWARE else [],
    )
    django.setup()
    from django.tasks import task

    from alkstore.django.tasks import task_options

    def declare(function, **options):
        return task_options(**options)(task(function))


import_module("alkstore.worker.time_limits")._GRACE_S = 60
logging.basicConfig(filename=os.devnull)
raises, raises_async, probe = map(declare, (raises, raises_async, probe))
times_out = declare(times_out, timeout_s=1)
for each in (raises, raises_async, times_out, probe):
    each.enqueue()
gc.disable()
if API == "app":
    app.worker(burst=True, concurrency=1).run()
else:
    call_command("alkstore_worker", "--burst", "--concurrency=1")
print(json.dumps(report))
