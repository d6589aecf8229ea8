"""The Django project of `python -m bench footprint`. It prints the CPU time of one operation.

The arguments are the operation, the number of repetitions, and the settings as JSON.
"""

import asyncio
import json
import sys
import time
from contextlib import closing, redirect_stdout
from typing import Any
from wsgiref.util import setup_testing_defaults

import django
from django.apps import apps
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.management import call_command
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpRequest, HttpResponse
from django.urls import path

WARM_UP = 20
REPETITIONS = WARM_UP + int(sys.argv[2])

settings.configure(ALLOWED_HOSTS=["*"], ROOT_URLCONF=__name__, **json.loads(sys.argv[3]))
django.setup()
readings: list[float] = []


def query() -> None:
    apps.get_model("sessions.Session").objects.filter(pk="none").first()
    readings.append(time.process_time())


def view(request: HttpRequest) -> HttpResponse:
    query()
    return HttpResponse()


def job() -> None:
    query()


urlpatterns = [path("", view)]
if apps.is_installed("alkstore.django"):
    from django.tasks import task  # the baseline does not load the tasks framework

    job = task(job)


def wsgi() -> None:
    application = get_wsgi_application()
    for _ in range(REPETITIONS):
        environment: dict[str, Any] = {}
        setup_testing_defaults(environment)
        with closing(application(environment, lambda *_: None)) as response:
            list(response)


async def asgi() -> None:
    application = get_asgi_application()
    for _ in range(REPETITIONS):
        received: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
        received.put_nowait({"type": "http.request"})
        scope = {"type": "http", "method": "GET", "path": "/"}
        await asyncio.create_task(application(scope, received.get, asyncio.Queue().put))


def task() -> None:
    for _ in range(REPETITIONS):
        job.enqueue()
    call_command("alkstore_worker", "--burst")


def measure(operation: str) -> float:
    start = time.process_time()
    if operation == "test":
        connection.creation.create_test_db(verbosity=0)
    else:
        call_command("migrate", verbosity=0)
    if operation in ("migrate", "test"):
        return time.process_time() - start
    connection.close()
    {"wsgi": wsgi, "asgi": lambda: asyncio.run(asgi()), "task": task}[operation]()
    if len(readings) != REPETITIONS:
        sys.exit(f"only {len(readings)} of {REPETITIONS} queries ran")
    return (readings[-1] - readings[WARM_UP - 1]) / (REPETITIONS - WARM_UP)


with redirect_stdout(sys.stderr):
    seconds = measure(sys.argv[1])
print(seconds)
