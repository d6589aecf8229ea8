"""Ends a task in every way for test_endings.py, and prints what each report says about it."""

# ruff: noqa: E402

import asyncio
import json
import logging
import os
import re
import sys
import threading
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

import django
from django.conf import settings
from psycopg.conninfo import conninfo_to_dict

TARGET, API, MODE, *ENDINGS = sys.argv[1:]
IS_SQLITE = not TARGET.startswith("postgresql:")
OPTIONS = {"transaction_mode": "IMMEDIATE"} if IS_SQLITE else conninfo_to_dict(TARGET)
ENGINE = "alkstore.django.sqlite3" if IS_SQLITE else "django.db.backends.postgresql"
BACKEND = "alkstore.django.tasks." + ("InlineBackend" if MODE == "inline" else "AlkstoreBackend")
settings.configure(
    INSTALLED_APPS=["alkstore.django"],
    DATABASES={
        "default": {"ENGINE": ENGINE, "NAME": OPTIONS.pop("dbname", TARGET), "OPTIONS": OPTIONS}
    },
    TASKS={"default": {"BACKEND": BACKEND, "OPTIONS": {"max_attempts": 1}}},
    ALKSTORE_HISTORY=3600,
)
django.setup()

from django.core.management import call_command

if django.VERSION >= (6,):
    from django.tasks import signals, task
else:
    from django_tasks import signals, task

import alkstore.django
from alkstore import Fail, Retry, Snooze
from alkstore.consume import maintenance
from alkstore.django.tasks import task_options
from alkstore.django.testing import run_tasks
from alkstore.tasks import App, current_job
from alkstore.testing import drain
from alkstore.worker import dispatcher

app = App(TARGET, name="shop", inline=MODE == "inline")
app.history(keep_s=3600)
store = app.store if API == "app" else alkstore.django.store
queue, local = store.queue("default"), threading.local()


def end(ending):
    job = local.job = current_job()
    for step in ending.split("_"):
        if error := {"raise": OSError, "Fail": Fail, "Retry": Retry, "Snooze": Snooze}.get(step):
            if ending.startswith("return"):
                return error(3600)
            raise error(3600)
        match step:
            case "ack":
                job.ack(result=7)
            case "rollback":
                with suppress(KeyError), store.transaction() as tx:
                    job.fail(tx=tx)
                    raise KeyError
            case "fail" | "retry":
                getattr(job, step)("no")
            case "release":
                job.release(3600)
            case "cancel":
                queue.cancel(job.id)
            case "checkpoint":
                job.set_progress(1)
            case "lapse":
                job.heartbeat(1)
                while queue.get_job(job.id).condition == "processing":
                    threading.Event().wait(0.05)
            case "hang":
                threading.Event().wait()
            case "crash":
                os._exit(9)
    return None if ending == "ack" else 7


def declare(ending):
    def plain():
        return end(ending)

    async def swallow():
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        return 7

    function = swallow if ending == "swallow" else plain
    function.__name__ = function.__qualname__ = f"task_{ending}"
    options = {"name": ending, "timeout_s": 1 if ending in ("hang", "swallow") else None}
    if API == "app":
        return app.task(function, keep_result=True, max_attempts=1, **options)
    globals()[function.__name__] = declared = task_options(**options)(task(function))
    return declared


def record(*event):
    with Path("events").open("a") as file:
        file.write(json.dumps(event) + "\n")


def summary(result):
    return str(result.return_value if result.status == "SUCCESSFUL" else result.status)


def finished(task_result, **_):
    ending = task_result.task.name.removeprefix("task_")
    if not re.search("hang|crash|lapse|swallow", ending):
        assert current_job() is local.job
    assert task_result.status == "SUCCESSFUL" or sys.exception()
    record(ending, "signal", summary(task_result))
    record(ending, "get_result", summary(task_result.task.get_result(task_result.id)))


class Log(logging.Handler):
    def emit(self, entry):
        if found := re.match(r"task (\w+) \(.*?\) (?:was )?(\w+)", entry.getMessage()):
            record(found[1], "log", found[2])
        if found := re.search(r"job (\d+)\b.* is dead", entry.getMessage()):
            record(int(found[1]), "logged as dead", "yes")


def run():
    if MODE == "drain":
        for _ in ENDINGS:
            with suppress(OSError):
                return drain(app) if API == "app" else run_tasks()
    elif MODE != "inline" and API == "app":
        app.worker(burst=True, **{MODE: 2}).run()
    elif MODE != "inline":
        call_command("alkstore_worker", "--burst", f"--{MODE}=2")
    return None


def main():
    logging.basicConfig(level=logging.INFO)
    logging.getLogger("alkstore").addHandler(Log())
    maintenance._JOIN_TIMEOUT_S = 60
    dispatcher._CANCEL_CHECK_S = 3600  # a heartbeat would race with the endings
    for ending, each in tasks.items():
        with suppress(OSError):
            result = each.enqueue()
            if (API, MODE) == ("django", "inline"):
                record(ending, "inline", summary(result))
    run()
    for job_id, ending in enumerate(ENDINGS, 1):
        status = queue.get_status(job_id)
        record(ending, "status", str(status.result or status.state))
    with django.db.connection.cursor() as cursor:
        view = "alkstore_task_stats" if IS_SQLITE else "alkstore.task_stats"
        cursor.execute(f"SELECT task, done, retried, failed FROM {view} WHERE span = 'day'")
        for name, *counts in cursor.fetchall():
            for label, count in zip(("done", "retried", "failed"), counts, strict=True):
                record(name, "statistics", label * int(count))
    reports = defaultdict(lambda: defaultdict(str))
    for ending, report, text in map(json.loads, Path("events").read_text().splitlines()):
        reports[ENDINGS[ending - 1] if isinstance(ending, int) else ending][report] += text
    print(json.dumps(reports))


tasks = {ending: declare(ending) for ending in ENDINGS}
signals.task_finished.connect(finished)
if __name__ == "__main__":
    main()
