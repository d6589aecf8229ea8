"""The Django project in which both task backends run. Its task reads one row through the ORM."""

import logging
import os
import sys

import django
from django.apps import apps
from django.conf import settings
from django.core.management import call_command
from django.tasks import task
from psycopg.conninfo import conninfo_to_dict

from .protocol import URL, serve_command

handle = None


def database():
    if "://" not in URL:
        pragmas = "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL"
        options = {"transaction_mode": "IMMEDIATE", "init_command": pragmas}
        return {"ENGINE": "django.db.backends.sqlite3", "NAME": URL, "OPTIONS": options}
    parameters = conninfo_to_dict(URL)
    name = parameters.pop("dbname")
    return {"ENGINE": "django.db.backends.postgresql", "NAME": name, "OPTIONS": parameters}


def job(at):
    apps.get_model("contenttypes", "ContentType").objects.get(pk=1)
    handle(at)


def serve_backend(app, backend, command, **more_settings):
    global job
    os.environ["DJANGO_ALLOW_ASYNC_UNSAFE"] = "1"  # the producer runs in the protocol's event loop
    settings.configure(
        DATABASES={"default": database() | {"CONN_MAX_AGE": None}},
        INSTALLED_APPS=["django.contrib.contenttypes", app],
        TASKS={"default": {"BACKEND": backend}},
        **more_settings,
    )
    django.setup()
    logging.disable(logging.INFO)  # both workers would log every task
    # The decorator needs the settings, and the workers import the task by its name.
    job = task(job)

    def work(_url, handler):
        global handle
        handle = handler
        call_command(*command, stdout=sys.stderr)

    serve_command(
        lambda _url: call_command("migrate", verbosity=0),
        lambda _url, _queue: (job.enqueue, None),
        work,
    )
