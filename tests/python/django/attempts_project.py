"""A Django project for test_attempts.py. Its first argument names the scenario to run."""

# ruff: noqa: E402

import asyncio
import json
import logging
import os
import signal
import sys
import threading
import time
from contextlib import asynccontextmanager, contextmanager, suppress
from contextvars import ContextVar
from functools import wraps
from pathlib import Path

import django
from django.conf import settings

settings.configure(
    INSTALLED_APPS=["django.contrib.contenttypes", "django.contrib.auth", "alkstore.django"],
    DATABASES={"default": json.loads(os.environ["DATABASE"])},
    TASKS={
        "default": {
            "BACKEND": "alkstore.django.tasks.AlkstoreBackend",
            "OPTIONS": {"max_attempts": 1},
        }
    },
    **json.loads(os.environ["SETTINGS"]),
)
django.setup()

from django.core import checks
from django.core.management import call_command
from django.db import connection
from django.tasks.signals import task_finished
from django.test import override_settings

if "USE_BACKPORT" in os.environ:  # like an app that still uses the package django-tasks
    from django_tasks import signals, task
else:
    from django.tasks import signals, task

from alkstore import Fail, Retry, StopToken, Worker
from alkstore._consume import maintenance
from alkstore.django import store
from alkstore.django.tasks import current_job, on_dead, run, task_options
from alkstore.django.testing import run_tasks
from alkstore.worker import time_limits

entered = ContextVar("entered", default=())
loops = []
may_return = threading.Event()


def record(*event):
    with Path("events").open("a") as file:
        file.write(json.dumps(event) + "\n")


def query():
    with connection.cursor() as cursor:
        cursor.execute("SELECT 1")


def finished(task_result, signal, **_):
    assert signal in (signals.task_finished, task_finished)
    assert task_result.task == globals()[task_result.task.name]
    query()
    errors = [error.exception_class.__name__ for error in task_result.errors]
    record("finished", *task_result.args, *errors)
    if task_result.args == ["hangs"]:
        may_return.set()


class Mail(logging.Handler):
    def emit(self, entry):
        record("mail", entry.exc_info[0].__name__)


signals.task_finished.connect(finished)
for name in ("django.tasks", "django_tasks"):  # only the first may get a message
    logging.getLogger(name).addHandler(Mail(logging.ERROR))


@contextmanager
def inside(name):
    token = entered.set((*entered.get(), name))
    try:
        yield
    finally:
        entered.reset(token)


def sync_lifespan():
    query()
    with inside("sync lifespan"):
        yield
    record("left", "sync")


async def async_lifespan():
    loops.append(asyncio.get_running_loop())
    with inside("async lifespan"):
        yield
    record("left", "async")


class SyncMiddleware:
    @contextmanager
    def __call__(self, context):
        query()
        with inside(context.metadata.setdefault("user", "nobody" if context.job else "ada")):
            try:
                with suppress(KeyError):
                    yield
            except Exception as error:
                record("middleware", context.task, type(error).__name__)
                raise


@asynccontextmanager
async def async_middleware(context):
    if context.job:
        assert loops == [asyncio.get_running_loop()]
        assert await context.job.heartbeat()
    with inside("async middleware"):
        yield


@task_options(name="stable", retry_on=ConnectionError)
@task
def work(kind):
    query()
    if kind == "sync":
        assert current_job().heartbeat() is True
        record("inside", *entered.get())
    elif kind == "hangs":
        may_return.wait()
    elif kind == "crashes":
        os._exit(9)
    elif kind == "retries":
        if current_job().attempt == 1:
            current_job().retry(delay_s=0)  # skips the backoff
            raise ConnectionError
        raise Retry(delay_s=0)
    elif kind == "fails":
        raise Fail("expired")
    elif kind == "handled":
        raise KeyError


@task
async def async_work(kind):
    if kind == "sleeps":
        await asyncio.Event().wait()
    assert loops == [asyncio.get_running_loop()]
    assert await current_job().heartbeat()
    record("inside", *entered.get())


@task_options(name="once", at_most_once=True)
@task
def once(kind):
    record("ran", kind)
    if kind == "raises":
        raise Retry(delay_s=0)
    os.kill(int(os.environ["WORKER_PID"]), signal.SIGTERM)
    time.sleep(600)


def decorator(finish):
    def decorate(function):
        @wraps(function)
        def wrapper(*args):
            query()
            assert current_job().heartbeat() is True
            return finish(function(*args))

        return wrapper

    return decorate


