"""A Django project with one job for every kind of worker, for test_restarts.py.

The first argument is `app`, `handlers`, `outbox` or a management command. DATABASE holds the
settings of both aliases as JSON, and PROCESSES the number of child processes.
"""

import json
import os
import sys

import django
from asgiref.sync import sync_to_async
from django.conf import settings
from django.core.management import execute_from_command_line
from django.db import connection, connections, transaction
from django.http import HttpResponse
from django.tasks import task
from django.urls import path
from psycopg.conninfo import conninfo_to_dict

from alkstore import Worker
from alkstore.tasks import App
from tests.python.helpers.waiting import until


def database(pool_size):
    chosen, options = json.loads(os.environ["DATABASE"]), conninfo_to_dict(os.environ["URL"])
    if chosen.pop("pool", False):
        options["pool"] = {"min_size": pool_size, "max_size": 8}
    name = options.pop("dbname")
    return {"ENGINE": "django.db.backends.postgresql", "NAME": name, "OPTIONS": options, **chosen}


settings.configure(
    ALLOWED_HOSTS=["*"],
    # With 8 dead connections, the pauses of the pool's own check would exceed its timeout.
    DATABASES={"default": database(1), "other": database(8)},
    INSTALLED_APPS=["alkstore.django"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="test",
    TASKS={"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}},
)
django.setup()


def work():
    connection.cursor().execute("SELECT 1")  # the thread keeps this connection
    other = connections["other"]
    with transaction.atomic("other"):
        other.cursor().execute("SELECT 1")
    if other.pool:
        other.close()  # so that the next job takes an idle connection
        until(lambda: other.pool.get_stats()["pool_available"] == 8)


async def work_async():
    await sync_to_async(work)()


@task
def django_task():
    work()


@task
async def async_django_task():
    await work_async()


@transaction.atomic
def order(request, number):
    django_task.enqueue()
    async_django_task.enqueue()
    return HttpResponse()


urlpatterns = [path("orders/<int:number>", order)]
app = App(os.environ["URL"])
app.task(name="sync", queue="sync")(work)
app.task(name="async", queue="async")(work_async)


def handle(job):
    work()


async def handle_async(job):
    await work_async()


def main():
    from alkstore.django import store

    size = {"processes": int(os.environ["PROCESSES"])} if "PROCESSES" in os.environ else {}
    match sys.argv[1]:
        case "app":
            app.worker(**size).run()
        case "handlers":
            Worker(store, {"sync": handle, "async": handle_async}, **size).run()
        case "outbox":
            store.outbox("sync").run(handle)
        case _:
            execute_from_command_line()
