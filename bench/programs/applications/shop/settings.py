"""Each queue's settings, as its installation guide gives them."""

import os

from psycopg.conninfo import conninfo_to_dict

from bench.programs.applications.work import QUEUE, REDIS, URL

_APPS = {
    "alkstore": ["alkstore.django"],
    "celery": [],
    "django-tasks-db": ["django_tasks_db"],
    "dramatiq": ["django_dramatiq"],
    "procrastinate": ["procrastinate.contrib.django"],
}
_BACKENDS = {
    "alkstore": "alkstore.django.tasks.AlkstoreBackend",
    "django-tasks-db": "django_tasks_db.DatabaseBackend",
}
_options = conninfo_to_dict(URL)

SECRET_KEY, TIME_ZONE = "bench", "UTC"
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", *_APPS[QUEUE], __package__]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": _options.pop("dbname"),
        "OPTIONS": _options,
        "CONN_MAX_AGE": int(os.environ["BENCH_CONN_MAX_AGE"]),
    }
}
if QUEUE in _BACKENDS:
    TASKS = {"default": {"BACKEND": _BACKENDS[QUEUE]}}
DRAMATIQ_BROKER = {  # without the middleware that stores each message for the admin
    "BROKER": "dramatiq.brokers.redis.RedisBroker",
    "OPTIONS": {"url": REDIS},
    "MIDDLEWARE": [
        *(f"dramatiq.middleware.{it}" for it in ("AgeLimit", "TimeLimit", "Callbacks", "Retries")),
        "django_dramatiq.middleware.DbConnectionsMiddleware",
    ],
}