@task
@decorator(lambda coroutine: coroutine)
async def traced(kind):
    if kind == "sleeps":
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            record("ran", "cancelled")
            raise
    assert await current_job().heartbeat()
    if kind == "fails":
        raise Fail("no credit")


@task
@decorator(asyncio.run)
async def blocking(kind):
    record("ran", kind)


@decorator(lambda coroutine: coroutine)
async def traced_hook(dead):
    assert await current_job().heartbeat()
    record("dead", *dead.args)


if sys.argv[1].startswith("decorated"):  # child processes need it too
    on_dead(traced_hook)


def run_worker():
    call_command("alkstore_worker", "--burst", *sys.argv[2:])


def hooks():
    task_finished.connect(finished)  # with django-tasks, a second signal
    for kind in ("sync", "handled", "fails"):
        work.enqueue(kind)
    async_work.enqueue("async")
    store.queue("default").enqueue({"task": "__main__.work", "args": ["by path"]})
    maintenance._JOIN_TIMEOUT_S = 60
    run_worker()
    with connection.cursor() as cursor:
        cursor.execute("SELECT task, runs FROM alkstore_task_stats WHERE span = 'day' ORDER BY 1")
        for name, runs in cursor.fetchall():
            record("runs", name, str(runs))


def decorated(run=run_worker):
    traced.enqueue("returns")
    traced.enqueue("fails")
    blocking.enqueue("blocks")
    run()


def decorated_in_test():
    decorated(run_tasks)


def decorated_stops():
    traced.using(timeout_s=1).enqueue("sleeps")
    run_worker()


def overruns():
    """The task returns once the worker has found it to be overdue."""
    time_limits._log_overdue = lambda *_: may_return.set()
    work.using(timeout_s=0.5).enqueue("hangs")
    run_worker()


def stops():
    time_limits._RETRY_AFTER_S = 0
    work.using(timeout_s=1).enqueue("hangs")
    async_work.using(timeout_s=1).enqueue("sleeps")
    if "--processes" in sys.argv:
        work.enqueue("crashes")
    run_worker()


def at_most_once(work=run_worker):
    os.environ["WORKER_PID"] = str(os.getpid())
    queue = store.queue("default", max_attempts=3)
    for kind in ("crashed", "raises", "interrupted"):
        queue.enqueue({"task": "once", "args": [kind]})
    queue.claim_one("killed worker")
    store._execute(lambda: store._calls.end_claims("default", "killed worker"))
    work()
    for job in queue.dead_jobs():
        record("dead", *job.payload["args"], str(job.attempts - job.released))


def at_most_once_in_own_worker():
    options = {"processes": 1} if "--processes" in sys.argv else {}
    stop = StopToken.on_signals()
    at_most_once(Worker(store, {"default": run}, stop=stop, drain_s=0, **options).run)


def deaths():
    run_worker()  # turns the notices on
    queue = store.queue("default", visibility_timeout_s=1, max_attempts=1)
    killed = queue.enqueue({"task": "stable", "args": ["killed"]})
    queue.claim_one("killed worker")
    work.after([work.using(expires_s=1).prepare("expires")]).enqueue("parent")
    work.after([work.prepare("fails")], always=True).enqueue("reports")
    while queue.get_job(killed).condition == "processing" or not list(queue.dead_jobs()):
        queue.sweep_expired()
        time.sleep(0.05)
    work.using(max_attempts=3).enqueue("retries")
    run_worker()


def deaths_with_hook():
    @on_dead
    def hook(dead):
        if current_job().attempt == 1:
            raise Retry(delay_s=0)

    deaths()


def notices():
    def start():
        run_worker()
        record("notices", *(row[2] for row in store._execute(store._calls.queue_settings)))

    start()
    signals.task_finished.disconnect(finished)
    start()
    signals.task_finished.connect(finished)
    store.queue("default").set_dead_notice("own")
    start()


def invalid_settings():
    for value in ("a.b", [len], ["missing.name"], ["os.sep"], ["asyncio.sleep"], [""]):
        with override_settings(ALKSTORE_MIDDLEWARE=value, ALKSTORE_LIFESPANS=value):
            record("checks", *(each.id for each in checks.run_checks(tags=["alkstore"])))


if __name__ == "__main__":
    globals()[sys.argv[1]]()
