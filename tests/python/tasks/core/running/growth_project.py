"""Runs jobs in one worker for test_growth.py, and prints what the process holds after every N."""

import asyncio
import gc
import json
import logging
import os
import signal
import sqlite3
import sys
import threading
from collections import Counter
from contextlib import closing
from functools import partial
from itertools import chain, starmap
from pathlib import Path

import psycopg
from psycopg.conninfo import conninfo_to_dict

import alkstore
from alkstore import Fail, Retry, Snooze
from alkstore._consume import maintenance
from alkstore.tasks import App, current_job
from alkstore.worker import dispatcher, time_limits
from tests.python.helpers.waiting import until

TARGET, KIND = sys.argv[1:3]
CONCURRENCY, POOL_SIZE, ROUNDS = map(int, sys.argv[3:])
IS_SQLITE = not TARGET.startswith("postgresql:")
IS_DJANGO, IS_ASYNC = KIND.startswith("django"), KIND in ("coroutines", "django-async")
LONG_S = 3600
JOB_OPTIONS = {"max_attempts": 2, "backoff_base_s": 0, "visibility_timeout_s": LONG_S}
ENDINGS = ["success", "retry", "snooze", "error", "fail", "cancel", "progress", "keys"]
if IS_ASYNC:  # a timeout would replace a child process, and with it whatever has leaked there
    ENDINGS.append("timeout")

task_threads = set()  # in which Django's tasks have used the database
activities = []  # in which the worker keeps finished attempts until it has counted them


def record_activity(activity, enable=maintenance.QueueActivity.enable):
    enable(activity)
    activities.append(activity)


def measure():
    gc.collect()
    # One call into C: while the list of objects exists, other threads cannot resize their tuples.
    types = list(map(type, chain.from_iterable(starmap(gc.get_objects, [()]))))
    objects = Counter(each.__qualname__ for each in types)
    del objects["ReferenceType"]  # a sqlite3 connection keeps dead references to 200 cursors
    return {
        "pid": os.getpid(),
        "threads": threading.active_count(),
        "descriptors": len(os.listdir("/dev/fd")),
        "objects": objects,
    }


def end(job, ending):
    if IS_DJANGO:
        task_threads.add(threading.current_thread())
        with django.db.connection.cursor() as cursor:
            cursor.execute("SELECT 1")
    match ending:
        case "retry" if job.attempt == 1:
            raise Retry(f"retry {job.id}", delay_s=0)
        case "snooze" if job.attempt == 1:
            raise Snooze(0)
        case "error":
            raise OSError(f"error {job.id}") from KeyError(job.id)
        case "fail":
            raise Fail(f"failure {job.id}")
        case "cancel":
            queue.cancel(job.id)
        case "progress":
            job.set_progress({"job": job.id})
        case "measure":
            Path("child.json").write_text(json.dumps(measure()))


def sync_task(ending):
    end(current_job(), ending)


async def async_task(ending):
    job = current_job()
    if ending == "timeout":
        await asyncio.Event().wait()
    await asyncio.sleep(job.id % 5 / 1000)  # jobs overlap, and end in a different order
    if ending == "progress":
        await job.set_progress({"job": job.id})
    elif IS_DJANGO:
        await sync_to_async(end)(job, ending)
    else:
        await asyncio.to_thread(end, job, ending)


if IS_DJANGO:
    import django
    from asgiref.sync import sync_to_async
    from django.conf import settings
    from django.core.management import call_command

    if IS_SQLITE:
        options = {"transaction_mode": "IMMEDIATE", "timeout": LONG_S}
        database = {"ENGINE": "alkstore.django.sqlite3", "NAME": TARGET}
    else:
        options = conninfo_to_dict(TARGET)
        database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname")}
        database["CONN_MAX_AGE"] = LONG_S
    backend = {"BACKEND": "alkstore.django.tasks.AlkstoreBackend", "OPTIONS": JOB_OPTIONS}
    settings.configure(
        INSTALLED_APPS=["alkstore.django"],
        DATABASES={"default": database | {"OPTIONS": options}},
        TASKS={"default": backend},
        ALKSTORE_HISTORY=LONG_S,
    )
    django.setup()

    from django.tasks import task

    from alkstore.django import store
    from alkstore.django.execution import routes
    from alkstore.django.tasks import task_options

    routes._MAX_ROUTES = 2  # each serial key adds an entry, and a filling cache looks like a leak
    sync_task, async_task = (
        task_options(name=each.__name__)(task(each)) for each in (sync_task, async_task)
    )
