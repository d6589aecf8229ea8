"""Runs the scenario that its argument names, and prints what the tasks have recorded."""

# ruff: noqa: E402

import asyncio
import functools
import json
import logging
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager

import django
from django.conf import settings
from django.core.management import call_command

SCENARIO = sys.argv[1]
BACKEND = "InlineBackend" if SCENARIO == "nested_inline" else "AlkstoreBackend"
settings.configure(
    DATABASES={"default": {"ENGINE": "alkstore.django.sqlite3", "NAME": "site.db"}},
    INSTALLED_APPS=["alkstore.django"],
    TASKS={"default": {"BACKEND": f"alkstore.django.tasks.{BACKEND}"}},
    ALKSTORE_MIDDLEWARE=["__main__.reporting"] if SCENARIO == "middleware" else [],
)
django.setup()

from django.tasks import task

import alkstore
from alkstore.django.tasks import current_job, run

LONG_S = 60
seen, pool = [], ThreadPoolExecutor(1)
started, asked, may_end = threading.Event(), threading.Event(), threading.Event()


def work():
    call_command("alkstore_worker", "--burst", "--no-recovery")


def decorated(function):
    return functools.wraps(function)(lambda: function())


@task
def reports():
    seen.append(current_job().set_progress(1))


@task
async def awaits():
    seen.append(await current_job().set_progress(1))


@task
@decorated
async def enqueues():
    await reports.aenqueue()
    seen.append(await current_job().set_progress(1))


@asynccontextmanager
async def reporting(context):
    async def report():
        await asyncio.to_thread(started.wait, LONG_S)
        call = context.job.set_progress(1)
        asked.set()
        seen.append(await call)

    async with asyncio.TaskGroup() as group:
        if context.job:
            group.create_task(report())
        yield


@task
def waits_for_middleware():
    started.set()
    asked.wait(LONG_S)


def block():
    started.set()
    may_end.wait(LONG_S)
    seen.append("thread ended")


@task(timeout_s=0.2, max_attempts=1, serial_key="account")
async def blocks():
    call = asyncio.get_running_loop().run_in_executor(pool, block)
    started.wait(LONG_S)  # the time limit must not cancel the call before it has started
    await call


@task(serial_key="account")
def follows():
    seen.append("next job")
    may_end.set()


def own_worker():
    awaits.enqueue()
    reports.enqueue()
    with alkstore.open("site.db") as store:
        alkstore.Worker(store, {"default": run}, burst=True).run()


def nested_inline():
    enqueues.enqueue()


def middleware():
    waits_for_middleware.enqueue()
    work()


def own_executor():
    def end_when_overdue(record):
        if "its serial_key is blocked" in record.getMessage():
            may_end.set()
        return True

    logging.getLogger("alkstore").addFilter(end_when_overdue)
    blocks.enqueue()
    follows.enqueue()
    work()
    pool.shutdown()


call_command("migrate", verbosity=0)
globals()[SCENARIO]()
print(json.dumps(seen, default=repr))
