"""Ends a task in every way for test_endings.py, and prints what each report says about it.

An ending is the task's steps, joined by "_". One that starts with a stop has exactly four parts:
the stop, the task's next step, its policy, and the class that its middleware suppresses.
"""

# ruff: noqa: E402

import asyncio
import inspect
import json
import logging
import os
import re
import signal
import sys
import threading
import time
from collections import defaultdict
from contextlib import nullcontext, suppress
from pathlib import Path

import django
from asgiref.sync import sync_to_async
from django.conf import settings
from psycopg.conninfo import conninfo_to_dict

TARGET, API, KIND, MODE, *ENDINGS = sys.argv[1:]
LONG_S = 120
STOPS = ("timeout", "cancelled", "shutdown")
POLICIES = {
    "spare": {"max_attempts": 3, "backoff_base_s": 3600},
    "last": {"max_attempts": 1},
    "once": {"at_most_once": True},
}
SUPPRESSED = {"Exception": Exception, "BaseException": BaseException}
HAS_LIFESPAN = ENDINGS[0].startswith("lifespan")
HAS_STOPS = HAS_LIFESPAN or ENDINGS[0].startswith(STOPS)
HAS_MIDDLEWARE = any(ending.endswith("Exception") for ending in ENDINGS)
IS_SQLITE = not TARGET.startswith("postgresql:")
SQLITE_OPTIONS = {"transaction_mode": "IMMEDIATE", "timeout": LONG_S}
OPTIONS = SQLITE_OPTIONS if IS_SQLITE else conninfo_to_dict(TARGET)
ENGINE = "alkstore.django.sqlite3" if IS_SQLITE else "django.db.backends.postgresql"
BACKEND = "alkstore.django.tasks." + ("InlineBackend" if MODE == "inline" else "AlkstoreBackend")
settings.configure(
    INSTALLED_APPS=["alkstore.django"],
    DATABASES={
        "default": {"ENGINE": ENGINE, "NAME": OPTIONS.pop("dbname", TARGET), "OPTIONS": OPTIONS}
    },
    TASKS={"default": {"BACKEND": BACKEND}},
    ALKSTORE_HISTORY=3600,
    ALKSTORE_MIDDLEWARE=[f"{__name__}.suppressing"] if HAS_MIDDLEWARE else [],
)
django.setup()

from django.core.management import call_command
from django.tasks import signals, task

import alkstore.django
from alkstore import AlkstoreError, Fail, Retry, Snooze, StopToken
from alkstore._consume import maintenance
from alkstore.django.tasks import task_options
from alkstore.django.testing import run_tasks
from alkstore.tasks import App, current_job
from alkstore.testing import drain
from alkstore.worker import dispatcher, time_limits, worker
from alkstore.worker.executors import coroutines
from alkstore.worker.executors.processes import executor

patience = {"busy_timeout_s": LONG_S} if IS_SQLITE else {}
app = App(TARGET, name="shop", inline=MODE == "inline", **patience)
app.history(keep_s=3600)
store = app.store if API == "app" else alkstore.django.store
queue, local = store.queue("default"), threading.local()
must_fail, has_failed = asyncio.Event(), asyncio.Event()


async def failing_lifespan():
    async def fail():
        await must_fail.wait()
        raise ConnectionError

    try:
        async with asyncio.TaskGroup() as group:
            failing = group.create_task(fail())
            yield
            failing.cancel()
    finally:
        has_failed.set()


def suppressing(context):
    caught = context.job and SUPPRESSED.get(context.task.rpartition("_")[2])
    return suppress(caught) if caught else nullcontext()


async def done(value):
    if inspect.isawaitable(value):
        await value


async def call(function, *arguments):
    return await sync_to_async(function)(*arguments) if KIND == "async" else function(*arguments)


async def sleep(seconds):
    await done((asyncio if KIND == "async" else time).sleep(seconds))