elif KIND == "plain":
    store = alkstore.open(TARGET, pool_size=POOL_SIZE, busy_timeout_s=LONG_S)
else:
    app = App(TARGET, name="growth", pool_size=POOL_SIZE, busy_timeout_s=LONG_S, **JOB_OPTIONS)
    app.history(keep_s=LONG_S)
    sync_task, async_task = (app.task(each, name=each.__name__) for each in (sync_task, async_task))
    store = app.store
queue = store.queue("default", **JOB_OPTIONS)


def enqueue(ending, key=None):
    options = {"serial_key": key, "unique_key": key} if ending == "keys" else {}
    if KIND == "plain":
        queue.enqueue(ending, **options)
    elif ending == "timeout":
        async_task.using(timeout_s=0.01, max_attempts=1).enqueue(ending)
    else:
        (async_task if IS_ASYNC else sync_task).using(**options).enqueue(ending)


def count(connection, source):
    source = source.replace("alkstore.", "alkstore_") if IS_SQLITE else source
    return connection.execute(f"SELECT count(*) FROM {source}").fetchall()[0][0]


def wait_until_idle(connection):
    until(lambda: not count(connection, "alkstore.jobs WHERE state <> 'dead'"), LONG_S)
    until(lambda: not any(each.finished for each in activities), LONG_S)


def run_step(connection, step):
    for number in range(ROUNDS):
        for ending in ENDINGS:
            enqueue(ending, f"key-{step}-{number}")
    wait_until_idle(connection)
    report = {"dead": count(connection, "alkstore.jobs"), "worker": measure()}
    report["task_threads"] = len(task_threads)
    sessions = "pg_stat_activity WHERE datname = current_database() AND usename IS NOT NULL"
    report["sessions"] = 0 if IS_SQLITE else count(connection, sessions)
    if KIND == "processes":
        enqueue("measure")
        wait_until_idle(connection)
        report["child"] = json.loads(Path("child.json").read_text())
    print(json.dumps(report), flush=True)


def drive():
    connect = partial(psycopg.connect, autocommit=True)
    if IS_SQLITE:
        connect = partial(sqlite3.connect, timeout=LONG_S)
    try:
        with closing(connect(TARGET)) as connection:
            for step in range(4):
                run_step(connection, step)
    finally:
        os.kill(os.getpid(), signal.SIGTERM)


def main():
    logging.basicConfig(level=logging.INFO, filename="worker.log")
    maintenance.QueueActivity.enable = record_activity
    maintenance._INITIAL_DELAY_S = maintenance._AGGREGATE_INTERVAL_S = 0.1
    # Otherwise the worker would replace a cancelled or timed-out handler that is merely slow.
    dispatcher._CANCEL_CHECK_S = time_limits._GRACE_S = LONG_S
    stop = alkstore.StopToken.on_signals()
    threading.Thread(target=drive, daemon=True).start()
    if IS_DJANGO:
        call_command("alkstore_worker", f"--concurrency={CONCURRENCY}", stdout=sys.stderr)
    elif KIND == "plain":
        handlers = {queue: lambda job: end(job, job.payload)}
        alkstore.Worker(store, handlers, concurrency=CONCURRENCY, stop=stop).run()
    elif KIND == "processes":
        app.worker(processes=1, start_timeout_s=None, stop=stop).run()
    else:
        app.worker(concurrency=CONCURRENCY, stop=stop).run()


if __name__ == "__main__":
    main()
