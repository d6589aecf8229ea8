"""Tasks and plain handlers that each lose their Django connection, for test_inline_backend.py."""

import os

import django
import psycopg
from asgiref.sync import sync_to_async
from django.conf import settings
from django.db import connection, transaction
from psycopg.conninfo import conninfo_to_dict

from alkstore import Fail, Worker
from alkstore.tasks import App
from alkstore.testing import drain

URL = os.environ["ALKSTORE_URL"]
options = conninfo_to_dict(URL)
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname")}
settings.configure(DEBUG=True, DATABASES={"default": database | {"OPTIONS": options}})
django.setup()
app = App()


def backend_pid():
    with transaction.atomic(), connection.cursor() as cursor:
        return cursor.execute("SELECT pg_backend_pid()").fetchone()[0]


@app.task(max_attempts=1)
def lose():
    with psycopg.connect(URL) as admin:
        admin.execute("SELECT pg_terminate_backend(%s, 10000)", [backend_pid()])
    assert sum("pg_backend_pid" in query["sql"] for query in connection.queries) == 1
    print("survived", flush=True)


@app.task(max_attempts=1)
async def lose_async():
    await sync_to_async(lose.__wrapped__)()


@app.task
def die():
    raise Fail


@app.on_dead
def hook(dead):
    assert dead.task == die.name
    lose()


query = app.task(backend_pid)


def handle(job):
    lose.__wrapped__()


async def handle_async(job):
    await sync_to_async(handle)(job)


if __name__ == "__main__":
    for processes in (None, 1):
        for handler in (handle, handle_async):  # first, because the check is installed only once
            app.store.queue("plain", max_attempts=1).enqueue_batch([1, 2])
            Worker(app.store, {"plain": handler}, burst=True, processes=processes).run()
        for task in (lose, lose_async, die) * 2:
            task.enqueue()
        app.worker(burst=True, processes=processes).run()
    with transaction.atomic():
        before = backend_pid()
        query.enqueue()
        assert (drain(app), backend_pid()) == (1, before)