async def end(ending):
    """In a sync task, this coroutine is never suspended."""
    job = local.job = current_job()
    steps = ending.split("_")[: 2 if HAS_STOPS else None]
    errors = {
        "raise": OSError("no"),
        "Fail": Fail("Fail"),
        "Retry": Retry("Retry", delay_s=3600),
        "Snooze": Snooze(3600),
    }
    for step in steps:
        if step in errors:
            if steps[0] == "return":
                return errors[step]
            if steps[0] == "group":
                raise ExceptionGroup("tasks", [errors[step]])
            raise errors[step]
        match step:
            case "ack":
                await done(job.ack(result=7))
            case "rollback":
                with suppress(KeyError), store.transaction() as tx:
                    job.fail(tx=tx)
                    raise KeyError
            case "fail" | "retry":
                await done(getattr(job, step)("no"))
            case "release":
                await done(job.release(3600))
            case "cancel":
                await call(queue.cancel, job.id)
            case "checkpoint":
                await done(job.set_progress(1))
            case "lapse":
                await done(job.heartbeat(1))
                while (await call(queue.get_job, job.id)).condition == "processing":
                    await sleep(0.05)
            case "hang":
                await sleep(3600)
            case "crash":
                os._exit(9)
            case "lifespan":
                must_fail.set()
                await has_failed.wait()
            case "timeout" | "cancelled" | "shutdown":
                with nullcontext() if "pass" in steps else suppress(BaseException):
                    record(ending, "is waiting", "yes")
                    while True:  # a signal that arrives just before a sleep does not end it
                        await sleep(0.2)
    return None if ending == "ack" else 7


def declare(ending):
    def plain():
        try:
            end(ending).send(None)
        except StopIteration as returned:
            return returned.value

    async def coroutine():
        return await end(ending)

    async def swallow():
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        return 7

    function = swallow if ending == "swallow" else coroutine if KIND == "async" else plain
    function.__name__ = function.__qualname__ = f"task_{ending}"
    options = {"name": ending, "timeout_s": 1 if ending in ("hang", "swallow") else None}
    options |= POLICIES[ending.split("_")[2] if HAS_STOPS else "last"]
    if API == "app":
        return app.task(function, keep_result=True, **options)
    globals()[function.__name__] = declared = task_options(**options)(task(function))
    return declared


def record(*event):
    with Path("events").open("a") as file:
        file.write(json.dumps(event) + "\n")


def reports():
    """Return the texts of each ending by report. They describe its latest job."""
    found, endings = defaultdict(lambda: defaultdict(str)), dict(enumerate(ENDINGS, 1))
    for subject, report, text in map(json.loads, Path("events").read_text().split("\n")[:-1]):
        ending = endings.get(subject, subject)
        if report == "job":
            endings[int(text)] = ending
            found[ending].clear()
        found[ending][report] += text
    return found


def summary(result):
    return str(result.return_value if result.status == "SUCCESSFUL" else result.status)


def finished(task_result, **_):
    ending = task_result.task.name.removeprefix("task_")
    if KIND == "sync" and not HAS_STOPS and not re.search("hang|crash|lapse|swallow", ending):
        assert current_job() is local.job
    assert task_result.status == "SUCCESSFUL" or sys.exception()
    record(ending, "signal", summary(task_result))
    record(ending, "get_result", summary(task_result.task.get_result(task_result.id)))


class Log(logging.Handler):
    def emit(self, entry):
        if found := re.match(r"task (\w+) \(.*?\) (?:was )?(\w+)", entry.getMessage()):
            record(found[1], "log", found[2])
        if found := re.search(r"job (\d+)\b.* failed permanently after", entry.getMessage()):
            record(int(found[1]), "logged as final", "yes")
        if found := re.search(r"job (\d+)\b.* an exception during its cleanup", entry.getMessage()):
            record(int(found[1]), "cleanup error", "yes")


def run_worker(size, **options):
    options[MODE] = size
    if MODE == "processes":
        options["cleanup_s"] = LONG_S
    if API == "app":
        app.worker(burst=True, stop=StopToken.on_signals(), **options).run()
    else:
        flags = [f"--{name.replace('_', '-')}={value}" for name, value in options.items()]
        call_command("alkstore_worker", "--burst", *flags)


def run():
    if MODE == "drain":
        for _ in ENDINGS:
            with suppress(OSError):
                return drain(app) if API == "app" else run_tasks()
    elif MODE != "inline":
        run_worker(2)
    return None


def run_endings():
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


def stop_when_waiting(stop, jobs):
    while jobs:
        time.sleep(0.05)
        for ending in jobs.keys() & {
            name for name, each in reports().items() if each["is waiting"]
        }:
            job_id = jobs.pop(ending)
            if stop == "cancelled":
                queue.cancel(job_id)
    if stop == "shutdown":
        os.kill(os.getpid(), signal.SIGTERM)


def run_stopped(stop, endings, limit_s=0.5):
    """Run a worker that stops each of these tasks while it is waiting."""
    jobs, options = {}, {"timeout_s": limit_s} if stop == "timeout" else {}
    for ending in endings:
        enqueued = tasks[ending].using(**options).enqueue()
        jobs[ending] = int(getattr(enqueued, "id", enqueued))
        record(ending, "job", str(jobs[ending]))
    if stop != "timeout":
        threading.Thread(target=stop_when_waiting, args=(stop, dict(jobs)), daemon=True).start()
    dispatcher._CANCEL_CHECK_S = 0.2 if stop == "cancelled" else 3600
    if stop == "shutdown":
        run_worker(len(jobs), drain_s=0)
    else:
        run_worker(1 if MODE == "processes" else len(jobs))
    for ending, job_id in jobs.items():
        status, job = queue.get_status(job_id), queue.get_job(job_id)
        record(ending, "status", job.condition if job else str(status.result or status.state))
        if job:
            record(ending, "counted", str(job.attempts - job.released))
            error = re.search(
                r"\w+Error|Fail|Retry|shutdown|$", (status.error or "").split("\n")[0]
            )
            record(ending, "error", error[0])
            queue.cancel(job_id)  # the next worker must not run it
    # On a busy machine, a time limit can expire before the task has started. That does not count.
    found = reports()
    if early := [ending for ending in endings if not found[ending]["is waiting"]]:
        assert stop == "timeout", early
        assert limit_s < LONG_S, early
        run_stopped(stop, early, 4 * limit_s)


def run_stops():
    coroutines._CLEANUP_TIMEOUT_S = coroutines._BLOCKED_S = LONG_S
    worker._SHUTDOWN_TIMEOUT_S = dispatcher._LAST_FLUSH_S = dispatcher._EXIT_S = LONG_S
    if KIND == "async":  # a thread times out only after this period
        time_limits._GRACE_S = LONG_S
    for stop in STOPS:
        endings = [ending for ending in ENDINGS if ending.startswith(stop)]
        size = 7 if (stop, MODE) == ("shutdown", "processes") else 21  # limits the connections
        for start in range(0, len(endings), size):
            run_stopped(stop, endings[start : start + size])


def run_failing_lifespan():
    [(ending, each)] = tasks.items()
    job_ids = [each.enqueue() for _ in range(4)]
    try:
        run_worker(1)
    except AlkstoreError as error:
        record(ending, "worker error", str(error))
    record(ending, "status", " ".join(sorted(queue.get_status(each).state for each in job_ids)))


def main():
    logging.basicConfig(level=logging.INFO)
    logging.getLogger("alkstore").addHandler(Log())
    time_limits._RETRY_AFTER_S = 0
    maintenance._JOIN_TIMEOUT_S = executor._REPLY_S = LONG_S
    dispatcher._CANCEL_CHECK_S = 3600  # a heartbeat would race with the endings
    (run_failing_lifespan if HAS_LIFESPAN else run_stops if HAS_STOPS else run_endings)()
    print(json.dumps(reports()))


tasks = {ending: declare(ending) for ending in ENDINGS}
if HAS_LIFESPAN:
    app.lifespan(failing_lifespan)
if HAS_MIDDLEWARE:
    app.use(suppressing)
if API != "quiet":
    signals.task_finished.connect(finished)
if __name__ == "__main__":
    main()
